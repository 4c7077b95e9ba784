// Marks the root of the module. It is built with the pins of e2e/nodes.
module nodes

go 1.27.0
