package logins

import (
	"maps"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/view"
)

// describe says where the users come from, and names those that may not be as they were.
func (d Decision) describe(v view.View, r Request, f former, from source) []advice.Note {
	if !d.IsOn() {
		if wasOn, _ := f.wasEnabled(v, r); wasOn {
			return advice.NewNotes("authentication is off in the new cluster, although the replaced cluster had it on")
		}
		return nil
	}
	if !r.ReplacesCluster && !from.exists() {
		return nil
	}
	if len(from.Users) == 0 {
		return advice.NewNotes("authentication is on in the new cluster. No copy of the former users can be read, " +
			"so it has only root and the users of the known clients" + lostUsers(v, d))
	}
	origin := advice.Notef("authentication is on in the new cluster, with the users and roles of %s", from.StoredAuth)
	notes := []advice.Note{origin.As(advice.Information)}
	if others := d.usersWithOldPasswords(v, from); len(others) > 0 {
		notes = append(notes, advice.Notef("these users come back with the passwords in that copy, which may have been "+
			"replaced since: %s", strings.Join(others, ", ")))
	}
	if deleted := d.missing(slices.Sorted(maps.Keys(view.SnapshotAuth(r.Snapshot).Users))); len(deleted) > 0 {
		notes = append(notes, advice.Notef("these users of the snapshot do not come back, because the cluster no longer had them: %s; "+
			"to take the snapshot's users, add -snapshotUsers", strings.Join(deleted, ", ")))
	}
	if newer := d.missing(slices.Sorted(maps.Keys(f.newest.Users))); len(newer) > 0 {
		notes = append(notes, advice.Notef("these users are lost, because the snapshot lacks them: %s", strings.Join(newer, ", ")))
	}
	return notes
}

func lostUsers(v view.View, d Decision) string {
	if v.Admin.RecordedLostAuth == nil {
		return ""
	}
	if lost := d.missing(v.Admin.RecordedLostAuth.Users); len(lost) > 0 {
		return "; these users are lost, with their roles: " + strings.Join(lost, ", ")
	}
	return ""
}

// missing returns those of some users that the new cluster lacks.
func (d Decision) missing(users []string) []string {
	return slices.DeleteFunc(slices.Clone(users), func(name string) bool {
		_, exists := d.Stored.Users[name]
		return exists
	})
}

// usersWithOldPasswords returns the users whose current password is unknown.
func (d Decision) usersWithOldPasswords(v view.View, from source) []string {
	if from.isCurrent {
		return nil
	}
	present := presentAccounts(v)
	return slices.DeleteFunc(slices.Sorted(maps.Keys(from.Users)), func(name string) bool {
		return from.Users[name].NoPassword || len(present[name].present) > 0
	})
}
