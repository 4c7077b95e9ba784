"""Each command is a function in the module of the same name. It takes the arguments, and returns the exit code.

The other modules are parts of one command: `explain_answer` of `explain`, `move_planning` and `plugin_debugging` of
`simulate`, and `ui_backends` of `ui`.
"""
