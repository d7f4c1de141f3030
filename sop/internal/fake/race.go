//go:build race

package fake

// DefaultSeeds is the number of seeds that TestSimulation runs.
const DefaultSeeds = 20
