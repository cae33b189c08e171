// The module's name is kept for programs written against release 0.1.1. It is no address of the
// project, so never download it. Use a checkout, as example/go.mod does:
//
//	go mod edit -require testimony@v0.0.0 -replace testimony=CHECKOUT/clients/go
module github.com/testimony-rs/testimony/clients/go

go 1.19
