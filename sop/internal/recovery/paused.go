package recovery

//lint:file-ignore ST1005 errors may begin with the name Patroni

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/datadir"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A Paused is a scope that a recovery has paused, and that has not been resumed since.
type Paused struct {
	Scope
	Decision
	// ConfigRevision is the revision of the key "config" that was read.
	ConfigRevision int64
	pause          view.Pause
	waived         []string
}

func newPaused(v view.View, s Scope, pause view.Pause) Paused {
	waived := slices.Clip(v.WaivedSafeguards)
	for _, host := range s.excusedHosts(pause) {
		waived = append(waived, safeguard.OnHost(safeguard.PostgresLeader, host))
	}
	return Paused{Scope: s, Decision: Decide(s, pause, waived), pause: pause, waived: waived}
}

// hasAlternative reports whether another instance would be chosen if the Primary were given up.
func (p Paused) hasAlternative() bool {
	withoutPrimary := append(slices.Clip(p.waived), safeguard.OnHost(safeguard.PostgresLeader, p.Primary.Host))
	pause := p.pause
	pause.Missing = nil // as after an attempt to start it
	return !Decide(p.Scope, pause, withoutPrimary).Primary.is(p.Primary)
}

// Preview returns the scopes that a recovery is about to pause, as they are now. seed is nil until it
// is recorded. A scope that a user has paused is left out.
func Preview(v view.View, snapshot view.Saved, seed *view.Seed) (all []Paused) {
	if seed == nil {
		seed = new(NewSeed(v, snapshot))
	}
	edited := map[string]string{}
	for _, edit := range seed.Edits {
		edited[edit.Key] = edit.Value
	}
	site := readSite(v)
	for _, pause := range seed.Pauses {
		keys := map[string]string{}
		if config, isEdited := edited[pause.Prefix+"config"]; isEdited {
			keys["config"] = config
		}
		all = append(all, newPaused(v, site.scope(pause.Prefix, keys, pause.Named, site.rememberedBy(pause)), pause))
	}
	return all
}

// PausedScopes returns the scopes of the running cluster that wait to be resumed.
func PausedScopes(v view.View) (all []Paused) {
	stored, _ := v.PausedScopes()
	for _, p := range stored {
		if paused, waits := readPaused(v, p); waits {
			all = append(all, paused)
		}
	}
	return all
}

// PausedScope returns the scope with this prefix, if it waits to be resumed. See View.HasReadPauseOf.
func PausedScope(v view.View, prefix string) (Paused, bool) {
	stored, _ := view.PausedScopeOf(v, prefix)
	return readPaused(v, stored)
}

func readPaused(v view.View, p view.PausedScope) (_ Paused, waits bool) {
	if !(Scope{keys: p.Keys}).config().IsPausedByRecovery() {
		return Paused{}, false
	}
	site := readSite(v)
	named := namedIn(p.Keys)
	maps.Copy(named, p.Named)
	paused := newPaused(v, site.scope(p.Prefix, p.Keys, named, site.rememberedBy(p.Pause)), p.Pause)
	paused.ConfigRevision = p.ConfigRevision
	return paused, true
}

// IsUnused reports whether nobody uses a scope: each instance is gone or retired, and either none had
// run when the snapshot was taken, or all are given up. Or it StaysStopped. It stays paused in case one returns.
func (p Paused) IsUnused() bool {
	if p.StaysStopped() {
		return true
	}
	if slices.ContainsFunc(p.Instances, Instance.mayBeInUse) {
		return false
	}
	isKept := func(i Instance) bool { return !i.isAbsent && !isWaived(p.waived, i.Host) }
	hasRunSinceSnapshot := p.pause.HadMembers || len(p.keys.MemberAddresses()) > 0
	return !hasRunSinceSnapshot || !slices.ContainsFunc(p.Instances, isKept)
}

// StaysStopped reports whether a scope was stopped before stopCluster, and nobody has started a part of it since.
func (p Paused) StaysStopped() bool {
	return p.pause.WasStopped && !slices.ContainsFunc(p.Instances, Instance.isStarted)
}

func (i Instance) isStarted() bool { return !i.PatroniIsOff() || i.isUp() }

// isGone is false for an instance whose host is silent.
func (i Instance) isGone() bool { return i.isAbsent || errors.Is(i.Unread, errNotFound) }

