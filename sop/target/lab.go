package target

func labTargets() []Target {
	return []Target{{
		Name: "rehearse", Summary: "runs the drill: a cluster's whole life in a lab, under load and with a kill",
		About: "It needs no inventory and touches no real cluster. To rehearse one procedure on a twin of your " +
			"cluster, add `-rehearse` to that procedure.",
		Flags:    []Flag{seed(), labKind("lab")},
		Examples: []string{"etcdrill rehearse", "etcdrill rehearse -seed=7 # repeat a run"},
		See:      "lab/scenarios.md", Alone: true,
	}, {
		Name:    "capture",
		Summary: "writes a description of the cluster, without secrets or data, from which lab:up builds a twin",
		Args:    []Arg{{"FILE", "the YAML file to write; an earlier capture is replaced"}},
		Flags: []Flag{
			tunnel(),
			each("hosts", address).about("further hosts to describe, such as those that you plan to add"),
			boolean("sudo").about("read the hosts as root; true by default"),
			askBecomePass(),
		},
		Examples: []string{"etcdrill capture site.yml"},
		See:      "lab/rehearsals.md", Site: true,
	}, {
		Name: "lab:up", Summary: "creates a lab and prints the path of its inventory on stdout",
		About: "The lab runs until `lab:down`. With `INVENTORY` set to the printed path, every target works on the lab.",
		Flags: []Flag{
			labKind("kind"),
			text("inventory").about("build the lab for the hosts of this inventory, which is only read"),
			each("hosts", address).about("spare hosts, comma separated"),
			text("name").about("name of the lab; by default lab1, lab2, ... or container1, container2, ..."),
			each("etcd", anyElement).about("etcd versions: hosts have the first and can install the others; built on first use").
				more("For embedded labs: any release from 3.5.0 on. " +
					"Building one needs Go and takes a few minutes; `ETCDRILL_ETCD` names binaries of your own"),
			boolean("disks").about("give hosts data disks that lab:fault can fill or slow down"),
			choice("layout", "autobase", "kubespray", "debian", "percona", "hard-way").about("start a cluster as this tool or guide installs it, with its kind of inventory"),
			text("from").about("start the cluster of this capture, in the captured state"),
			beside(text("snapshot"), "from").about("with -from: use the data of this snapshot instead of generated data"),
			boolean("postgres").about("create the etcd cluster, and run PostgreSQL, Patroni and vip-manager on " +
				"it; implies -kind=container"),
			each("patroni", anyElement).about("like -postgres, with your own settings for Patroni, such as " +
				"ttl=20,loop_wait=2,retry_timeout=3,failsafe_mode=false"),
		},
		Examples: []string{
			"export INVENTORY=$(etcdrill lab:up)",
			"etcdrill lab:up -inventory=pigsty.yml -hosts=10.10.10.13 # a twin, with a spare host",
			"etcdrill lab:up -kind=container",
			"etcdrill lab:up -layout=kubespray",
		},
		See: "lab/labs.md", Alone: true,
	}, {
		Name: "lab:shell", Summary: "opens a shell in a lab, with etcdctl and its environment",
		Flags:    []Flag{labName(), labHost()},
		Examples: []string{"etcdrill lab:shell", "etcdrill lab:shell -host=10.10.10.11"},
		See:      "lab/labs.md", Alone: true,
	}, {
		Name: "lab:exec", Summary: "runs a shell command in a lab, and exits with its status",
		About:    "After `--` the command needs no quotes.",
		Args:     []Arg{{"COMMAND", "one quoted command line for bash, such as 'etcdctl put a 10'"}},
		Flags:    []Flag{labName(), labHost()},
		Examples: []string{"etcdrill lab:exec 'etcdctl put a 10'", "etcdrill lab:exec -- etcdctl get a --prefix"},
		See:      "lab/labs.md", Alone: true,
	}, {
		Name: "lab:fault", Summary: "injects faults into a lab, until lab:heal or for their +DURATION",
		Args:  []Arg{{"FAULTS", "comma separated, such as isolate:leader or pause:follower+10s; see fault:list"}},
		Flags: []Flag{labName()},
		Examples: []string{
			"etcdrill lab:fault isolate:leader # until lab:heal",
			"etcdrill lab:fault pause:follower+10s",
		},
		See: "lab/faults.md", Alone: true,
	}, {
		Name: "lab:logs", Summary: "prints the logs of etcd on a lab's hosts",
		Flags: []Flag{
			labName(),
			text("host").about("only this host"),
			positive("lines").about("only the last lines of each host"),
		},
		Examples: []string{"etcdrill lab:logs -host=10.10.10.11 -lines=20"},
		See:      "lab/labs.md", Alone: true,
	}, {
		Name: "lab:down", Summary: "stops a lab and removes its files",
		Flags:    []Flag{labName()},
		Examples: []string{"etcdrill lab:down", "etcdrill lab:down -name=lab2"},
		Alone:    true,
	}, {
		Name: "lab:list", Summary: "lists the labs, including dead ones, and their active faults",
		About:    "Each line has the name, the state, the inventory and the hosts.",
		Examples: []string{"etcdrill lab:list"},
	}, {
		Name: "lab:doctor", Summary: "checks that this machine can run labs, and says how to fix it",
		Examples: []string{"etcdrill lab:doctor"},
	}, {
		Name: "lab:heal", Summary: "cleans up dead labs and removes the faults of running ones",
		Flags:    []Flag{text("name").about("only remove the faults of this lab")},
		Examples: []string{"etcdrill lab:heal", "etcdrill lab:heal -name=lab1"},
	}}
}
