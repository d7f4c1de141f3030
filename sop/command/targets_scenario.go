package command

func scenarioTargets() []Target {
	part := text("shard").about("run only part I of N equal parts, written I/N; give every part the same -seed")
	return []Target{
		target("scenario:run", "runs scenario files, or built-in scenarios by tier (smoke, pr, nightly, soak), suite or name",
			labKind("lab"),
			seed(),
			positive("count").about("how often to run each (1): with -seed, every run has that seed; without it, each has another"),
			duration("walk").about("how long the soak tier runs (until Ctrl-C)"),
			text("mutant").about("run with this deliberately wrong implementation of the procedures"),
			text("junit").about("write the results to this file as JUnit XML"),
			boolean("shrink").about("reduce a failed scenario to a minimal one, and write it as a file, or print a built-in one as Go"),
			part,
			boolean("coverage").about("print the coverage table even for three runs or fewer"),
			text("inventory").about("run on a twin of this inventory, except for files that name their own"),
			text("markdown").about("write a summary to this file as Markdown"),
			boolean("strict").addedIn(3).about("fail a scenario that has a warning or is skipped"),
			text("etcd").addedIn(3).about("start with this etcd version, in place of the one that each scenario names"),
		).arg("PATTERN", "a file, a directory, a tier, a suite, or a name with * in it; several with commas").alone(),
		target("scenario:explore", "searches for the faults under which a scenario's command or script harms the cluster",
			duration("budget").about("how long to try faults (5m)"),
			text("out").about("directory for the findings and the report (etcd-findings)"),
			labKind("lab"),
			seed(),
			part,
			text("inventory").about("run on a twin of this inventory, unless the file names its own"),
			text("junit").about("write the results to this file as JUnit XML"),
			text("markdown").about("write a summary to this file as Markdown"),
		).arg("FILE", "a scenario file that passes without faults").alone(),
		target("scenario:init", "writes a starting set of scenario files for your inventory",
			bare(text("dir")).about("directory to write them to (etcd-scenarios). You can also give the value without the option's name"),
			text("inventory").about("the inventory; by default the one that procedures use"),
		).alone(),
		target("scenario:mutants", "checks that the scenarios catch deliberately wrong procedures",
			each("only", anyElement).about("only these mutants, comma separated"),
			seed(),
			part,
		).alone(),
		target("scenario:list", "lists scenarios: name, tier, suites and purpose",
			bare(text("match")).about("only a tier, a suite, names or files, as for scenario:run; "+
				"the value mutants lists the deliberately wrong procedures. "+
				"You can also give the value without the option's name"),
			text("inventory").about("as for scenario:run; shows which scenarios do not fit this inventory"),
		),
		target("scenario:report", "writes the report.html of a saved run again").
			arg("DIR", "directory of the run, such as .etcdrill/runs/latest"),
		target("scenario:check", "checks a saved run again, from its directory alone").
			arg("DIR", "directory of the run, such as .etcdrill/runs/latest"),
	}
}
