package fake

import (
	"flag"
	"math/rand/v2"
	"testing"
)

var (
	exhaustive = flag.Bool("exhaustive", false, "sweep every point, not a sample of them")
	sweepSeed  = flag.Uint64("sweep.seed", 0, "seed of the samples of sweeps; 0 takes a new one")
)

// SweepPoints returns the points to test in a sweep from 1 to n. It divides the range into equal
// parts and picks one random point from each, so repeated runs eventually cover every point.
// With -exhaustive it returns all points.
func SweepPoints(g *Rig, n int) []int {
	g.T.Helper()
	parts := maxSweepPoints
	switch {
	case *exhaustive || parts > n:
		parts = n
	case testing.Short():
		parts = 1
	}
	seed := *sweepSeed
	if seed == 0 {
		seed = rand.Uint64()
	}
	g.T.Logf("%d of %d points, -sweep.seed=%d", parts, n, seed)
	random := rand.New(rand.NewPCG(seed, uint64(n)))
	points := make([]int, parts)
	for i := range parts {
		from, to := i*n/parts, (i+1)*n/parts
		points[i] = 1 + from + random.IntN(to-from)
	}
	return points
}
