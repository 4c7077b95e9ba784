"""The loop. Outside the core, only these modules are imported; a contract in ``pyproject.toml`` checks that.

- `core_events` go in. `instructions` and `extenders.extender_calls` come out.
- `observer` receives measurements, and `history.journal` receives the `history.lines` of a recording.
- `verdicts` tells what each filter would say, and changes nothing.
- `shared_rules`: constants and pure functions that tools must apply as the core does.
"""
