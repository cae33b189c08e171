module example

go 1.19

require testimony v0.0.0

replace testimony => ../
