package auth

import (
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// The clients to which enableAuth cannot give a login.

const patronictlLogin = "etcd3.username and etcd3.password; Pigsty 4 gives it root's"

// patronictlWithoutLogin returns the files of patronictl on infra hosts that have no login. They serve all
// PostgreSQL clusters, so none of their users fits.
func patronictlWithoutLogin(v view.View) (files []plan.Refresh) {
	for _, name := range plan.InfraHosts(v) {
		for _, a := range plan.PatronictlFiles(name) {
			p, err := config.ParsePatroni(v.HostOrZero(name).Facts.Files[a.At].Content)
			if err == nil && p.User == "" && plan.UsesCluster(v, a) {
				files = append(files, a)
			}
		}
	}
	return files
}

func patronictlLogsIn() plan.Safeguard {
	return plan.Waivable(plan.Check(safeguard.PatronictlLogin, func(v view.View) error {
		var all plan.RefusalList
		for _, file := range patronictlWithoutLogin(v) {
			all = append(all, &plan.Refusal{
				Host:   file.Host,
				Found:  file.At + " has no login, so patronictl would be locked out",
				Needed: "a patronictl that logs in",
				Hint:   advice.Say("add " + patronictlLogin + ". Make the file readable only for the administrators"),
			})
		}
		return all.OrElse(nil)
	}))
}

// unknownClientsLogIn requires that no unknown client is connected, because its login cannot be checked.
func unknownClientsLogIn(v view.View) plan.Safeguard {
	return refuseUnknownClients(v, "create a user for each of those clients, and restart it with that login")
}

func refuseUnknownClients(v view.View, remedy string) plan.Safeguard {
	return procedure.UnknownClients(v, func(v view.View) error {
		all := procedure.DescribeConnections(v, func(c step.ConnectedClient) bool {
			return c.IsScraper || (!c.IsForeign() && hasKnownLogin(v, c.Address))
		})
		if len(all) == 0 {
			return nil
		}
		return &plan.Refusal{
			Found:  strings.Join(all, "; ") + ", and etcdrill has no record of such a client",
			Needed: "a manual check of those clients",
			Hint:   advice.Say(remedy + "; then add -waive=unknown-clients"),
		}
	})
}

// hasKnownLogin reports whether an address is that of a host on which enableAuth maintains a login.
func hasKnownLogin(v view.View, address string) bool {
	hosts := plan.ClientEnvHosts(v)
	for _, c := range plan.ClientLogins(v) {
		hosts = append(hosts, c.Host)
	}
	return slices.ContainsFunc(hosts, func(name string) bool { return name == address || v.HasAddress(name, address) })
}
