package auth

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/logins"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// loginsByUser returns the planned logins of the clients that have a user of their own.
func loginsByUser(v view.View) map[string][]plan.ClientCredentials {
	byUser := map[string][]plan.ClientCredentials{}
	for _, c := range plan.PlannedLogins(v) {
		if hasOwnUser(c) {
			byUser[c.User] = append(byUser[c.User], c)
		}
	}
	return byUser
}

// clientUserSteps create the users that the clients log in as, with access to their keys. They leave out
// a user that has that access already. An existing user keeps its password, because others may log in with it.
func clientUserSteps(v view.View, needs []plan.Safeguard) (steps []plan.Step) {
	byUser := loginsByUser(v)
	for _, user := range slices.Sorted(maps.Keys(byUser)) {
		hasAccess := userServes(user, byUser[user])
		if hasAccess(v) == nil {
			continue
		}
		steps = append(steps, plan.Step{
			ID:           plan.StepAddClientUser,
			Title:        "add user " + user + ", with access to its keys",
			Needs:        needs,
			Act:          plan.AddClientUser{User: user},
			Until:        hasAccess,
			Patience:     plan.Electing,
			WaitsForEtcd: true,
		})
	}
	return steps
}

// userServes holds when a user has access to the keys of some clients.
func userServes(user string, clients []plan.ClientCredentials) plan.Condition {
	return func(v view.View) error {
		if err := hasUser(user)(v); err != nil {
			return err
		}
		for _, c := range clients {
			if !logins.MayAccess(view.ReportedAuth(v), user, c.Prefix, c.Writes) {
				return fmt.Errorf("user %s has no access to %s", user, c.Prefix)
			}
		}
		return nil
	}
}

// warnOfLoginUpkeep says what the installer needs in order to keep the logins that come from the inventory.
func warnOfLoginUpkeep(pl *plan.Plan, v view.View) {
	plan.WarnOfFollowUp(pl, v, advice.NewNote(v.InstallerNeedsWithAuth()))
	var users []string
	for user, clients := range loginsByUser(v) {
		isFromInventory := func(c plan.ClientCredentials) bool { return c.Password == plan.InventoryPassword(v, c.Host) }
		if slices.ContainsFunc(clients, isFromInventory) && user == plan.PermanentUser(user) {
			users = append(users, user)
		}
	}
	if len(users) == 0 {
		return
	}
	slices.Sort(users)
	plan.WarnOfFollowUp(pl, v, advice.Notef("Patroni and vip-manager log in as %s, and are locked out if their files "+
		"lose that login: %s", strings.Join(users, ", "), v.HowToKeepLogins()))
}

func hasOwnUser(c plan.ClientCredentials) bool {
	return c.User != "" && c.User != view.RootName && c.Password != "" && c.Prefix != ""
}