func (i Instance) mayBeInUse() bool {
	if i.isGone() || i.IsRetired() {
		return false
	}
	return listsMember(i) || i.PatroniRuns
}

// IsStandbyCluster reports whether the scope follows another cluster, and so has no primary.
func (p Paused) IsStandbyCluster() bool { return p.config().IsStandbyCluster() }

// Leader returns the value of the leader key.
func (p Paused) Leader() string { return p.keys.Leader() }

// IsChosen reports whether an instance is the Primary, and nothing speaks against that.
func (p Paused) IsChosen(i Instance) bool {
	return p.Primary.isAt(i.Host, i.Config.Path) && len(unwaived(p.Doubts)) == 0
}

// MustStartPrimary reports whether PostgreSQL of the Primary has yet to be started. In a standby
// cluster, Patroni does that once it is resumed.
func (p Paused) MustStartPrimary() bool { return !p.IsStandbyCluster() && !p.Primary.Runs() }

// StartEdits returns the changes that record that the Primary is about to be started. From then on,
// a waiver for it applies even if it has returned with the most WAL.
func (p Paused) StartEdits() []datadir.KeyEdit {
	if !p.Primary.standing.hasReturned {
		return nil
	}
	pause := p.pause
	pause.Missing = slices.DeleteFunc(slices.Clone(pause.Missing), func(host string) bool { return host == p.Primary.Host })
	return []datadir.KeyEdit{recordOf(pause)}
}

// DivergenceEdits returns the changes that record the differences between instances that are new.
func (p Paused) DivergenceEdits() []datadir.KeyEdit {
	if len(p.newlyDiverged) == 0 {
		return nil
	}
	pause := p.pause
	pause.Diverged = slices.Concat(pause.Diverged, p.newlyDiverged)
	return []datadir.KeyEdit{recordOf(pause)}
}

func recordOf(pause view.Pause) datadir.KeyEdit {
	text, _ := json.Marshal(pause) // it has only plain values
	return datadir.KeyEdit{Key: view.PauseKeys + pause.Prefix, Value: string(text)}
}

// CheckConnected returns an error until the Patroni of the Primary reports the pause. That is its own
// evidence that it uses the new cluster.
func (p Paused) CheckConnected() error {
	switch i := p.Primary; {
	case i.Host == "":
		return fmt.Errorf("the primary of %s is not known yet", p.Name())
	case !i.Answers():
		return fmt.Errorf("Patroni of %s does not answer", i)
	case !i.Status.Paused:
		return fmt.Errorf("Patroni of %s has not read the new etcd cluster yet", i)
	case !i.Runs() && i.State().Serves():
		return fmt.Errorf("Patroni of %s has not noticed yet that its PostgreSQL runs", i)
	case !i.Runs() && !i.IsStopped():
		return fmt.Errorf("PostgreSQL of %s is %s", i, i.State().Activity)
	}
	return nil
}

// CheckSteady returns an error until the choice of a replica can be trusted. A replica that has just
// started accepts connections while it still replays its own WAL, and reports too little until then.
// That matters only if its WAL cannot be inspected.
func (p Paused) CheckSteady(v view.View) error {
	if p.MustStartPrimary() {
		return fmt.Errorf("PostgreSQL of %s is not running", p.Primary)
	}
	if p.IsStandbyCluster() || p.Primary.IsPrimary() {
		return nil
	}
	if holder, _ := p.named(p.Leader()); p.IsForRepair() && holder.isNamed(p.Leader()) && holder.IsSilent() {
		return fmt.Errorf("%s still holds the leader key", holder) // its Patroni may be alive
	}
	isFed := slices.ContainsFunc(p.Instances, func(i Instance) bool { return i.feeds(p.Primary) })
	if p.Primary.Streams() && !isFed {
		return fmt.Errorf("%s streams from a server that cannot be read, which may be a running primary", p.Primary)
	}
	for _, i := range filter(p.Instances, func(i Instance) bool { return i.mayStillReplay }) {
		if !i.hasSteadyPosition(v) {
			return fmt.Errorf("checking that the WAL position of %s has stopped moving", i)
		}
	}
	return nil
}

// hasSteadyPosition reports whether an observation from at least steadyTime earlier has the same position.
func (i Instance) hasSteadyPosition(v view.View) bool {
	if v.Before == nil {
		return false
	}
	before := v.Before.HostOrZero(i.Host)
	if v.HostOrZero(i.Host).Taken.Sub(before.Taken) < steadyTime {
		return false
	}
	return ReadInstance(v, before, i.Config).WAL.End == i.WAL.End
}

