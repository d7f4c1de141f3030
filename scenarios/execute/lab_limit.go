package execute

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/rig/hosttools"
)

// A labLimit is a limit of the lab that a script or a shell command has met.
type labLimit struct {
	rig.Limit
	lab string    // the kind of lab
	at  time.Time // it was met no earlier
}

func (l labLimit) String() string {
	return fmt.Sprintf("the %s lab does not support %s", l.lab, l.What)
}

// reason explains the verdict unknown.
func (l labLimit) reason() string {
	if l.lab == rig.ContainerLab {
		return l.String()
	}
	return l.String() + "; use the container lab: -lab=container"
}

// limitOf returns the limit that a command has met. Its What is empty if there is none.
func (ex *Executor) limitOf(p *rig.ShellProcess, o rig.Outcome, output []result.OutputLine) labLimit {
	limit := labLimit{lab: ex.Rig.Backend.Kind(), at: o.Began}
	if p.Unsupported != "" {
		limit.What = p.Unsupported
		return limit
	}
	limit.Limit = rig.LimitIn(limit.lab, o.Stderr+"\n"+rig.LastLines(o.Stdout))
	limit.Optional = limit.Optional && o.Status == 0
	if i := slices.IndexFunc(output, func(l result.OutputLine) bool { return l.Text == limit.Line }); i >= 0 {
		limit.at = output[i].At
	}
	return limit
}

// noteLimit keeps the first limit, unless that is optional and this one is not.
func (ex *Executor) noteLimit(limit labLimit) {
	kept := ex.limit
	replaces := kept.What == "" || kept.Optional && !limit.Optional
	if limit.What != "" && replaces {
		ex.limit = limit
	}
}

// voidIfLimited replaces the verdict of a run that has met a limit of its lab. What the checks
// found may be the lab's doing. If the verdict stands, it forgets the limit.
func (ex *Executor) voidIfLimited() {
	limit, sum := ex.limit, ex.Summary
	if limit.What == "" {
		return
	}
	harmless := limit.Optional && sum.Verdict != result.Violation
	if harmless || ex.lostQuorumBefore(limit.at) {
		sum.Unknown = append(sum.Unknown, limit.What)
		ex.limit = labLimit{}
		return
	}
	ex.replaceVerdict(result.Unknown, limit.reason())
}

// replaceVerdict gives the run one reason in place of all that it has found.
func (ex *Executor) replaceVerdict(v result.Verdict, reason string) {
	sum := ex.Summary
	sum.Verdict, sum.Blamed, sum.Reasons, sum.Warnings = result.Pass, nil, nil, nil
	for i, p := range ex.Results {
		if p.Verdict == result.Violation || p.Verdict == result.Infra {
			ex.Results[i].setFinding(result.Finding{Verdict: v, Reason: reason})
		}
	}
	for i, f := range sum.Checks {
		if f.Verdict == result.Violation {
			sum.Checks[i].Verdict = result.Unknown
		}
	}
	result.Blame(sum, v, "%s", reason)
}

// lostQuorumBefore reports whether the run has failed because of an outage that was over by a time.
func (ex *Executor) lostQuorumBefore(t time.Time) bool {
	wasOver := func(o result.Outage) bool {
		length := time.Duration(o.Seconds * float64(time.Second))
		return o.Excuse == "" && o.Began.Add(length).Before(t)
	}
	return ex.Summary.Verdict == result.Violation && slices.ContainsFunc(ex.Summary.Outages, wasOver)
}

// WatchLimits makes the verdict unknown if a command leaves something on a host that the embedded lab does not simulate,
// such as MemoryMax= in etcd's unit. What a host had before does not count: a new member gets a copy of the others' unit.
func (ex *Executor) WatchLimits(in *Invocation) {
	var before []string
	var began time.Time
	begin, end := in.Begin, in.End
	in.Begin = func(ctx context.Context, args []string) error {
		before, began = ex.unsimulated(ctx), time.Now()
		if begin == nil {
			return nil
		}
		return begin(ctx, args)
	}
	in.End = func(ctx context.Context, args []string) error {
		for _, what := range ex.unsimulated(ctx) {
			if !slices.Contains(before, what) {
				ex.noteLimit(labLimit{Limit: rig.Limit{What: what}, lab: ex.Rig.Backend.Kind(), at: began})
			}
		}
		if end == nil {
			return nil
		}
		return end(ctx, args)
	}
}

func (ex *Executor) unsimulated(ctx context.Context) (all []string) {
	if ex.Rig.Backend.Kind() == rig.ContainerLab {
		return nil
	}
	for _, name := range ex.Rig.Backend.Hosts() {
		all = append(all, hosttools.Unsimulated(ctx, ex.Rig.Backend.Host(name))...)
	}
	return all
}
