// Package bench measures the labs and the procedures, and prints lines in the format of Go benchmarks.
//
// bench.go lists the benchmarks of the embedded lab, and containers.go those that compare etcdrill
// with a manual script. docs/development/measurements.md explains the numbers.
//
// It reports no measurement of a run that did not pass.
package bench
