package runbook

//lint:file-ignore ST1005 errors may begin with the name Patroni

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/probe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/target"
	"github.com/etcdrill/etcdrill/sop/view"
)

const (
	actSwitchOver plan.ActKind = "switch-over"
	// switchoverTimeout is for each instance on the host. It covers the wait for a replica, the checkpoint of the
	// primary, and its return as a replica.
	switchoverTimeout = 5 * time.Minute
	switchoverPoll    = time.Second
)

// SwitchOver moves each PostgreSQL primary away from a host, and does nothing if the host has none. It waits until
// a replica has caught up, and asks Patroni for a switchover. Patroni makes its own checks, and promotes the replica
// with the most WAL. If a replica's timeline has another history than the primary's, the request names a different
// one. The step ends when the new primary accepts writes, and the old one streams from it.
//
// It has the safeguard not-primary. That refuses the run before its first change if a primary cannot be moved: its
// cluster is paused, has a fence or a scheduled switchover, or has no streaming replica that may be promoted. It
// also refuses a later stop or reboot of the host if a primary has come back. With a waiver, such a primary stays.
func (r *Runbook) SwitchOver(host string) *Step {
	host = r.inTwin(host)
	timeout := switchoverTimeout
	if r.sample == nil {
		timeout *= time.Duration(max(1, len(r.answers.view.HostOrZero(host).PatroniInstances())))
	}
	s := &Step{
		kind:    readyMadeStep,
		id:      target.SwitchOverStep,
		title:   "switch over, if it runs a PostgreSQL primary",
		host:    host,
		timeout: timeout + time.Minute, // so that the step says what it has waited for
	}
	s.holds = func(_ *execution, v view.View) error {
		if s.isBegun() { // the old primary may be down, and the new one not promoted yet
			return errNotRun
		}
		return checkNoPrimary(v, host)
	}
	s.action = func(e *execution) plan.Act {
		return plan.Call{
			Kind:     actSwitchOver,
			Summary:  "ask Patroni to move each primary away from " + host,
			Manual:   "# for each primary on " + host + ": patronictl switchover",
			Func:     (&switchover{e: e, host: host, timeout: timeout}).run,
			Declared: []plan.Effect{plan.MovesPrimary{From: host}},
		}
	}
	if r.stopped != nil || r.isFinal {
		r.report("SwitchOver cannot be inside WhileStopped or Finally")
	} else {
		r.Require(r.primariesCanLeave(s))
	}
	return r.add(s)
}

// primariesCanLeave is NoPrimaryOn for the host of a switchover. Until that is done, it accepts a primary that can be
// moved. Once the run has begun, a replica may be on its way back from a reboot, so the step waits for it instead.
func (r *Runbook) primariesCanLeave(s *Step) Check {
	check := NoPrimaryOn(s.host)
	hasNoPrimary := check.inView
	hasProgress := func(other *Step) bool { return other.isBegun() || other.isFinished() }
	check.inView = func(v view.View, host string) error {
		if s.isFinished() {
			return hasNoPrimary(v, host)
		}
		hasBegun := slices.ContainsFunc(r.steps, hasProgress)
		if _, isObserved := v.Host(host); isObserved && !hasBegun {
			if _, err := view.HostFacts(v, host); err != nil {
				return err
			}
		}
		for _, cluster := range clustersOn(v, host) {
			if !cluster.mayLead() {
				continue
			}
			request, err := r.answers.reads.switchoverRequest(v, cluster)
			if err == nil {
				err = cluster.obstacle(request)
			}
			if err == nil && !hasBegun {
				err = cluster.checkReplicas(0)
			}
			if err != nil {
				return err
			}
		}
		return nil
	}
	return check
}

// A switchover is the action of SwitchOver. It may be repeated at any point.
type switchover struct {
	e       *execution
	host    string
	timeout time.Duration
	moves   map[string]*move // by the file of each instance that was seen to lead
}

// A move is the progress of one cluster.
type move struct {
	position     int64 // of the primary when it was first seen; a replica must have received that much
	wasRequested bool
	reply        error // Patroni's answer to the request
}

