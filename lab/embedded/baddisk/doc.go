// Package baddisk simulates a disk that is full, is slow, or loses unsynced writes.
//
// A Disk is a FUSE filesystem mounted over a directory. Writes go to that directory at
// once. Until a file is synced, the Disk also keeps the data that each write or truncation
// replaced. Forget puts that data back, as after a power failure. Changes to directories
// are durable at once, even without a sync.
//
//	d, err := baddisk.Mount(dir)
//	d.Set(baddisk.Fault{SyncDelay: 300 * time.Millisecond})
//	d.Set(baddisk.Fault{Full: true})
//	d.Set(baddisk.Fault{})        // healthy again
//	lost, err := d.Forget()       // after killing the processes that use it
//	err = d.Unmount()
//
// Mounting needs root and /dev/fuse, which Possible checks. The process that mounts a
// disk serves it, and would deadlock if it mapped one of its files into memory.
package baddisk
