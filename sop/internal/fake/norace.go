//go:build !race

package fake

// DefaultSeeds is the number of incidents that package life draws.
const DefaultSeeds = 100
