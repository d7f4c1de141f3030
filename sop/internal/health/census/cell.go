package census

import (
	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A Cell is what one source says about one etcd or one Patroni. The zero Cell was not read.
type Cell struct {
	state cellState
	// Text says what is there, what is there instead, or why it was not read.
	Text string
}

type cellState int

const (
	stateNotRead cellState = iota
	statePresent
	stateAbsent
)

func present(text string) Cell { return Cell{statePresent, text} }
func absent(text string) Cell  { return Cell{stateAbsent, text} }
func notRead(why string) Cell  { return Cell{stateNotRead, why} }

// IsPresent reports whether the source has what a healthy row needs.
func (c Cell) IsPresent() bool { return c.state == statePresent }

// IsAbsent reports whether the source was read, and has nothing or something else.
func (c Cell) IsAbsent() bool { return c.state == stateAbsent }

// WasRead reports whether the cell is present or absent.
func (c Cell) WasRead() bool { return c.state != stateNotRead }

// String returns the Text, and marks it if it is only a reason.
func (c Cell) String() string {
	if !c.WasRead() {
		return "not read (" + c.Text + ")"
	}
	return c.Text
}

// unreadHost is the cell for anything on a host that was not inspected.
func unreadHost(v view.View, name string) Cell {
	if h, isKnown := v.Host(name); isKnown {
		return notRead(textfmt.FirstLine(h.Problem))
	}
	return notRead("its host is not in the inventory")
}
