// Docgen writes the reference tables of the manual from the code.
//
// A generated section of a page stands between the lines <!-- NAME --> and
// <!-- /NAME -->; the text around it is written by hand. Run it with
// `go generate ./cmd/...`. A test fails if a section is out of date.
package main

//go:generate go test ../../../sop/plan/namegen -rewrite
//go:generate go run . ../../../docs
//go:generate go test ../../../sop/status/diagnose -run TestReference -rewrite
//go:generate go test ../../../sop/internal/postgres/clients -run TestReference -rewrite
