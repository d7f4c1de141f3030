// Package explore is scenario:explore. It runs a scenario file under faults of its own choice, and
// writes a scenario file for each cause of violations.
//
// Package search decides which faults to try, and package runner runs each trial. This package
// translates between them (outcomes.go), and writes the report.
package explore
