package command

import "slices"

// A Target is a command, with its arguments and flags.
type Target struct {
	Name  string   // as it is typed: "addMember", "lab:up"
	Args  []string // names of the positional arguments: "HOST"
	Flags []Flag   // in the order of the magefile's parameters
	// Alone marks a target that cannot be combined with others on one command line, because it
	// acts on a cluster.
	Alone bool
	// Site marks a target that reads the inventory and connects to its hosts.
	Site bool
	// Lists marks a target whose argument is a list. An empty list is accepted here, and
	// refused by the procedure.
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
		boolean("plan").about("dry run: show what would change, and change nothing"),
		beside(boolean("sudo"), "plan").about("with -plan: also read the files that only root can read, as the real run does").addedIn(4),
		boolean("rehearse").about("run it under load on a twin of the cluster in a lab"),
		beside(text("fault"), "rehearse").about("with -rehearse: faults to inject, such as isolate:leader@promote+3s; see fault:list"),
		rehearsalLab(),
	).with(connecting()...).with(
		beside(each("waive", waivable), "reason").about("names of safeguards to skip, comma separated"),
		text("reason").about("a ticket or a sentence for the journals; required with -waive"),
		boolean("json").about("print one JSON record per line on stdout"),
		Flag{Name: "expect", Type: "string", Check: digest}.about("hash of the reviewed plan; any other plan is refused"),
		Flag{Name: "notAfter", Type: "string", Check: moment}.about("start no change after this time: HH:MM today, or RFC 3339"),
		askBecomePass(),
		boolean("verbose").about("print every step and raw gRPC errors; with -plan, also the safeguards and the manual commands"),
	)
}

// repair gives a procedure for a list of broken hosts.
func repair(name, help string) Target {
	t := procedure(name, help).arg("HOSTS", "inventory names of the hosts, comma separated").listing()
	for i, f := range t.Flags {
		if f.Name == "rehearse" || f.Name == "fault" {
			t.Flags[i] = f.addedIn(3)
		}
	}
	return t
}

// Targets are all targets. They and their flags are declared only in the files
// targets_*.go: `go generate ./cmd/...` writes magefile.go from them.
func Targets() []Target {
	all := slices.Concat(clusterTargets(), labTargets(), scenarioTargets(), programTargets(), developmentTargets())
	for _, t := range all {
		t.sortFlags()
	}
	return all
}

func (t Target) sortFlags() {
	slices.SortStableFunc(t.Flags, func(a, b Flag) int { return a.added - b.added })
}

// OriginalFlags are the first of Flags: those that the target's function in cmd/targets has as
// parameters. They never change.
func (t Target) OriginalFlags() []Flag {
	return slices.DeleteFunc(slices.Clone(t.Flags), func(f Flag) bool { return f.added != 0 })
}

func seed() Flag {
	return whole("seed").about("seed of everything random; by default a new one, which is printed")
}

func labKind(name string) Flag {
	return choice(name, "embedded", "loopback", "container").about("kind of lab: embedded (namespaces), loopback (needs no privileges; no network or disk faults) or container (Docker, with systemd and SSH); by default ETCDRILL_LAB, else the first that this machine supports")
}

func rehearsalLab() Flag {
	return beside(labKind("lab"), "rehearse").about("with -rehearse: kind of lab; container also runs SSH, systemd, Patroni and vip-manager; by default ETCDRILL_LAB, else the first that this machine supports").addedIn(4)
}
