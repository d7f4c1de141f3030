// Package shelf manages the directory that holds the labs of one kind, each in a
// subdirectory.
//
//	lock, err := shelf.Lock(root) // while a lab's directory is created, checked or moved
//	defer lock.Close()
//	if shelf.Abandoned(filepath.Join(dir, "alive")) { ... } // it can be removed
//
// A lab is alive while a process holds its file lock. The kernel releases the lock when
// that process exits, so no cleanup is needed, and no process ID is trusted after it may
// have been reused.
//
// Names that begin with a dot are reserved for this package.
package shelf
