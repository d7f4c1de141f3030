package command

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop"
)

// A Target is one thing that can be called, with what follows its name.
type Target struct {
	Name  string   // as it is typed: "addMember", "lab:up"
	Args  []string // names of the positional arguments: "HOST"
	Flags []Flag   // in the order of the magefile's parameters
	// Alone marks a target that nothing may stand beside: one that acts on a
	// cluster.
	Alone bool
	// Site marks a target that reads the inventory and speaks to its hosts.
	Site bool
	// Lists marks one whose argument is a list: an empty one is a list too, and
	// the procedure refuses it.
	Lists bool
	// Help completes a sentence that begins with the target's name.
	Help string
	// ArgHelp describes each of Args.
	ArgHelp []string
}

func target(name, help string, flags ...Flag) Target {
	return Target{Name: name, Help: help, Flags: flags}
}

func (t Target) arg(name, help string) Target {
	t.Args, t.ArgHelp = append(t.Args, name), append(t.ArgHelp, help)
	return t
}

func (t Target) with(more ...Flag) Target {
	t.Flags = append(t.Flags, more...)
	return t
}

func (t Target) alone() Target {
	t.Alone = true
	return t
}

func (t Target) listing() Target {
	t.Lists = true
	return t
}

// onCluster gives a target that connects to the hosts of the inventory.
func onCluster(name, help string, flags ...Flag) Target {
	t := target(name, help, flags...).alone()
	t.Site = true
	return t
}

// connecting are the flags that say how a cluster is reached.
func connecting() []Flag {
	return []Flag{
		boolean("tunnel").about("connect to etcd through SSH, if its port cannot be reached from here"),
	}
}

func askBecomePass() Flag {
	return boolean("askBecomePass").about("prompt for the password of sudo; without a terminal, read it from standard input")
}

// query gives a target that only reads from a cluster.
func query(name, help string, own ...Flag) Target {
	return onCluster(name, help, connecting()...).with(boolean("json").about("print one line of JSON on stdout")).with(own...)
}

// procedure gives a target with its own flags, followed by those of every procedure.
func procedure(name, help string, own ...Flag) Target {
	return onCluster(name, help, own...).with(
		boolean("plan").about("dry run: show the steps and change nothing"),
		boolean("rehearse").about("run it under load on a twin of the cluster in a lab"),
		beside(text("fault"), "rehearse").about("with -rehearse: faults to inject, such as isolate:leader@promote+3s; see fault:list"),
	).with(connecting()...).with(
		beside(each("waive", waivable), "reason").about("names of safeguards to skip, comma separated"),
		text("reason").about("a ticket or a sentence for the journals; required with -waive"),
		boolean("json").about("print one JSON record per line on stdout"),
		Flag{Name: "expect", Type: "string", Check: digest}.about("hash of the reviewed plan; any other plan is refused"),
		Flag{Name: "notAfter", Type: "string", Check: moment}.about("start no change after this time: HH:MM today, or RFC 3339"),
		askBecomePass(),
	)
}

// repair gives a procedure for a list of broken hosts. It has no -rehearse, because the
// members of a twin are not broken.
func repair(name, help string) Target {
	t := procedure(name, help).arg("HOSTS", "inventory names of the hosts, comma separated").listing()
	t.Flags = slices.DeleteFunc(t.Flags, func(f Flag) bool { return f.Name == "rehearse" || f.Beside == "rehearse" })
	return t
}

// Targets are all targets. This is the only place where they and their flags are
// declared: `go generate ./cmd/...` writes magefile.go from it.
func Targets() []Target {
	return append(append(clusterTargets(), labTargets()...), developmentTargets()...)
}

