package logins

import (
	"fmt"
	"maps"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/datadir"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A Request describes the cluster that is about to be made.
type Request struct {
	Token string // its initial-cluster-token
	// Auth is the value of -auth; nil to keep authentication as it was.
	Auth *bool
	// ReplacesCluster is set if a cluster has served the inventory's clients before.
	ReplacesCluster bool
	// WasTornDown is set if a teardown has set that cluster's data aside, and deleted its recorded ID.
	WasTornDown bool

	// The rest is zero, except in a restore.

	Snapshot view.Saved
	Record   view.Restoring
	// UsersFromSnapshot takes the users and roles from Snapshot, although there is a newer copy.
	UsersFromSnapshot bool
}

// A Decision says who may connect to the new cluster.
type Decision struct {
	plan.SeedAuth
	// ChangesData is set if the data would have other users, or authentication, without a seed.
	ChangesData bool
	// IsInEffect is set if the new cluster already runs.
	IsInEffect bool
	// LockedOut are the known clients that the new cluster rejects.
	LockedOut []Lockout
	Notes     []advice.Note
	// Refusal says why the decision cannot be carried out; nil if it can.
	Refusal *plan.Refusal
}

// IsOn reports whether the new cluster has authentication enabled.
func (d Decision) IsOn() bool { return d.Stored.On }

// A Lockout is a client that cannot log in, and why.
type Lockout struct {
	plan.ClientCredentials
	Why string
}

// Decide returns who may connect to a new cluster. Once that is recorded in a seed, it stays.
func Decide(v view.View, r Request) Decision {
	if v.Linear && v.ClusterID() == view.ExpectedClusterID(v, r.Token) {
		return decisionInEffect(v, r)
	}
	var d Decision
	if seed := v.SeedOf(r.Token); seed != nil && seed.Auth != nil && r.allows(seed.Auth.On) {
		d.Stored = *seed.Auth
	} else {
		d = decideAnew(v, r)
	}
	d.ChangesData = len(d.NewPasswords) > 0 || !d.Stored.AdmitsSame(view.SnapshotAuth(r.Snapshot))
	if d.IsOn() {
		d.LockedOut = d.lockouts(v)
		d.refuse(d.checkOwnLogin(v))
	}
	return d
}

func (r Request) allows(isOn bool) bool { return r.Auth == nil || *r.Auth == isOn }

func decideAnew(v view.View, r Request) Decision {
	former := readFormer(v, r)
	source := former.newest
	if r.UsersFromSnapshot {
		source = snapshotSource(r.Snapshot)
	}
	var d Decision
	d.Stored = source.Auth.Clone()
	d.Stored.Revision = former.highestRevision
	dropTemporaryUsers(v, d.Stored.Users)
	if r.Auth != nil {
		d.Stored.On = *r.Auth
	} else {
		d.Stored.On, d.Refusal = former.wasEnabled(v, r)
	}
	if d.IsOn() {
		for _, a := range accounts(v, source) {
			d.admit(v, a, source, former.newest)
		}
	}
	d.Notes = d.describe(v, r, former, source)
	return d
}

// dropTemporaryUsers removes those that no client logs in as. A copy from during a change of password has one, and
// its password may have been replaced since.
func dropTemporaryUsers(v view.View, users datadir.Users) {
	for _, name := range plan.PostgresHosts(v) {
		if !v.HostOrZero(name).Reachable() {
			return
		}
	}
	for user := range users {
		logsInAsIt := func(c plan.ClientCredentials) bool { return c.User == user }
		if plan.PermanentUser(user) != user && !slices.ContainsFunc(plan.ClientLogins(v), logsInAsIt) {
			delete(users, user)
		}
	}
}

// decisionInEffect is for a run that finishes an interrupted one.
func decisionInEffect(v view.View, r Request) Decision {
	isOn, isKnown := v.AuthEnabled()
	d := Decision{IsInEffect: true}
	d.Stored = datadir.Auth{On: isOn}
	if seed := v.SeedOf(r.Token); seed != nil && seed.Auth != nil && isOn {
		d.Stored = *seed.Auth
		d.LockedOut = d.lockouts(v)
	}
	if !isKnown || r.allows(isOn) {
		return d
	}
	state, hint := "on", advice.Say("run the same command without -auth")
	if !isOn {
		state, hint = "off", hint.Add(", and then %s", advice.Run(advice.TargetEnableAuth))
	}
	d.Refusal = refuseAuth(
		fmt.Sprintf("an interrupted run has started the new cluster with authentication %s", state),
		"the same choice as in that run",
		hint)
	return d
}

// refuse keeps the first reason.
func (d *Decision) refuse(r *plan.Refusal) {
	if d.Refusal == nil {
		d.Refusal = r
	}
}

// WasEnabled reports whether the inventory's cluster has authentication enabled, or had it before it was lost.
func WasEnabled(v view.View) bool {
	r := Request{ReplacesCluster: true}
	isOn, _ := readFormer(v, r).wasEnabled(v, r) // a recovery refuses if that is in doubt
	return isOn
}

// FormerUsers returns the names of that cluster's users, sorted; none if they cannot be read.
func FormerUsers(v view.View) []string {
	return slices.Sorted(maps.Keys(readFormer(v, Request{ReplacesCluster: true}).newest.Users))
}
