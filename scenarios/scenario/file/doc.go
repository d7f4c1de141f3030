// Package file reads and writes scenario files.
//
// reader.go lists the keys; scenario.schema.json and docs/lab/scenarios.md must agree with it. A
// Document is a file that can be varied and saved again, for a search and for shrinking.
// writer.go makes one from a scenario that has no file.
//
// It reports every error of a file, each with its line. It starts no lab and runs no command.
package file
