// Package safeguard declares each safeguard once, for the engine, refusals, -waive, help and the manual.
// Other code names a safeguard by its constant, which `go generate ./cmd/...` writes to names.go.
//
// The checks are in the layers above, because one safeguard may have several: each is a
// plan.Safeguard with the declared name. It can be waived only if its declaration has a risk.
package safeguard
