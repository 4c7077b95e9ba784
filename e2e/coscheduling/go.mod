// Marks the root of the module. The pins are in go-1.34.mod.
module coscheduling

go 1.27.0
