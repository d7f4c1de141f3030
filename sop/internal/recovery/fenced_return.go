package recovery

//lint:file-ignore ST1005 errors may begin with the name Patroni

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/postgres/activity"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// When etcd elects a leader, the leader key from before the outage gets its whole TTL again, and the Patroni that it
// names takes the lead by itself. So a repair usually needs no pause. This file follows a scope until its fences can
// be lifted, or until it turns out to need a pause after all.

// CrashRecoveryTime is how long a run waits for PostgreSQL to start.
const CrashRecoveryTime = 10 * time.Minute

// ErrKeysUnread means that an observation lacks View.LiveScopes.
var ErrKeysUnread = errors.New("the keys of Patroni could not be read")

// A PrimaryWatch follows one scope through the observations after a repair.
type PrimaryWatch struct {
	Return
	servesSince time.Time // when etcd was first seen to accept writes
}

// Check returns an error until an instance with all rows leads. It is a plan.FinalError if that needs a pause.
func (w *PrimaryWatch) Check(v view.View) error {
	if !AcceptsWrites(v) || !v.HasReadKeysOf(w.Prefix) {
		return ErrKeysUnread
	}
	if w.servesSince.IsZero() {
		w.servesSince = v.Taken
	}
	live, hasKeys := LiveScope(v, w.Prefix)
	switch {
	case !hasKeys:
		return PresentScope(v, w.Prefix).checkLeadsWithoutKeys()
	case !w.HasFences():
		return live.checkHasPrimary()
	}
	if err := w.checkNeedsNoPause(v, live.Scope); err != nil {
		return plan.FinalError{Err: err}
	}
	holder, _ := live.named(live.keys.Leader())
	if holder.IsSilent() {
		return w.checkSilentHolderLeads(v, live.Scope, holder)
	}
	if err := live.checkHasPrimary(); err != nil {
		return err
	}
	// Patroni measures maximum_lag_on_failover against that position, and the old one is from before the outage.
	if position, _ := live.leaderPosition(); position < w.Primary.WAL.End {
		return fmt.Errorf("%s has not written its position to etcd yet", holder)
	}
	return nil
}

func (w *PrimaryWatch) checkNeedsNoPause(v view.View, live Scope) error {
	holder := live.keys.Leader()
	switch {
	case live.hasServingLeader() && w.fences(holder):
		return fmt.Errorf("%s leads in spite of its fence", holder)
	case live.hasServingLeader(), live.whyPauseIsUnusable() != "", live.WhyPrimaryMayServe() != "":
		return nil
	case holder == "":
		return fmt.Errorf("no instance of %s holds the leader key", live.Name())
	case w.fences(holder):
		return fmt.Errorf("the leader key of %s names %s, which may lack rows", live.Name(), holder)
	}
	for _, planned := range w.Tag {
		if i, found := live.Instance(planned.Host, planned.Config.Path); found && i.Answers() {
			if err := i.CheckTagInForce(v); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkSilentHolderLeads needs a key that has outlasted its TTL. The key of a dead primary exists until then too,
// and its replicas report that they stream until their connections time out.
func (w *PrimaryWatch) checkSilentHolderLeads(v view.View, live Scope, holder Instance) error {
	const expiryDelay = 3 * time.Second // etcd adds its election timeout to each lease, and revokes leases in batches
	if v.Taken.Sub(w.servesSince) <= live.Timing(v).TTL+expiryDelay {
		return fmt.Errorf("%s holds the leader key, and does not answer; waiting to see whether that key expires", holder)
	}
	if member, _ := live.keys.Member(holder.Name); member.Role == dcs.RolePrimary && member.State == dcs.StateRunning {
		return nil
	}
	return live.checkHasPrimary()
}

// checkHasPrimary returns an error until an instance leads. One that is out of reach counts if a replica streams.
func (s Scope) checkHasPrimary() error {
	holder, _ := s.named(s.keys.Leader())
	isOutOfSight := !holder.Answers() && holder.State().Activity == activity.Unknown
	switch {
	case s.keys.Leader() == "":
		return fmt.Errorf("no Patroni of %s has taken the leader key", s.Name())
	case holder.State().Leads(), isOutOfSight && slices.ContainsFunc(s.Instances, Instance.Streams):
		return nil
	}
	return fmt.Errorf("%s holds the leader key of %s, but does not run as the primary", s.keys.Leader(), s.Name())
}

// checkLeadsWithoutKeys is for a scope of which this etcd shows no keys. With the v3 API, it uses another etcd.
func (s Scope) checkLeadsWithoutKeys() error {
	leads := func(i Instance) bool { return i.serves() && i.seesLeaderKey() }
	if slices.ContainsFunc(s.Instances, Instance.hasUsedV2API) && !slices.ContainsFunc(s.Instances, leads) {
		return fmt.Errorf("no Patroni of %s reports that it leads", s.Name())
	}
	return nil
}

// CheckIsProtected returns an error unless a Patroni of the scope would find a pause or a leader.
func CheckIsProtected(v view.View, prefix string) error {
	if _, isPaused := PausedScope(v, prefix); isPaused {
		return nil
	}
	if !AcceptsWrites(v) || !v.HasReadKeysOf(prefix) {
		return ErrKeysUnread
	}
	live, hasKeys := LiveScope(v, prefix)
	holder, _ := live.named(live.keys.Leader())
	switch {
	case !hasKeys:
		return PresentScope(v, prefix).checkLeadsWithoutKeys()
	case live.IsPaused(), holder.IsSilent(): // a PrimaryWatch has seen that its key lasts
		return nil
	}
	return live.checkHasPrimary()
}

// CheckNotOvertaken returns an error if an instance has rows that the primary lacks, and no waiver has given them up.
func (s Scope) CheckNotOvertaken(v view.View) error {
	for _, i := range s.Instances {
		d, _ := DivergenceOf(v, i)
		if (d == Diverged || d == SecondPrimary) && !i.IsExcluded() && !HasWaiver(v, i) {
			return errors.New(RewindWarning(v, i))
		}
	}
	return nil
}
