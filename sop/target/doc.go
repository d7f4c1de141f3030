// Package target declares each target once: its command line, its help, and how its procedure is built.
// There is one file for each group of the help.
//
// The parser, the help and the completion read the declarations through All.
// `go generate ./cmd/...` writes magefile.go, cmd/targets, the names in package advice and
// docs/reference/commands.md from them. This package never plans or runs a procedure.
package target
