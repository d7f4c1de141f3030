//go:build !race

package sop

// most is the number of points that a sweep tries unless it is exhaustive.
const most = 3
