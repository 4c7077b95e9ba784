"""The core. Other folders import only these modules; a contract in ``pyproject.toml`` checks that.

- `scheduler`: `Scheduler`, the only way to the core's state.
- `core_events` go in. `instructions` and `extenders.extender_calls` come out.
- `observer` receives measurements, and `history.journal` receives the `history.lines` of a recording.
- `asking.questions` and `asking.verdicts` tell what an attempt would do, and change nothing.
- `shared_rules`: constants and pure functions that tools must apply as the core does.
"""
