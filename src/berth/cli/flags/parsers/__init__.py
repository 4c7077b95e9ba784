"""The flags of each command, in a module of the command's name.

`main` prints a command's help from its module here. These modules must not import the scheduler core or NumPy, because
those imports take several times as long as the rest of ``--help``.
"""
