"""The flags of the commands, and their conversion to typed options.

`berth run` takes kube-scheduler's flags, which `scheduler_flags` parses by `flag_table`. The other commands use
argparse: `parsers` has the flags of each, and `shared_flags` the groups that several have. `copy_options`,
`connection_flags` and `remedy_options` convert the parsed flags, so that no `Namespace` leaves `berth.cli`.
"""
