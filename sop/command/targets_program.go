package command

// programTargets are about etcdrill itself.
func programTargets() []Target {
	return []Target{
		target("help", "lists the targets by purpose, or describes one target, safeguard or diagnosis",
			bare(text("topic")).about("a target, a safeguard, the ID of a diagnosis, or one of targets, options, environment and exit-status"),
		).alone(),
		target("version", "prints the version of etcdrill").alone(),
		target("completion", "prints a completion script for a shell").arg("SHELL", "bash, zsh or fish").alone(),
	}
}
