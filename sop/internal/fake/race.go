//go:build race

package fake

// maxSweepPoints is the number of points that a sweep tries unless it is exhaustive. The race
// detector makes each point ten times slower.
const maxSweepPoints = 1

// DefaultSeeds is the number of seeds that TestSimulation runs.
const DefaultSeeds = 20
