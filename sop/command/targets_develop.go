package command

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
			duration("latency").about("round-trip time to add between etcdrill and the hosts of a container lab, such as 50ms"),
		),
		target("check", "runs lint, all tests with and without the race detector, the drill and the smoke scenarios"),
	}
}
