//go:build race

package sop

// most is the number of points that a sweep tries unless it is exhaustive. The race detector
// makes each point ten times slower.
const most = 1

// defaultSeeds is the number of seeds that TestSimulation runs.
const defaultSeeds = 20
