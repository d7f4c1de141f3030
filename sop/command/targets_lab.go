package command

func labTargets() []Target {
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
	}
}
