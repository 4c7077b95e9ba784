"""The network as a tree of blocks and racks, and what groups ask of it."""
