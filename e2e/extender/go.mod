// Marks the root of the module. It is built with the pins of ../controlplane.
module extender

go 1.27.0
