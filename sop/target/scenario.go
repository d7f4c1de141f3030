package target

func scenarioTargets() []Target {
	return []Target{{
		Name: "fault:list", Summary: "lists the faults that -fault= takes, with their targets and parameters",
		Examples: []string{"etcdrill fault:list"},
		See:      "lab/faults.md",
	}, {
		Name:    "scenario:run",
		Summary: "runs scenario files, or built-in scenarios by tier (smoke, pr, nightly, soak), suite or name",
		About:   "A scenario is a procedure under faults. Each runs in a lab of its own.",
		Args:    []Arg{{"PATTERN", "a file, a directory, a tier, a suite, or a name with * in it; several with commas"}},
		Flags: append([]Flag{
			labKind("lab"),
			seed(),
			positive("count").about("how often to run each (1): with -seed, every run has that seed; without it, each has another"),
			duration("walk").about("how long the soak tier runs (until Ctrl-C)"),
			text("mutant").about("run with this deliberately wrong implementation of the procedures").
				more("This shows what a failure looks like; `scenario:list mutants` lists the names"),
			text("junit").about("write the results to this file as JUnit XML").
				more("Each result has its seed and the command that repeats it"),
			boolean("shrink").about("reduce a failed scenario to a minimal one, and write it as a file"),
			shard(),
			boolean("coverage").about("print the coverage table even for three runs or fewer"),
			text("inventory").about("run on a twin of this inventory, except for files that name their own"),
			text("markdown").about("write a summary to this file as Markdown"),
			boolean("strict").about("fail a scenario that has a warning or is skipped, unless it expects that"),
			text("etcd").about("start with this etcd version, in place of the one that each scenario names"),
		}, workloadFlags()...),
		Examples: []string{
			"etcdrill scenario:run smoke",
			"etcdrill scenario:run etcd-scenarios/ -junit=results.xml",
			"etcdrill scenario:run 'add-*' -seed=7 -inventory=pigsty.yml",
			"etcdrill scenario:run client-faults -workload=./my-service",
		},
		See: "lab/scenarios.md", Alone: true,
	}, {
		Name:    "scenario:explore",
		Summary: "searches for the faults under which a scenario's command or script harms the cluster",
		About: "It runs the file without faults, and then with one fault after another. For each cause of a " +
			"violation, it writes a scenario file.",
		Args: []Arg{{"FILE", "a scenario file that passes without faults"}},
		Flags: []Flag{
			duration("budget").about("how long to try faults (5m)"),
			text("out").about("directory for the findings and the report (etcd-findings)"),
			labKind("lab"),
			seed(),
			shard(),
			text("inventory").about("run on a twin of this inventory, unless the file names its own"),
			text("junit").about("write the results to this file as JUnit XML"),
			text("markdown").about("write a summary to this file as Markdown"),
		},
		Examples: []string{
			"etcdrill scenario:explore restart.yml",
			"etcdrill scenario:explore restart.yml -budget=20m -seed=1 -out=findings",
		},
		See: "lab/explore.md", Alone: true,
	}, {
		Name: "scenario:init", Summary: "writes a starting set of scenario files for your inventory",
		Flags: []Flag{
			bare(text("dir")).about("directory to write them to (etcd-scenarios). You can also give the value " +
				"without the option's name"),
			text("inventory").about("the inventory; by default the one that procedures use"),
		},
		Examples: []string{"etcdrill scenario:init", "etcdrill scenario:init tests/etcd -inventory=pigsty.yml"},
		See:      "lab/scenarios.md", Alone: true,
	}, {
		Name: "scenario:mutants", Summary: "checks that the scenarios catch deliberately wrong procedures",
		Flags: []Flag{
			each("only", anyElement).about("only these mutants, comma separated"),
			seed(),
			shard(),
		},
		Examples: []string{"etcdrill scenario:mutants"},
		Alone:    true,
	}, {
		Name: "scenario:list", Summary: "lists scenarios: name, tier, suites and purpose",
		About: "On a terminal, it shows each scenario's description. In a pipe, it prints one line for each, with tabs.",
		Flags: []Flag{
			bare(text("match")).about("only a tier, a suite, names or files, as for scenario:run; " +
				"the value mutants lists the deliberately wrong procedures. " +
				"You can also give the value without the option's name"),
			text("inventory").about("as for scenario:run; shows which scenarios do not fit this inventory"),
			boolean("yaml").about("print the scenarios as a scenario file, to copy and change"),
		},
		Examples: []string{
			"etcdrill scenario:list",
			"etcdrill scenario:list smoke",
			"etcdrill scenario:list leader-killed-at-promote -yaml",
			"etcdrill scenario:list mutants",
		},
		See: "development/suites.md",
	}, {
		Name: "scenario:report", Summary: "writes the report.html of a saved run again",
		Args:     []Arg{{"DIR", "directory of the run, such as .etcdrill/runs/latest"}},
		Examples: []string{"etcdrill scenario:report .etcdrill/runs/latest"},
		See:      "lab/scenarios.md",
	}, {
		Name: "scenario:check", Summary: "checks a saved run again, from its directory alone",
		About:    "The run may be a drill, a rehearsal or a scenario. No lab is needed.",
		Args:     []Arg{{"DIR", "directory of the run, such as .etcdrill/runs/latest"}},
		Examples: []string{"etcdrill scenario:check .etcdrill/runs/latest"},
	}, {
		Name: "bench", Summary: "runs benchmarks, and prints lines that benchstat reads",
		Flags: []Flag{
			labKind("lab"),
			each("only", benchmark).about("only these benchmarks, comma separated: LabUp,AddMember"),
			positive("count").about("how often to measure each (5)"),
			seed(),
			positive("rate").about("requests per second of all clients together (200 in a container lab, else unlimited)"),
			duration("latency").about("round-trip time to add between etcdrill and the hosts of a container lab, such as 50ms"),
		},
		Examples: []string{"etcdrill bench -only=AddMember -count=3", "etcdrill bench -lab=container # over SSH"},
	}}
}

// workloadFlags run a user's own client in the scenarios, and say what its output means.
func workloadFlags() []Flag {
	flags := []Flag{
		text("workload").about("run this command line, your own client, in each scenario; the suite client-faults needs it").
			more("See [lab/services.md](../lab/services.md)"),
	}
	for _, f := range []Flag{
		positive("instances").about("how many copies of it run (1, or 2 with -leader)"),
		text("ready").about("pattern for the line with which an instance says that it is ready"),
		boolean("restart").about("start an instance again when it exits; otherwise an exit fails"),
		text("leader").about("pattern for the line that the leader repeats, or with -follower, prints once"),
		text("follower").about("pattern for the line with which the leader steps down"),
		duration("lease").about("time to live of the client's lease (10s)"),
		text("key").about("a key that the client watches; the lab writes rising numbers to it"),
		text("sees").about("pattern whose first group captures that number in the output"),
		text("value").about("what to write to the key, with NUMBER in it (the number alone)"),
		duration("within").about("how soon each instance must print a new value (20s)"),
	} {
		flags = append(flags, beside(f, "workload"))
	}
	return flags
}
