"""What-ifs on a world: changed pods, nodes, order or configuration, and their results."""
