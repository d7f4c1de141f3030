package target

func programTargets() []Target {
	return []Target{{
		Name: "help", Summary: "lists the targets by purpose, or describes one target, safeguard or diagnosis",
		Flags: []Flag{
			bare(text("topic")).about("a target, a safeguard, the ID of a diagnosis, or one of targets, options, " +
				"environment and exit-status"),
		},
		Examples: []string{
			"etcdrill help",
			"etcdrill help addMember",
			"etcdrill help spare # a safeguard that refused a run",
			"etcdrill help quorum-lost # a diagnosis of status",
		},
		Alone: true,
	}, {
		Name: "version", Summary: "prints the version of etcdrill",
		Examples: []string{"etcdrill version"},
		Alone:    true,
	}, {
		Name: "completion", Summary: "prints a completion script for a shell",
		About: "The script completes targets, options and their values for the installed program. In bash it needs " +
			"the package bash-completion.",
		Args: []Arg{{"SHELL", "bash, zsh or fish"}},
		Examples: []string{
			"source <(etcdrill completion bash) # in ~/.bashrc",
			"source <(etcdrill completion zsh) # in ~/.zshrc, after compinit",
			"etcdrill completion fish | source # in config.fish",
		},
		See: "operating/install.md", Alone: true,
	}}
}
