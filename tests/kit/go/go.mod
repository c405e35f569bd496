module kittest

go 1.19

require leveret v0.0.0

replace leveret => ../../../packaging/go
