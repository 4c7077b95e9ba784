"""The commands of `berth`, `kubectl berth` and `kubectl why`. They parse flags, call `berth.tools`, and print.

Start with `main`, which imports only the chosen command.

- `commands` has a module for each command.
- `flags` defines the flags, and converts them to the typed options that `berth.tools` takes.
- `terminal` prints answers and shows progress.
"""
