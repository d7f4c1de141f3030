// Package interrupt cancels a context when the process is asked to stop: by a signal,
// by a closed terminal, or by the exit of a parent process.
//
// A run stops before its next change, so that the change in flight is answered and
// recorded first. `go tool mage` is three processes (go, mage and this one), and
// killing one does not kill its child. So all ancestors are monitored:
//
//	ctx, stop := interrupt.Context(ctx, os.Stderr, interrupt.Orphaned())
//	defer stop()
package interrupt
