package engine

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/engine/perform"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/datadir"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/state/snapshotfile"
	"github.com/etcdrill/etcdrill/sop/view"
)

// etcd tests no password while authentication is off. Once it is on, a Patroni that is rejected may demote
// its primary before the rollback. So the passwords of existing users are compared with the hashes in a snapshot.

// The limits for the download of that snapshot.
const (
	maxSizeForPasswords = 256 << 20
	timeoutForPasswords = 2 * time.Minute
)

// passwordsMatch returns a failing safeguard if a client would log in as an existing user with another password.
func (cc clientChecker) passwordsMatch(ctx context.Context, v view.View) []plan.Safeguard {
	if !plan.TraitsOf(cc.procedure).EnablesAuth {
		return nil
	}
	logins := untestedLogins(v)
	if len(logins) == 0 {
		return nil
	}
	users, err := cc.readStoredUsers(ctx, v)
	if err != nil {
		const untested = "the passwords of existing users are only tested once authentication is enabled: "
		_ = cc.warn(untested + err.Error()) // if the journal fails, so does the next record
		return nil
	}
	var refusals plan.RefusalList
	for _, c := range logins {
		if planned := plan.PlannedLogin(v, c); !users.Accepts(planned.User, planned.Password) {
			refusals = append(refusals, refuseOtherPassword(v, c, planned.User))
		}
	}
	if len(refusals) == 0 {
		return nil
	}
	return []plan.Safeguard{plan.Safeguard{
		Name:  safeguard.ClientCredentials,
		Show:  show.Shell("etcdctl user list"),
		Holds: func(view.View) error { return refusals },
	}}
}

// untestedLogins returns one client for each existing user whose password etcd has not tested yet.
// client-credentials requires that the clients of a user have one password. Root gets a new one.
func untestedLogins(v view.View) (logins []plan.ClientCredentials) {
	auth := view.ReportedAuth(v)
	if auth == nil {
		return nil
	}
	covered := []string{view.RootName}
	for _, c := range plan.ClientLogins(v) {
		planned := plan.PlannedLogin(v, c)
		_, exists := auth.Users[planned.User]
		isInUse := auth.On && !plan.LacksLogin(v, c)
		if !exists || isInUse || !planned.IsComplete() || slices.Contains(covered, planned.User) {
			continue
		}
		covered = append(covered, planned.User)
		logins = append(logins, c)
	}
	return logins
}

func refuseOtherPassword(v view.View, c plan.ClientCredentials, user string) *plan.Refusal {
	source := c.Path
	if plan.LacksLogin(v, c) {
		source = varname.ClientPassword
	}
	return &plan.Refusal{
		Host:   c.Host,
		Found:  fmt.Sprintf("etcd already has the user %s, with a different password than the one in %s", user, source),
		Needed: "a password that etcd accepts",
		Hint: advice.Say("put that user's password in "+source+"; or, if no other client logs in as that user, "+
			"delete it, so that the run creates it again: %s", advice.Etcdctl("user", "delete", user)),
	}
}

// readStoredUsers reads the users from a snapshot. Its file has no name, so a killed run leaves nothing behind.
func (cc clientChecker) readStoredUsers(ctx context.Context, v view.View) (datadir.Users, error) {
	from, err := perform.PickSnapshotSource(ctx, cc.observer, plan.SaveSnapshot{}, v)
	if err != nil {
		return nil, err
	}
	if from.DBSize > maxSizeForPasswords {
		return nil, errors.New("the database is larger than " + textfmt.Bytes(maxSizeForPasswords))
	}
	file, err := cc.observer.ScratchFile(from.DBSize)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	ctx, stop := context.WithTimeout(ctx, timeoutForPasswords)
	defer stop()
	member, err := cc.observer.MemberConn(ctx, from.Endpoint)
	if err != nil {
		return nil, err
	}
	sum, err := observe.DownloadSnapshot(ctx, member, file)
	if err != nil {
		return nil, err
	}
	saved, err := snapshotfile.DescribeSnapshot(file, sum, false)
	return view.SnapshotAuth(saved).Users, err
}
