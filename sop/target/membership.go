package target

import (
	"context"

	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
)

func membershipTargets() []Target {
	return []Target{{
		Name: "addMember", Summary: "adds hosts to the cluster, each as a learner first",
		About: "It adds the learner, writes the host into the inventory, starts etcd, promotes the learner when it " +
			"is in sync, and updates the endpoint lists of the clients.",
		Args:  []Arg{{"HOST", hostHelp + ", or several, comma separated"}},
		Flags: append(procedureFlags(), inventoryUpdate(), twinData()),
		Examples: []string{
			"etcdrill addMember 10.10.10.13 -rehearse # in a lab",
			"etcdrill addMember 10.10.10.13,10.10.10.14 -plan -sudo # dry run",
			"etcdrill addMember 10.10.10.13 -reason='CHG-7: a fourth member'",
		},
		See:    "tasks/members.md",
		Access: addsHosts,
		Build: func(_ context.Context, b Builder) (plan.Procedure, error) {
			return membership.AddMember{Host: b.arg(0)}, nil
		},
	}, {
		Name: "removeMember", Summary: "removes one member, or rolls back an interrupted addMember",
		Discards: true,
		About: "It updates the endpoint lists of the clients, removes the member from the cluster, stops it, sets " +
			"its data aside, and takes the host out of the inventory.",
		Args:  []Arg{{"HOST", hostHelp + ", or the ID, name or peer URL of a member"}},
		Flags: append(procedureFlags(), inventoryUpdate(), twinData(), confirm()),
		Examples: []string{
			"etcdrill removeMember 10.10.10.12 -plan # dry run",
			"etcdrill removeMember 10.10.10.12",
			"etcdrill removeMember 2322b32b9ca61182 # by member ID",
		},
		See:              "tasks/members.md",
		ReadsAllJournals: true,
		Build: func(ctx context.Context, b Builder) (plan.Procedure, error) {
			return membership.Removal(ctx, b.Observe, b.History, b.arg(0), b.stamp())
		},
	}, {
		Name: "replaceMember", Summary: "replaces a running, dead or corrupt member with a new host",
		Discards: true,
		About: "A running member is removed after the new one has been promoted. A dead or corrupt member is removed " +
			"first. For a corrupt member, the CORRUPT alarm is cleared too.",
		Args:  []Arg{{"OLD", "inventory name of the host to remove"}, {"NEW", "inventory name of the host to add"}},
		Flags: append(procedureFlags(), inventoryUpdate(), twinData(), confirm()),
		Examples: []string{
			"etcdrill replaceMember 10.10.10.12 10.10.10.13 -plan",
			"etcdrill replaceMember 10.10.10.12 10.10.10.13",
		},
		See:    "tasks/members.md",
		Access: addsHosts,
		Build: func(_ context.Context, b Builder) (plan.Procedure, error) {
			return membership.ReplaceMember{Old: b.arg(0), New: b.arg(1), Stamp: b.stamp()}, nil
		},
	}, {
		Name: "migrate", Summary: "moves the cluster to other hosts and updates its clients",
		Args: []Arg{{"HOSTS", "inventory names of all members afterwards, comma separated; some may be members already"}},
		Flags: append(procedureFlags(
			choice("stale", "wait", "refuse", "ignore").about("what to do about clients that know only old "+
				"members: wait (default), refuse or ignore").
				more("`wait` waits up to 15 minutes before it removes the last member that they know"),
		), inventoryUpdate(), twinData(), confirm()),
		Examples: []string{
			"etcdrill migrate 10.10.10.13,10.10.10.14,10.10.10.15 -plan",
			"etcdrill migrate 10.10.10.13,10.10.10.14,10.10.10.15",
		},
		See:    "tasks/members.md",
		Access: addsHosts,
		Build: func(_ context.Context, b Builder) (plan.Procedure, error) {
			return membership.Migrate{Hosts: b.hosts(), Stamp: b.stamp(), Patient: b.Text("stale") != "refuse"}, nil
		},
	}}
}

func addsHosts(Flags) Access { return AddsHosts }
