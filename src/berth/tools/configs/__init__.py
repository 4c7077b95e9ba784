"""Loads a scheduler's configuration with its files and the users' plugins, for `berth run` and for all other commands.

Start with `config_loading`. `checked_config` and `config_warnings` validate a configuration without running it.
"""
