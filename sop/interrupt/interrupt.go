package interrupt

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/platform"
)

// Context gives a context that ends when someone wants us to stop, and says why it
// does. Orphaned is closed when whoever started us is gone. The function that is
// returned ends it without a word.
//
// Whoever presses Ctrl-C a second time does not want to wait: the process ends where
// it is.
func Context(parent context.Context, say io.Writer, orphaned <-chan struct{}) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(parent)
	over, end := context.WithCancel(context.Background())
	ours := Signals()
	signals := make(chan os.Signal, 4)
	signal.Notify(signals, ours...)
	// A terminal that is gone makes writing fail; it must not kill us.
	signal.Ignore(syscall.SIGPIPE)
	go func() {
		why := wanted(ctx, signals, orphaned, slices.Contains(ours, os.Signal(syscall.SIGINT)))
		if why == "" {
			return
		}
		fmt.Fprintf(say, "%s: stopping before the next change\n", why)
		cancel(context.Canceled)
		for {
			select {
			case <-over.Done():
				return
			case s := <-signals:
				if s == syscall.SIGINT {
					fmt.Fprintln(say, "interrupt: exiting at once; run the same command again to resume")
					signal.Reset(s)
					_ = syscall.Kill(os.Getpid(), syscall.SIGINT)
					return // a third time may have come before the end does
				}
			}
		}
	}()
	return ctx, func() { signal.Stop(signals); cancel(errOver); end() }
}

// mageListens is when mage has surely asked to hear of Ctrl-C, which it does right
// after it has called a target. From then on we alone hear of it: mage would end the
// process five seconds later, also while a slow host has yet to answer what was sent
// to it, and before anybody could say where the run stands. Nothing is changed so
// early.
const mageListens = 500 * time.Millisecond

// wanted gives why we are to stop, once we are; nothing where it is over before.
func wanted(ctx context.Context, signals chan os.Signal, orphaned <-chan struct{}, byKey bool) string {
	var mage <-chan time.Time
	if byKey {
		mage = time.After(mageListens)
	}
	for {
		select {
		case s := <-signals:
			return s.String()
		case <-orphaned:
			return "the parent process has exited"
		case <-ctx.Done():
			// Mage may have ended its context for a signal that has yet to come here.
			if why := context.Cause(ctx); !errors.Is(why, errOver) {
				return whyEnded(why)
			}
			return ""
		case <-mage:
			signal.Reset(syscall.SIGINT)
			signal.Notify(signals, syscall.SIGINT)
		}
	}
}

// errOver ends the context of what has come to its end by itself.
var errOver = errors.New("it is over")

// whyEnded says for what mage ends the context it gives: a signal, or its -t.
func whyEnded(err error) string {
	if errors.Is(err, context.DeadlineExceeded) {
		return "time is up"
	}
	return syscall.SIGINT.String()
}

// Signals are those that stop a run. One that was ignored when we came, as by nohup,
// stays ignored.
func Signals() []os.Signal {
	return slices.DeleteFunc([]os.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP}, signal.Ignored)
}

// Orphaned gives a channel that is closed when the process that started us is gone,
// or mage's own parent where mage did. It never is where hanging up is ignored: we are
// meant to go on alone then.
//
// Who loses its parent is given another one, and that is looked for: a parent death
// signal would not do, it comes when a thread of the parent ends, and kernels before
// 5.3 have no pidfd_open.
func Orphaned() <-chan struct{} {
	gone := make(chan struct{})
	parent := os.Getppid()
	if parent <= 1 || signal.Ignored(syscall.SIGHUP) {
		return gone // in a container 1 may be how we were started
	}
	above := platform.Parent(parent)
	byMage := Program(parent) == "mage" && above > 1 && Program(above) == "go"
	go func() {
		for os.Getppid() == parent && (!byMage || platform.Parent(parent) == above) {
			<-time.After(parentLooks)
		}
		close(gone)
	}()
	return gone
}

// parentLooks is the pause between two looks at who our parent is.
const parentLooks = 100 * time.Millisecond

// Program is the name of what a process executes; empty when it may not be known.
func Program(pid int) string { return platform.Program(pid) }
