// Magegen writes the files that are derived from target.All: magefile.go, the same
// targets for mage:import in cmd/targets, their names in package advice, and docs/reference/commands.md.
// It lists the function of a new target as a deliberate export.
//
// Mage takes a target's flags from the parameters of its function, so a flag that
// every procedure has must be in every signature. Generating the signatures keeps
// each flag declared once. Run it with `go generate ./cmd/...`.
package main