func (w *switchover) run(ctx context.Context, v view.View) error {
	w.moves = map[string]*move{}
	var others []string
	for _, cluster := range clustersOn(v, w.host) {
		for _, other := range cluster.others {
			others = textfmt.AppendNew(others, other.Host)
		}
	}
	scope := fact.Scope(fact.Host(w.host), fact.OtherHosts(others...))
	deadline := w.e.site.Now().Add(w.timeout)
	for {
		now, err := w.e.site.Observe(ctx, scope)
		if err != nil {
			return err
		}
		pending := w.advance(ctx, now, v.WaivedSafeguards)
		if final, isFinal := errors.AsType[plan.FinalError](pending); isFinal {
			return errors.New(final.Err.Error()) // it is no error of etcd, which the engine would retry
		}
		if pending == nil {
			return nil
		}
		if w.e.site.Now().After(deadline) {
			return fmt.Errorf("the switchover has not ended after %s: %v", w.timeout, pending)
		}
		if err := wait.Sleep(ctx, switchoverPoll); err != nil {
			return err
		}
	}
}

// advance takes the clusters one at a time, and returns what the first unfinished one waits for.
func (w *switchover) advance(ctx context.Context, v view.View, waived []string) error {
	if _, err := view.HostFacts(v, w.host); err != nil {
		return err
	}
	for _, cluster := range clustersOn(v, w.host) {
		mayHaveMoved := w.moves[cluster.own.Config.Path] != nil || (w.e.found != nil && cluster.isManaged())
		var pending error
		switch {
		case cluster.mayLead():
			pending = w.moveAway(ctx, v, cluster, waived)
		case mayHaveMoved:
			pending = cluster.checkNewPrimary()
		}
		if pending != nil {
			return pending
		}
	}
	return nil
}

// moveAway asks for the switchover once that is safe. It returns nil only if a waiver leaves the primary where it is.
func (w *switchover) moveAway(ctx context.Context, v view.View, cluster database, waived []string) error {
	request, err := w.e.reads.switchoverRequest(v, cluster)
	if err != nil {
		return err
	}
	m := w.moves[cluster.own.Config.Path]
	obstacle := cluster.obstacle(request)
	isSilent := m == nil && !cluster.own.Report.Answers()
	switch {
	case (obstacle != nil || isSilent) && w.isWaived(waived):
		return nil
	case obstacle != nil:
		return plan.FinalError{Err: obstacle}
	case m == nil:
		m = &move{}
		w.moves[cluster.own.Config.Path] = m
	}
	if m.position == 0 {
		m.position = cluster.own.Report.Written
	}
	switch {
	case request.IsPending():
		return fmt.Errorf("Patroni has not finished the switchover of %s", cluster.name())
	case m.wasRequested && cluster.own.IsPrimary():
		why := "it is the primary again"
		if m.reply != nil {
			why = m.reply.Error()
		}
		return plan.FinalError{Err: fmt.Errorf("Patroni has kept the primary of %s on %s (%s); its log says why",
			cluster.name(), w.host, why)}
	}
	if err := cluster.checkReplicas(m.position); err != nil {
		return err
	}
	m.reply = w.request(ctx, v, cluster, cluster.candidate(m.position))
	if errors.Is(m.reply, probe.ErrPrecondition) { // for example, it has not chosen a synchronous standby yet
		return m.reply
	}
	m.wasRequested = true
	return fmt.Errorf("the switchover of %s was requested", cluster.name())
}

func (w *switchover) isWaived(waived []string) bool {
	name := NoPrimaryOn(w.host).Name
	return slices.Contains(waived, name) || slices.Contains(waived, safeguard.OnHost(name, w.host))
}

// request asks Patroni for the switchover. The candidate may be empty.
func (w *switchover) request(ctx context.Context, v view.View, cluster database, candidate string) error {
	h, err := w.e.site.HostConn(v.Spec(w.host))
	if err != nil {
		return err
	}
	body, err := json.Marshal(struct {
		Leader    string `json:"leader"`
		Candidate string `json:"candidate,omitempty"`
	}{nameOf(cluster.own), candidate})
	if err != nil {
		return err
	}
	url := view.InstanceURL(v, v.HostOrZero(w.host), cluster.own.Config, "switchover")
	return probe.Post(ctx, h, url, string(body), cluster.own.Config.REST.Credentials)
}
