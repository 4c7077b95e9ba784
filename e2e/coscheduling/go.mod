// Marks the root of the module. The pins are in go-1.36.mod.
module coscheduling

go 1.27.0
