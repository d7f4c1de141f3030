// Package explore is scenario:explore. It runs a scenario file under faults of its own choice, and
// writes a scenario file for each cause of violations.
//
// Package search decides which faults to try, and package runner runs each trial. This package
// translates between them (cluster.go, outcomes.go), and reports what was found and what was
// not tried (report.go, coverage.go).
package explore
