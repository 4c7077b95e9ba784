// Marks the root of the module. go-1.37.mod has the pins.
module nodes

go 1.27.0
