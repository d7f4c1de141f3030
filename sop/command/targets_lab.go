package command

func labTargets() []Target {
	return []Target{
		target("rehearse", "runs the drill: a cluster's whole life in a lab, under load and with a kill", seed(), labKind("lab")).alone(),
		onCluster("capture", "writes a description of the cluster, without secrets or data, from which lab:up builds a twin", connecting()...).with(
			each("hosts", address).about("further hosts to describe, such as those that you plan to add"),
			boolean("sudo").about("read the hosts as root; true by default"),
			askBecomePass(),
		).arg("FILE", "the YAML file to write; an earlier capture is replaced"),
		target("fault:list", "lists the faults that -fault= takes, with their targets and parameters"),
		target("lab:up", "creates a lab and prints the path of its inventory on stdout",
			labKind("kind"),
			text("inventory").about("build the lab for the hosts of this inventory, which is only read"),
			each("hosts", address).about("spare hosts, comma separated"),
			text("name").about("name of the lab; by default lab1, lab2, ... or container1, container2, ..."),
			each("etcd", anyElement).about("etcd versions: hosts have the first and can install the others; built on first use"),
			boolean("disks").about("give hosts data disks that lab:fault can fill or slow down"),
			choice("layout", "autobase", "kubespray", "debian", "percona", "hard-way").about("start a cluster as this tool or guide installs it, with its kind of inventory").addedIn(3),
			text("from").about("start the cluster of this capture, in the captured state").addedIn(3),
			beside(text("snapshot"), "from").about("with -from: use the data of this snapshot instead of generated data").addedIn(3),
			boolean("postgres").about("create the etcd cluster, and run PostgreSQL, Patroni and vip-manager on it; implies -kind=container").addedIn(3),
			each("patroni", anyElement).about("like -postgres, with your own settings for Patroni, such as ttl=20,loop_wait=2,retry_timeout=3,failsafe_mode=false").addedIn(3),
		).alone(),
		target("lab:shell", "opens a shell in a lab, with etcdctl and its environment", labName(), labHost()).alone(),
		target("lab:exec", "runs a shell command in a lab, and exits with its status", labName(), labHost()).
			arg("COMMAND", "one quoted command line for bash, such as 'etcdctl put a 10'").alone(),
		target("lab:fault", "injects faults into a lab, until lab:heal or for their +DURATION", labName()).
			arg("FAULTS", "comma separated, such as isolate:leader or pause:follower+10s; see fault:list").alone(),
		target("lab:logs", "prints the logs of etcd on a lab's hosts", labName(),
			text("host").about("only this host"),
			positive("lines").about("only the last lines of each host"),
		).alone(),
		target("lab:down", "stops a lab and removes its files", labName()).alone(),
		target("lab:list", "lists the labs, including dead ones, and their active faults"),
		target("lab:doctor", "checks that this machine can run labs, and says how to fix it"),
		target("lab:heal", "cleans up dead labs and removes the faults of running ones",
			text("name").about("only remove the faults of this lab"),
		),
	}
}

func labName() Flag {
	return text("name").about("name of the lab; by default that of INVENTORY, or else the only one")
}

func labHost() Flag {
	return text("host").about("address of the host to run on; by default the admin host")
}
