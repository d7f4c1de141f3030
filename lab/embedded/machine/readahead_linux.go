package machine

import (
	"os"

	"golang.org/x/sys/unix"
)

// noReadAhead keeps the holes of a file: SEEK_DATA takes pages that were read ahead for data.
func noReadAhead(f *os.File) { _ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_RANDOM) }
