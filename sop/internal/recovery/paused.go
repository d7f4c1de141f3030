package recovery

//lint:file-ignore ST1005 errors may begin with the name Patroni

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/datadir"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// A Paused is a scope that a recovery has paused, and that has not been resumed since.
type Paused struct {
	Scope
	Decision
	// ConfigRevision is the revision of the key "config" that was read.
	ConfigRevision int64
	pause          view.Pause
	allGivenUp     bool // a waiver covers each of its instances
}

// PausedScopes returns the scopes of the running cluster that wait to be resumed.
func PausedScopes(v view.View) (all []Paused) {
	stored, _ := view.PausedScopes(v)
	if len(stored) == 0 {
		return nil
	}
	site := readSite(v)
	for _, p := range stored {
		if !parseConfig([]byte(p.Keys["config"])).isPausedByRecovery() {
			continue
		}
		named := namedIn(p.Keys)
		maps.Copy(named, p.Named)
		s := site.scope(p.Prefix, p.Keys, named, p.Hosts)
		all = append(all, Paused{
			Scope:          s,
			Decision:       Decide(s, p.Pause),
			ConfigRevision: p.ConfigRevision,
			pause:          p.Pause,
			allGivenUp:     !slices.ContainsFunc(s.Instances, func(i Instance) bool { return !i.isAbsent && !isGivenUp(v, i) }),
		})
	}
	return all
}

// PausedScope returns the scope with this prefix, if it waits to be resumed.
func PausedScope(v view.View, prefix string) (Paused, bool) {
	stored, _ := view.PausedScopes(v)
	one := slices.DeleteFunc(slices.Clone(stored), func(p view.PausedScope) bool { return p.Prefix != prefix })
	for _, p := range PausedScopes(view.WithPausedScopes(v, one)) {
		return p, true
	}
	return Paused{}, false
}

// IsUnused reports whether only the keys are left of a scope: no instance was found, and either none
// has run since the snapshot was taken, or all are given up. It stays paused in case one returns.
func (p Paused) IsUnused() bool {
	mayExist := func(i Instance) bool {
		isStoppedElsewhere := i.mayUseOtherEtcd && !i.PatroniRuns
		return !errors.Is(i.Unread, errNotFound) && !i.isAbsent && !isStoppedElsewhere
	}
	if slices.ContainsFunc(p.Instances, mayExist) {
		return false
	}
	hasRunSinceSnapshot := p.pause.HadMembers || len(membersIn(p.keys)) > 0
	return p.allGivenUp || !hasRunSinceSnapshot
}

// IsStandbyCluster reports whether the scope follows another cluster, and so has no primary.
func (p Paused) IsStandbyCluster() bool { return p.config().isStandbyCluster() }

// Leader returns the value of the leader key.
func (p Paused) Leader() string { return p.keys["leader"] }

// Needed returns the instances whose Patroni has to act next.
func (p Paused) Needed() []Instance {
	if newest := p.newestFirst(); p.IsStandbyCluster() && len(newest) > 0 {
		return newest[:1] // it can become the standby leader
	}
	if len(p.ToStart) > 0 || p.Primary.Host == "" {
		return p.ToStart
	}
	return []Instance{p.Primary}
}

// CheckConnected returns an error until the Patronis of the needed instances report the pause.
// That is their own evidence that they use the new cluster.
func (p Paused) CheckConnected() error {
	for _, i := range p.Needed() {
		switch {
		case !i.Answers():
			return fmt.Errorf("Patroni of %s does not answer", i)
		case !i.Status.Paused:
			return fmt.Errorf("Patroni of %s has not read the new etcd cluster yet", i)
		case !i.Runs() && !i.IsStopped():
			return fmt.Errorf("PostgreSQL of %s is %s", i, i.Status.State)
		}
	}
	return nil
}

