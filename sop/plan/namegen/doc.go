// Package namegen has only a test, which compares the constants of safeguards and step IDs, and the page of
// the step IDs, with their tables. With -rewrite, as in `go generate ./cmd/...`, it writes them.
//
// It imports no layer above plan, so it also runs while such a layer uses a constant that is still missing.
package namegen
