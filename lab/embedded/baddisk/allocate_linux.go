package baddisk

import (
	"context"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fs"
	"golang.org/x/sys/unix"
)

// Allocate implements fs.FileAllocater.
func (h *file) Allocate(_ context.Context, at, size uint64, mode uint32) syscall.Errno {
	if h.disk.full() {
		return syscall.ENOSPC
	}
	return fs.ToErrno(unix.Fallocate(int(h.f.Fd()), mode, int64(at), int64(size)))
}
