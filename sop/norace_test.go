//go:build !race

package sop

// most is the number of points that a sweep tries unless it is exhaustive.
const most = 3

// defaultSeeds is the number of seeds that TestSimulation runs.
const defaultSeeds = 300