// CheckSteady returns an error until the choice of a replica can be trusted. A replica that has just
// started accepts connections while it still replays its own WAL, and reports too little until then.
func (p Paused) CheckSteady(v view.View) error {
	if len(p.ToStart) > 0 {
		return fmt.Errorf("PostgreSQL of %s is not running", p.ToStart[0])
	}
	if p.Primary.Host == "" || p.Primary.IsPrimary() {
		return nil
	}
	isFed := slices.ContainsFunc(p.Instances, func(i Instance) bool { return i.feeds(p.Primary) })
	if p.Primary.Streams() && !isFed {
		return fmt.Errorf("%s streams from a server that cannot be read, which may be a running primary", p.Primary)
	}
	for _, i := range filter(p.Instances, Instance.Runs) {
		now := view.HostOrZero(v, i.Host)
		var before view.HostView
		if v.Before != nil {
			before = view.HostOrZero(*v.Before, i.Host)
		}
		isOldEnough := before.Reachable() && now.Taken.Sub(before.Taken) >= steadyTime
		if !isOldEnough || ReadInstance(v, before, i.Config).position() != i.position() {
			return fmt.Errorf("checking that the WAL position of %s has stopped moving", i)
		}
	}
	return nil
}

// ElectionEdits returns the changes with which the Primary takes the leader key while the scope stays
// paused. There are none if it only needs time.
func (p Paused) ElectionEdits() (edits []datadir.KeyEdit) {
	if p.Leader() == placeholder {
		edits = append(edits, datadir.KeyEdit{Key: p.Prefix + "leader", Delete: true})
	}
	if id := p.systemID(); id != p.keys["initialize"] {
		edits = append(edits, datadir.KeyEdit{Key: p.Prefix + "initialize", Value: id})
	}
	if p.Primary.Host == "" {
		return edits
	}
	// This is what patronictl switchover writes. With a former leader in it, the key stays until
	// the promotion is complete.
	request, _ := json.Marshal(map[string]string{"leader": placeholder, "member": p.Primary.Name})
	var pending struct{ Member string }
	_ = json.Unmarshal([]byte(p.keys["failover"]), &pending) // there is usually none
	switch {
	case pending.Member == p.Primary.Name:
	case !p.Primary.IsPrimary():
		edits = append(edits, datadir.KeyEdit{Key: p.Prefix + "failover", Value: string(request)})
	case pending.Member != "":
		edits = append(edits, datadir.KeyEdit{Key: p.Prefix + "failover", Delete: true})
	}
	return edits
}

// CheckLeads returns an error until the Primary holds the leader key, and Patroni's own rules for a
// failover are in place again.
func (p Paused) CheckLeads() error {
	if p.IsStandbyCluster() {
		return nil
	}
	var sync struct{ Leader string }
	_ = json.Unmarshal([]byte(p.keys["sync"]), &sync) // it exists only in synchronous mode
	status := p.Primary.Status
	switch {
	case p.Primary.Host == "":
		return fmt.Errorf("the primary of %s is not known yet", p.Name())
	case !isRunningPrimary(p.Primary):
		return fmt.Errorf("%s does not run as the primary yet", p.Primary)
	case p.Leader() != p.Primary.Name || !status.Paused || status.Unlocked || status.Failsafe:
		return fmt.Errorf("%s does not hold the leader key yet", p.Primary)
	case p.config().isSynchronous() && sync.Leader != p.Primary.Name:
		return fmt.Errorf("%s has not written the key sync yet", p.Primary)
	}
	return nil
}

// ResumedConfig returns the configuration without the pause. If it may be outdated, it also keeps
// Patroni from dropping the slots that it does not name, and returns those.
func (p Paused) ResumedConfig() (config string, keptSlots []string) {
	resumed := p.config().with("pause", "")
	if len(resumed) == 0 { // Patroni would replace an empty one with its own copy, which has the pause
		resumed = resumed.with("ttl", "30")
	}
	if p.ConfigDoubt == "" {
		return resumed.String(), nil
	}
	isTemporary := func(slot string) bool {
		return strings.HasPrefix(slot, "pg_basebackup") || slices.ContainsFunc(p.Instances, func(i Instance) bool {
			return i.slotName() == slot
		})
	}
	resumed, keptSlots = resumed.keepingSlots(slices.DeleteFunc(slices.Clone(p.Primary.Data.Slots), isTemporary))
	return resumed.String(), keptSlots
}

// Describe returns one line for each instance.
func (s Scope) Describe() (lines []string) {
	for _, i := range s.Instances {
		lines = append(lines, i.Describe())
	}
	return lines
}

// Obstacle returns the first safeguard's refusal that keeps the scope paused, or nil if there is none.
func (p Paused) Obstacle(v view.View) error {
	for _, s := range Safeguards(p.Prefix) {
		if err := plan.UnwaivedError(s, s.Holds(v), view.ExtrasOf(&v).WaivedSafeguards); err != nil {
			return plan.AsRefusal(s, err)
		}
	}
	return nil
}
