package judge

import (
	"context"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/status/report"
)

// FollowLogin makes the rig find root's password, if a script has changed it.
func (ev *Evidence) FollowLogin(ctx context.Context) {
	m := ev.Quorum.Monitor()
	if m == nil {
		return
	}
	ev.Rig.RetryLogin()
	at := m.Position()
	present := slices.DeleteFunc(at.Voters, func(name string) bool { return slices.Contains(at.Absent, name) })
	if at.Serves && len(present) > 0 {
		ev.servesReads(ctx, present[0]) // a connection finds the password
	}
}

// FollowedVoters returns the voters that a script has left, on whichever hosts they are.
func (ev *Evidence) FollowedVoters(ctx context.Context) []string {
	m := ev.Quorum.Monitor()
	if m == nil || !ev.Rig.Follows() {
		return ev.Members
	}
	m.Sync(ctx)
	at := m.Position()
	if len(at.Voters) == 0 {
		return ev.Members
	}
	if at.Serves || len(ev.hostsWhere(ctx, at.Voters, host.Unit.Runs)) > 0 {
		return at.Voters
	}
	// Nothing is left of the cluster. The script may have set up its successor.
	isSetUp := func(u host.Unit) bool { return u.Runs() || u.Active == "failed" || u.Enabled == "enabled" }
	if successors := ev.hostsWhere(ctx, at.Outsiders, isSetUp); len(successors) > 0 {
		return successors
	}
	return at.Voters
}

// AwaitStartingMembers waits while no cluster serves, but etcd is starting on some host. A script need not
// wait for the members that it has started.
func (ev *Evidence) AwaitStartingMembers(ctx context.Context) {
	m := ev.Quorum.Monitor()
	if m == nil {
		return
	}
	ctx, stop := ev.Meter.WithTimeout(ctx, 2*rig.MaxOutage)
	defer stop()
	for m.Sync(ctx); ; {
		at := m.Position()
		if at.Serves || len(ev.hostsWhere(ctx, at.Absent, hasProcess)) == 0 || rig.Pause(ctx, pollEvery) != nil {
			return
		}
	}
}

func hasProcess(u host.Unit) bool { return u.Runs() && u.Sub != "auto-restart" }

// ReadUnit returns the state of the unit that has etcd on a host. It is zero after an error.
func (ev *Evidence) ReadUnit(ctx context.Context, name string) (host.Unit, error) {
	unit := ev.Rig.UnitOn(name)
	facts, err := ev.Rig.Backend.Host(name).Look(ctx, host.Question{Units: []string{unit}})
	return facts.Units[unit], err
}

// hostsWhere returns the hosts that answer, and on which etcd's unit meets a condition.
func (ev *Evidence) hostsWhere(ctx context.Context, hosts []string, wanted func(host.Unit) bool) []string {
	return slices.DeleteFunc(ev.withoutLost(hosts), func(name string) bool {
		unit, err := ev.ReadUnit(ctx, name)
		return err != nil || !wanted(unit)
	})
}

// withoutLost returns a copy of a list without the hosts that are lost for good.
func (ev *Evidence) withoutLost(hosts []string) []string {
	return slices.DeleteFunc(slices.Clone(hosts), func(name string) bool { return slices.Contains(ev.LostHosts, name) })
}

// statusCommand returns the command that diagnoses the cluster where it is now.
func (ev *Evidence) statusCommand() rig.Command {
	c := rig.Command{Args: []string{"status", "-sudo", "-json"}, Out: ev.Dir.Path("operators", "diagnosis")}
	c.Env = map[string]string{}
	if ev.Rig.Follows() {
		c.Inventory = ev.Rig.UpdatedInventory(ev.Members, ev.FormerMembers)
	}
	if password := ev.Rig.NewRootPassword(); password != "" {
		c.Env = map[string]string{"ETCDCTL_USER": rig.RootUser, "ETCDCTL_PASSWORD": password}
	}
	return c
}

// isAboutThePast reports whether a diagnosis concerns a host, a port or a CA that a script has retired. If such a
// host serves, one-cluster says so. If it would come back at a reboot, former-members-disabled does.
func (ev *Evidence) isAboutThePast(ctx context.Context, d report.Diagnosis) bool {
	switch {
	case !ev.Rig.Follows():
		return false
	case slices.Contains(ev.FormerMembers, d.Host):
		return true
	case strings.HasPrefix(d.ID, "client-url-"):
		return ev.Rig.HasMoved(d.Host)
	case d.ID == "tls-unknown-authority", d.ID == "tls-untrusted-peers": // status takes the cluster's CA from files/pki
		return ev.servesReads(ctx, d.Host)
	}
	return false
}
