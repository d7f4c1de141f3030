package target

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Inputs are what a procedure needs besides the arguments and flags of its call.
type Inputs struct {
	Began   time.Time
	Soak    time.Duration // the pause between two members, unless the call sets one
	Random  io.Reader     // for cluster tokens
	Observe membership.Observer
	History journal.History // the earlier runs, of which one may have to be resumed
	Notices io.Writer       // is told that a run is resumed
}

// A Builder has what Declaration.Build makes a procedure from: one call and its inputs.
type Builder struct {
	Inputs
	Flags
	Args []string
}

// arg returns a positional argument, or "" if the call lacks it.
func (b Builder) arg(i int) string {
	if i >= len(b.Args) {
		return ""
	}
	return b.Args[i]
}

// hosts is the list of hosts in the first argument.
func (b Builder) hosts() []string { return strings.Split(b.arg(0), ",") }

// stamp names the files that the run sets aside.
func (b Builder) stamp() string { return plan.Stamp(b.Began) }

// soak is the pause between two members of a rolling procedure.
func (b Builder) soak() time.Duration {
	if b.Has("soak") {
		return b.Duration("soak")
	}
	return b.Soak
}

// since is when the work on p began: now, or at the start of an interrupted run of it.
func (b Builder) since(p plan.Procedure) time.Time { return b.sinceRunOf(p.String()) }

// sinceRunOf is since for the procedure with this title in the journal.
func (b Builder) sinceRunOf(title string) time.Time {
	began, wasInterrupted := b.History.InterruptedAt(title, b.Began)
	if !wasInterrupted {
		return b.Began
	}
	fmt.Fprintf(b.Notices, "resuming an interrupted run that started at %s\n", began.Local().Format("15:04:05 MST"))
	return began
}

// observeMembers asks the members. If none answers, it reads from the hosts' files where they listen.
func (b Builder) observeMembers(ctx context.Context) (view.View, error) {
	v, err := b.Observe(ctx, view.Scope{})
	if err != nil || v.Exists() {
		return v, err
	}
	return b.Observe(ctx, view.Scope{AllHosts: true, NoClients: true})
}
