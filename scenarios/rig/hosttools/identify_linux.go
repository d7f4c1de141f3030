package hosttools

import (
	"fmt"
	"time"

	"golang.org/x/sys/unix"
)

// identify returns a name that a file keeps when it is moved, and when it was created. Where the
// file system does not say that, it uses the last change. Both are zero if the file is missing.
func identify(file string) (id string, born time.Time) {
	var s unix.Statx_t
	if unix.Statx(unix.AT_FDCWD, file, 0, unix.STATX_INO|unix.STATX_BTIME|unix.STATX_CTIME, &s) != nil {
		return "", time.Time{}
	}
	if s.Mask&unix.STATX_BTIME == 0 {
		s.Btime = s.Ctime
	}
	born = time.Unix(s.Btime.Sec, int64(s.Btime.Nsec))
	return fmt.Sprintf("%d-%d", s.Ino, born.UnixNano()), born
}
