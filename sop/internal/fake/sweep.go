package fake

import (
	"flag"
	"math/rand/v2"
)

var (
	exhaustive = flag.Bool("exhaustive", false, "sweep every point, not a sample of them")
	sweepSeed  = flag.Uint64("sweep.seed", 1, "seed of the samples of sweeps; 0 takes a new one")
	sweepSize  = flag.Int("sweep.points", 1, "how many points a sweep tries")
)

// SweepPoints returns the points to test in a sweep from 1 to n. It divides the range into equal
// parts and picks one random point from each, so runs with other seeds eventually cover every point.
// With -exhaustive it returns all points.
func SweepPoints(g *Rig, n int) []int {
	g.T.Helper()
	parts := min(*sweepSize, n)
	if *exhaustive {
		parts = n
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
