package command

// programTargets are about etcdrill itself.
func programTargets() []Target {
	return []Target{
		target("help", "lists the targets by purpose, or describes one target, safeguard or diagnosis",
			bare(text("topic")).about("name of a target or of a safeguard, or the ID of a diagnosis"),
		).alone(),
		target("version", "prints the version of etcdrill").alone(),
		target("completion", "prints a completion script for a shell").arg("SHELL", "bash, zsh or fish").alone(),
	}
}