func clusterTargets() []Target {
	const host = "inventory name of the host"
	var (
		confirm   = text("confirm").about("consent without a terminal: the cluster ID, or the code that -plan shows")
		data      = beside(text("snapshot"), "rehearse").about("with -rehearse: a snapshot of the real cluster to load into the twin")
		soak      = duration("soak").about("how long to wait after each member before the next (10s; 0s in a lab)")
		edit      = choice("inventory", "edit", "patch", "none").about("how to update the inventory: edit, patch (print a diff) or none")
		clean     = boolean("clean").about("whether an existing cluster may be cleared; overrides etcd_clean")
		safeguard = boolean("safeguard").about("whether an existing cluster is protected; overrides etcd_safeguard")
	)
	return []Target{
		procedure("createCluster", "creates the cluster that the inventory describes", clean, safeguard,
			boolean("auth").about("enable authentication in the new cluster"),
		).with(confirm),
		procedure("destroyCluster", "stops the whole cluster and sets its data aside", clean, safeguard).with(confirm),
		procedure("purgeCluster", "stops the whole cluster and deletes all its data").with(confirm),
		procedure("purgeHost", "deletes what etcd left on a host that is in no cluster").arg("HOST", host).with(confirm),
		procedure("clientEnv", `prints the environment for etcdctl, for eval "$(...)"`,
			boolean("install").about("write /etc/profile.d/etcdctl.sh on the hosts; -plan and -rehearse apply to this"),
			boolean("check").about("put, get and delete a test key through every voter"),
		),
		procedure("reloadConfig", "updates every file that lists the endpoints",
			each("only", anyElement).about("only these hosts or kinds of file, comma separated: 10.10.10.10, etcd.conf, etcdctl.sh, patroni.yml, vip-manager.yml, patronictl.yml, targets"),
			boolean("settings").about("also apply the inventory's timing, quota and etcd_extra_config to the members"),
			boolean("restart").about("restart the members afterwards, one at a time"),
			boolean("vips").about("restart each vip-manager that still runs with an old list"),
		).with(soak, data),
		procedure("addMember", "adds one host to the cluster, as a learner first").arg("HOST", host).with(edit, data),
		procedure("removeMember", "removes one member, or rolls back an interrupted addMember").arg("HOST", host+", or the ID, name or peer URL of a member").with(edit, data),
		procedure("replaceMember", "replaces a running, dead or corrupt member with a new host").
			arg("OLD", "inventory name of the host to remove").arg("NEW", "inventory name of the host to add").with(edit, data),
		procedure("migrate", "moves the cluster to other hosts and updates its clients",
			choice("stale", "wait", "refuse", "ignore").about("what to do about clients that know only old members: wait (default), refuse or ignore"),
		).arg("HOSTS", "inventory names of all members afterwards, comma separated; some may be members already").listing().with(edit, data),
		procedure("restart", "restarts the members one at a time, the leader last").with(soak, data),
		procedure("upgrade", "changes the etcd version of the members, one at a time, the leader last",
			boolean("downgrade").about("go to an older version, or roll back an upgrade"),
		).arg("VERSION", "a release such as 3.6.16; one minor version at a time").with(soak, data),
		procedure("moveLeader", "transfers the leadership",
			text("to").about("inventory name of the new leader; by default the most up-to-date follower"),
		).with(data),
		procedure("defrag", "defragments the databases, one member at a time",
			size("least").about("skip a member that would free less than this (100MiB)"),
		).with(soak, data),
		procedure("compact", "compacts the key history up to a revision",
			positive("revision").about("the oldest revision to keep"),
			natural("keep").about("instead of -revision: how many of the latest revisions to keep"),
		).with(data),
		query("alarm:list", "lists alarms, their causes, and what to do"),
		procedure("alarm:disarm", "disarms the alarms whose cause is gone").with(data),
		procedure("rotateCerts", "renews the members' certificates without a restart; with -ca it replaces the CA",
			choice("ca", sop.Strides()...).about("phase of replacing the CA: trust, then sign, then retire; abandon rolls back before sign"),
			beside(boolean("clients"), "ca").about("with -ca=sign: also reissue client certificates that servers use too"),
		).with(soak, data),
		procedure("enableAuth", "enables authentication").with(data),
		procedure("snapshot", "saves a backup of the key space to a file and verifies it",
			boolean("survivors").about("without a quorum: copy the data of the most advanced member"),
		).arg("FILE", "file to write; it must not exist"),
		procedure("restore", "builds a new cluster on the inventory's hosts from a snapshot",
			boolean("again").about("restore a snapshot that was restored here before"),
		).arg("FILE", "a snapshot saved by etcdrill or etcdctl, or a copy of member/snap/db; either may be compressed with gzip").with(confirm),
		repair("startMember", "starts stopped members with the data that they have; it needs no quorum"),
		repair("stopMember", "stops members, unless the cluster would lose its quorum"),
		repair("repairMember", "corrects the URLs, configuration file and TLS files of members, and restarts them"),
		repair("forgetHost", "takes lost hosts out of the inventory of a cluster without a quorum, before a restore"),
		query("status", "shows the members, diagnoses failures, and prints the commands that repair them",
			boolean("check").about("exit with status 1 if anything needs action"),
			boolean("sudo").about("also read what only root can: data directories, certificates and logs"),
			askBecomePass(),
		),
		target("inventory:check", "prints the members, clients and variables of the inventory with their origin, and contacts no host",
			boolean("json").about("print one line of JSON on stdout"),
		).alone(),
		target("sudoers", "prints the sudo rules that hosts need, for /etc/sudoers.d",
			text("user").about("login for hosts that have none in the inventory; by default your own"),
		).alone(),
	}
}

