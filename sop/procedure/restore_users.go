package procedure

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A restore brings back the snapshot's users. The clients may log in as newer ones.

// Asks adds the users of etcd to each observation, if the snapshot has authentication enabled.
func (p Restore) Asks(s *view.Scope) { s.Auth = s.Auth || p.Snapshot.Auth }

// missingUsers returns the users that clients log in as, and that the snapshot lacks.
func (p Restore) missingUsers(v view.View) []string {
	if !p.Snapshot.Auth {
		return nil
	}
	return slices.DeleteFunc(clientUsers(v), func(user string) bool {
		_, exists := view.SnapshotUsers(p.Snapshot)[user]
		return exists
	})
}

// userStages create the missing users, as a rebuild does.
func (p Restore) userStages(v view.View, record view.Restoring) []plan.Stage {
	steps := addClientUsers(p.missingUsers(v), []plan.Safeguard{guard.QuorumHolds(), guard.OneCluster()})
	if len(steps) == 0 {
		return nil
	}
	formed := formedAs(view.ExpectedClusterID(v, record.Token), guard.ReachableHosts(v))
	for i := range steps { // the users of the old cluster do not count
		steps[i].Until = plan.All(formed, steps[i].Until)
	}
	return []plan.Stage{stage("add the users that the snapshot lacks", steps...)}
}

// announceLogins names, before the first change, each login that the restored cluster would reject.
func (p Restore) announceLogins(pl *plan.Plan, v view.View, record view.Restoring) {
	if !p.Snapshot.Auth || v.ClusterID() == view.ExpectedClusterID(v, record.Token) {
		return
	}
	missing := p.missingUsers(v)
	for _, user := range missing {
		announce(pl, v, advice.Notef("the snapshot has no user %s, which clients log in as; "+
			"it is created with their password, and with access to their keys", user))
	}
	type login struct{ user, password string }
	isAccepted := map[login]bool{} // a comparison with a hash is slow on purpose
	for _, c := range plan.ClientLogins(v) {
		if c.User == "" || c.Password == "" || slices.Contains(missing, c.User) {
			continue
		}
		l := login{c.User, c.Password}
		if _, isKnown := isAccepted[l]; !isKnown {
			isAccepted[l] = view.SnapshotUsers(p.Snapshot).Accepts(c.User, c.Password)
		}
		if !isAccepted[l] {
			rejected := advice.NoteOn(c.Host, "the restored cluster rejects the login in %s on %s, because user %s has "+
				"another password in the snapshot", c.Path, c.Host, c.User)
			announce(pl, v, rejected.Advise("; once etcd runs: %s", advice.Etcdctl("user", "passwd", c.User)))
		}
	}
}

// announceAuthOff warns of a snapshot from before authentication was enabled. If no member can say whether
// it is on, the logins of the clients and of the admin host are the sign.
func (p Restore) announceAuthOff(pl *plan.Plan, v view.View, record view.Restoring) {
	if p.Snapshot.Auth || v.ClusterID() == view.ExpectedClusterID(v, record.Token) {
		return
	}
	isOn, isKnown := v.AuthEnabled()
	hasLogins := len(clientUsers(v)) > 0 || v.RootPassword() != ""
	if isOn || (!isKnown && hasLogins) {
		off := advice.NewNote("authentication is off in the snapshot, so the restored cluster asks no client for a login")
		announce(pl, v, off.Advise("; to turn it on afterwards, run %s", advice.Run(advice.TargetEnableAuth)))
	}
}
