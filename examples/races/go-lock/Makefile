node: node.go
	go build -o node node.go
