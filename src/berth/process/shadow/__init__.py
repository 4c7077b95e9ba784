"""The I/O of `berth shadow`: its watches, and the timers of users' plugins. `berth.tools.shadow` compares."""