// ElectionEdits returns the changes with which the Primary takes the leader key while the scope stays
// paused. There are none if it only needs time.
func (p Paused) ElectionEdits() (edits []datadir.KeyEdit) {
	if p.Leader() == placeholder {
		edits = append(edits, datadir.KeyEdit{Key: p.Prefix + "leader", Delete: true})
	}
	if id := p.Primary.WAL.SystemID; id != "" && id != p.keys.SystemID() {
		edits = append(edits, datadir.KeyEdit{Key: p.Prefix + "initialize", Value: id})
	}
	if p.IsStandbyCluster() {
		return edits
	}
	pending, invalid := p.keys.Failover()
	switch {
	case p.asksToPromote(p.Primary):
	case !p.Primary.IsPrimary():
		edits = append(edits, p.promotionRequest())
	case pending.Candidate != "", invalid != nil:
		edits = append(edits, datadir.KeyEdit{Key: p.Prefix + "failover", Delete: true})
	}
	return edits
}

// promotionRequest is what patronictl switchover writes. With a former leader in it, the key stays until the
// promotion is complete.
func (p Paused) promotionRequest() datadir.KeyEdit {
	request, _ := json.Marshal(map[string]string{"leader": placeholder, "member": p.Primary.Name}) // it has only strings
	return datadir.KeyEdit{Key: p.Prefix + "failover", Value: string(request)}
}

// CheckLeads returns an error until the Primary holds the leader key, and Patroni's own rules for a
// failover are in place again.
func (p Paused) CheckLeads() error {
	if p.IsStandbyCluster() {
		return nil
	}
	sync, invalid := p.keys.Sync()
	switch {
	case !p.Primary.Runs() || !p.Primary.IsPrimary():
		return fmt.Errorf("%s does not run as the primary yet", p.Primary)
	case p.Leader() != p.Primary.Name || !p.Primary.seesKeysOfPause():
		return fmt.Errorf("%s does not hold the leader key yet", p.Primary)
	case p.config().IsSynchronous() && invalid != nil:
		return invalid
	case p.config().IsSynchronous() && sync.Leader != p.Primary.Name:
		return fmt.Errorf("%s has not written the key sync yet", p.Primary)
	}
	return nil
}

// seesKeysOfPause reports whether its Patroni has read the pause and a leader key in the new cluster.
func (i Instance) seesKeysOfPause() bool { return i.Status.Paused && i.seesLeaderKey() }

// ResumedConfig returns the configuration without the pause. It also keeps Patroni from dropping
// the slots on disk that the configuration does not name, and returns those. The slots of a replica count
// only if the configuration is in doubt: a stopped one may have a slot that was removed on purpose.
func (p Paused) ResumedConfig() (config string, keptSlots []string) {
	resumed := p.config().With("pause", "")
	if len(resumed) == 0 { // Patroni would replace an empty one with its own copy, which has the pause
		resumed = resumed.With("ttl", "30")
	}
	slots := slices.Clone(p.Primary.Data.Slots)
	for _, i := range p.Instances {
		if p.ConfigDoubt != "" && !isWaived(p.waived, i.Host) {
			slots = append(slots, i.Data.Slots...)
		}
	}
	slots = slices.DeleteFunc(slots, p.isRetainedSlot)
	resumed, keptSlots = keepingSlots(resumed, p.withoutTemporarySlots(slots))
	return resumed.String(), keptSlots
}

// isRetainedSlot reports whether Patroni keeps a slot for a member, and drops it in time. It also creates
// such a slot for a name that statusKey has guessed, which no instance may turn out to have.
func (s Scope) isRetainedSlot(slot string) bool {
	status, err := s.keys.Status()
	return err == nil && slices.Contains(status.RetainedSlots, slot) // in doubt, the recovery keeps the slot
}

// Obstacle returns the first safeguard's refusal that keeps the scope paused, or nil if there is none.
func (p Paused) Obstacle(v view.View) error {
	for _, s := range Safeguards(p.Prefix) {
		if err := plan.UnwaivedError(s, s.Holds(v), v.WaivedSafeguards); err != nil {
			return plan.AsRefusal(v, s, err)
		}
	}
	return nil
}