func seed() Flag {
	return whole("seed").about("seed of everything random; by default a new one, which is printed")
}

func labKind(name string) Flag {
	return choice(name, "embedded", "container").about("kind of lab: embedded (default; namespaces on this machine) or container (Docker, with systemd and SSH)")
}

func labTargets() []Target {
	part := text("shard").about("run only part I of N equal parts, written I/N; give every part the same -seed")
	return []Target{
		target("rehearse", "runs the drill: a cluster's whole life in a lab, under load and with a kill", seed()).alone(),
		target("fault:list", "lists the faults that -fault= takes, with their targets and parameters"),
		target("lab:up", "creates a lab and prints the path of its inventory on stdout",
			labKind("kind"),
			text("inventory").about("build the lab for the hosts of this inventory, which is only read"),
			each("hosts", address).about("spare hosts, comma separated"),
			text("name").about("name of the lab; by default lab1, lab2, ... or container1, container2, ..."),
			each("etcd", anyElement).about("etcd versions: hosts have the first and can install the others; built on first use"),
		).alone(),
		target("lab:down", "stops a lab and removes its files",
			text("name").about("name of the lab; not needed if there is only one"),
		).alone(),
		target("lab:list", "lists the labs, including dead ones"),
		target("lab:doctor", "checks that this machine can run labs, and says how to fix it"),
		target("lab:heal", "cleans up dead labs and removes the faults of running ones"),
		target("scenario:run", "runs scenarios: a tier (smoke, pr, nightly, soak), a suite, or names",
			labKind("lab"),
			seed(),
			positive("count").about("how often to run each (1): always with the seed of -seed, else with the next seed each time"),
			duration("walk").about("how long the soak tier runs (until Ctrl-C)"),
			text("mutant").about("run with this deliberately wrong implementation of the procedures"),
			text("junit").about("write the results to this file as JUnit XML"),
			boolean("shrink").about("reduce a failed scenario to a minimal one, and print it as Go"),
			part,
			boolean("coverage").about("print the coverage table even for three runs or fewer"),
		).arg("PATTERN", "a tier, a suite, or a name with * in it; several with commas").alone(),
		target("scenario:mutants", "checks that the scenarios catch deliberately wrong procedures",
			each("only", anyElement).about("only these mutants, comma separated"),
			seed(),
			part,
		).alone(),
		target("scenario:list", "lists scenarios: name, tier, suites and purpose",
			bare(text("match")).about("only a tier, a suite or names, as for scenario:run; mutants lists those. The value alone will do"),
		),
		target("scenario:report", "writes the report.html of a saved run again").
			arg("DIR", "directory of the run, such as .etcdrill/runs/latest"),
		target("scenario:check", "checks a saved run again, from its directory alone").
			arg("DIR", "directory of the run, such as .etcdrill/runs/latest"),
	}
}

func developmentTargets() []Target {
	return []Target{
		target("test", "runs the quick tests"),
		target("lint", "runs gofmt, go vet, staticcheck, actionlint and shellcheck"),
		target("bench", "runs benchmarks, and prints lines that benchstat reads",
			labKind("lab"),
			each("only", benchmark).about("only these benchmarks, comma separated: LabUp,AddMember"),
			positive("count").about("how often to measure each (5)"),
			seed(),
			positive("rate").about("requests per second of all clients together (200 in a container lab, else unlimited)"),
		),
		target("check", "runs lint, all tests with and without the race detector, the drill and the smoke scenarios"),
	}
}
