package sop

import (
	"context"
	"fmt"
	"time"

	"github.com/etcdrill/etcdrill/sop/host"
)

// The audit trail of a run (-reason, lines in the hosts' journals) and its -notAfter limit.

// because returns the suffix that adds the user's reason to a record, if one was given.
func (r *Runner) because() string {
	if r.Reason == "" {
		return ""
	}
	return fmt.Sprintf(", reason: %s", r.Reason)
}

// noteOn writes an audit line to a host's journal before the run's first change on that host.
// It is called after all safeguards of that change have passed. It is not a step and has no
// kill point. A failure to write the line is only a warning.
func (r *Runner) noteOn(ctx context.Context, p Procedure, a Act, v View) error {
	t := traitsOf(a)
	name := t.host
	if !t.onHost || !r.note(name) {
		return nil
	}
	self := r.Site.Self
	line := fmt.Sprintf("%s by %s on %s, run %s, plan %s%s", p, self.User, self.Host, r.Run, r.digest, r.because())
	own, stop := context.WithTimeout(context.WithoutCancel(ctx), r.Site.Deadlines[Looking])
	defer stop()
	if err := r.Site.onHost(own, name, host.Note{Line: line}, v); err != nil {
		return r.record(Record{Procedure: p.String(), State: Warned, Host: name, Detail: "the audit line could not be written to the host's journal: " + err.Error()})
	}
	return nil
}

// timely returns a refusal once NotAfter has passed.
func (r *Runner) timely() error {
	now := r.Site.Now()
	if r.NotAfter.IsZero() || now.Before(r.NotAfter) {
		return nil
	}
	const format = "15:04:05 MST"
	return refuse("not-after", "", "run the same command again with a later -notAfter, or without it",
		"it is %s, and -notAfter allows no change to start after %s", now.Format(format), r.NotAfter.In(now.Location()).Format(format))
}

// untilThen limits a timeout to the time left until NotAfter, because no change could start
// after it. It is for waits that do not follow from one of this run's changes.
func (r *Runner) untilThen(patience time.Duration) time.Duration {
	if r.NotAfter.IsZero() {
		return patience
	}
	return max(0, min(patience, r.NotAfter.Sub(r.Site.Now())))
}
