package target

import (
	"context"

	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/auth"
)

func inspectTargets() []Target {
	return []Target{{
		Name: "clientEnv", Summary: `prints the environment for etcdctl, for eval "$(...)"`,
		About: "The environment includes the login, if authentication is enabled.",
		Flags: procedureFlags(
			boolean("install").about("write /etc/profile.d/etcdctl.sh on the hosts; -plan and -rehearse apply to this").
				more("It goes to the members and the infra hosts, with `etcd.pass` if authentication is enabled"),
			boolean("check").about("put, get and delete a test key through every voter"),
		),
		Examples: []string{
			`eval "$(etcdrill clientEnv)"`,
			"etcdrill clientEnv -check # test a write through every voter",
		},
		See: "reference/clients.md",
		Build: func(context.Context, Builder) (plan.Procedure, error) {
			return auth.InstallClientEnv{}, nil
		},
	}, {
		Name: "alarm:list", Summary: "lists alarms, their causes, and what to do",
		About:    "It changes nothing.",
		Flags:    []Flag{tunnel(), oneLineOfJSON()},
		Examples: []string{"etcdrill alarm:list"},
		See:      "tasks/free-space.md", Site: true,
	}, {
		Name: "status", Summary: "shows the members, diagnoses failures, and prints the commands that repair them",
		About: "It shows roles, lag, versions and alarms. It changes nothing, and uses sudo only with `-sudo`.",
		Flags: []Flag{
			tunnel(),
			oneLineOfJSON(),
			boolean("check").about("exit with status 1 if anything needs action"),
			boolean("sudo").about("also read what only root can read: data directories, certificates and logs"),
			askBecomePass(),
			boolean("rehearse").about("run the whole remedy on a twin of the cluster in a lab, and report what is " +
				"kept and lost; implies -sudo"),
			boolean("verbose").about("also list each file that only root can read, and keep raw gRPC errors"),
			text("metrics").about("also write the result to this file, in Prometheus's text format"),
			rehearsalLab(),
		},
		Examples: []string{
			"etcdrill status",
			"etcdrill status -check -json # for monitoring",
			"etcdrill status -sudo -metrics=etcdrill.prom # for node_exporter",
			"etcdrill status -sudo # to find out why a member is down",
		},
		See: "operating/troubleshooting.md", Site: true,
	}, {
		Name: "history", Summary: "lists who has changed what and when, or the backups, and contacts no host",
		About: "It reads the journals of this admin host, and leaves out backups and runs that had nothing to do. " +
			"A host's own log has a line for each run that has changed it, from any admin host.",
		Flags: []Flag{
			boolean("backups").about("list the backups instead, with their age, size and proof"),
			boolean("json").about("print one line of JSON for each entry"),
		},
		Examples: []string{"etcdrill history", "etcdrill history -backups"},
		See:      "operating/monitoring.md", Alone: true,
	}, {
		Name:    "inventory:check",
		Summary: "prints the members, clients and variables of the inventory with their origin, and contacts no host",
		About:   "It gives the file and line of each value, and lists all errors and warnings.",
		Flags: []Flag{oneLineOfJSON(), text("proposed").about("print the inventory with the hosts and plain values of this " +
			"other YAML file, such as a pull request's; nothing in that file is run")},
		Examples: []string{"INVENTORY=~/pigsty/pigsty.yml etcdrill inventory:check"},
		See:      "operating/inventory.md", Alone: true,
	}, {
		Name: "inventory:init", Summary: "prints an inventory for the cluster that a host belongs to",
		About: "It needs no inventory and changes nothing. If the cluster uses TLS, it also says where the CA and a " +
			"client certificate are, and how to fetch them.",
		Args: []Arg{{"HOST", "SSH destination of one member, as HOST or USER@HOST"}},
		Flags: []Flag{
			tunnel(),
			text("unit").about("systemd unit of the member, if the host has members of several clusters"),
			boolean("sudo").about("read the hosts as root; true by default"),
			askBecomePass(),
		},
		Examples: []string{"etcdrill inventory:init dba@10.10.10.10"},
		See:      "operating/inventory.md", Site: true,
	}, {
		Name: "sudoers", Summary: "prints the sudo rules that hosts need, for /etc/sudoers.d",
		About: "There is one rule for each user that logs in to hosts. The rule is equivalent to root access, and " +
			"the file says so.",
		Flags: []Flag{
			text("user").about("login for hosts that have none in the inventory; by default your own"),
		},
		Examples: []string{"etcdrill sudoers -user=dba"},
		See:      "operating/hosts.md", Alone: true,
	}}
}
