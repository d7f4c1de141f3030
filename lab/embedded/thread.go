//go:build linux

package embedded

import (
	"errors"
	"runtime"

	"golang.org/x/sys/unix"
)

var errThreadEnded = errors.New("the host's thread has exited")

// A thread runs functions on one OS thread, which stays in the namespace that setup moved it
// to. Processes started and sockets created on the thread belong to that namespace.
type thread struct {
	work chan func()
	quit chan struct{}
	done chan struct{}
}

// startThread starts a thread and returns after setup has run on it.
func startThread(setup func() error) (*thread, error) {
	t := &thread{work: make(chan func()), quit: make(chan struct{}), done: make(chan struct{})}
	ready := make(chan error, 1)
	go t.loop(setup, ready, nil)
	if err := <-ready; err != nil {
		<-t.done
		return nil, err
	}
	return t, nil
}

func (t *thread) loop(setup func() error, ready chan<- error, locked chan<- struct{}) {
	// The thread is never unlocked. When this function returns, the runtime terminates the
	// thread, which drops the last reference to its namespace.
	runtime.LockOSThread()
	if locked != nil {
		close(locked)
	}
	if unix.Gettid() == unix.Getpid() {
		// /proc/PID/ns shows the main thread's namespaces, so the main thread must stay in the
		// lab's own. Keep it locked until another goroutine has locked a different thread.
		other := make(chan struct{})
		go t.loop(setup, ready, other)
		<-other
		runtime.UnlockOSThread()
		return
	}
	defer close(t.done)
	err := setup()
	ready <- err
	if err != nil {
		return
	}
	for {
		select {
		case f := <-t.work:
			f()
		case <-t.quit:
			return
		}
	}
}

// do runs f on the thread and waits for it to return.
func (t *thread) do(f func() error) error {
	result := make(chan error, 1)
	select {
	case t.work <- func() { result <- f() }:
		return <-result
	case <-t.done:
		return errThreadEnded
	}
}

// end lets the thread finish its current function and waits for it to exit. It must be called
// only once.
func (t *thread) end() {
	close(t.quit)
	<-t.done
}
