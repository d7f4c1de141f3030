package platform

import (
	"math"
	"syscall"
)

// OpenFileLimit returns how many files this process may have open. Go has raised that to the hard limit.
func OpenFileLimit() int {
	const usual = 1024
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) != nil {
		return usual
	}
	return int(min(limit.Cur, math.MaxInt32))
}
