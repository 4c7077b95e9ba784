// Marks the root of the module. It is built with the pins of e2e/controlplane.
module controlplane

go 1.27.0
