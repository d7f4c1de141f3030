package plan

import (
	"context"
	"errors"
	"time"

	"github.com/etcdrill/etcdrill/sop/view"
)

// ErrUsage means that a runbook has a mistake, or has rejected its arguments.
var ErrUsage = errors.New("usage error")

// A Tracker keeps the record of a step whose effect no observation shows, such as a command of a runbook.
type Tracker struct {
	// Begin is called just before the action is sent. If it fails, the action is not sent.
	Begin func(ctx context.Context, v view.View) error
	// Succeed is called after the action has returned no error. It may be nil.
	Succeed func() error
	// IsUrgent is set if the action must not be repeated. Succeed is then called before the next kill point.
	// Otherwise it is called after it, so that a kill sweep tests the repetition.
	IsUrgent bool
	// Timeout replaces that of the action, unless it is zero.
	Timeout time.Duration
}

// Tracked returns a step with a Tracker.
func (s Step) Tracked(t Tracker) Step {
	s.tracker = t
	return s
}

// Tracker returns the Tracker of a step. It is zero for a step without one.
func (s Step) Tracker() Tracker { return s.tracker }

// Call is a step of a runbook that its Go code carries out. The step has the safeguards.
type Call struct {
	Kind    ActKind
	Summary string // in the imperative and in lower case
	Manual  string // the equivalent command
	Func    func(ctx context.Context, v view.View) error
	// Declared is what Func changes. Without it, the call is opaque.
	Declared []Effect
}

func (a Call) String() string { return a.Summary }

// ByHand implements Act.
func (a Call) ByHand(view.View) []string { return []string{a.Manual} }

// Effects implements Act.
func (a Call) Effects(view.View) []Effect {
	if a.Declared == nil {
		return []Effect{Opaque{}}
	}
	return a.Declared
}

func (a Call) traits() ActionTraits {
	return ActionTraits{Kind: a.Kind, ClassifyError: JudgeEtcdError}
}
