package rig

import (
	"context"
	"fmt"
	"os"
	"sync/atomic"

	"github.com/etcdrill/etcdrill/scenarios/rig/backend"
)

// Held is an etcdrill process that waits at a gate. It implements fault.Handle.
type Held struct {
	rig     *Rig
	process backend.Process
	out     string
	fill    func(ctx context.Context, words []string) ([]string, error)
	lose    bool
	lost    atomic.Bool
	others  []Other
}

// Hold returns the handle that faults use on a process. Out and fill are as in Command.
func (r *Rig) Hold(p backend.Process, out string, fill func(context.Context, []string) ([]string, error)) *Held {
	return &Held{rig: r, process: p, out: out, fill: fill}
}

// Signal sends a signal to the process, but not to its children.
func (h *Held) Signal(sig os.Signal) error { return h.process.Signal(sig) }

// LoseReply drops the reply to the process's next membership change.
func (h *Held) LoseReply() { h.lose = true }

// LostReply reports whether a reply was dropped.
func (h *Held) LostReply() bool { return h.lost.Load() }

// Another runs a second process to its end. If the first word is ELSEWHERE, it runs as if
// on another admin host.
func (h *Held) Another(ctx context.Context, args []string) (status int, said string, err error) {
	if args, err = h.fill(ctx, args); err != nil {
		return 0, "", err
	}
	c := Command{Args: args, Out: fmt.Sprintf("%s-second-%d", h.out, len(h.others)+1)}
	away := len(args) > 1 && args[0]+" " == ElsewherePrefix
	if away {
		c.Args, c.Inventory = c.Args[1:], h.rig.SecondInventory()
		if err := h.rig.CopyToSecondAdmin(); err != nil {
			return 0, "", err
		}
	}
	o, err := h.rig.Command(ctx, c)
	h.others = append(h.others, Other{c.Args, o})
	if away && err == nil {
		err = h.rig.CopyFromSecondAdmin()
	}
	return o.Status, o.Stdout + o.Stderr, err
}
