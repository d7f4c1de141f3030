//go:build !race

package fake

// maxSweepPoints is the number of points that a sweep tries unless it is exhaustive.
const maxSweepPoints = 3

// DefaultSeeds is the number of seeds that TestSimulation runs.
const DefaultSeeds = 300
