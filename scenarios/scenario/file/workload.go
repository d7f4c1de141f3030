package file

import (
	"cmp"

	"go.yaml.in/yaml/v3"

	"github.com/etcdrill/etcdrill/scenarios/scenario"
)

// workload reads a command line, or a mapping with the command and its options.
func (f *reader) workload(n *yaml.Node) {
	if n.Kind != yaml.MappingNode {
		f.sc.Workload = f.text(n)
		return
	}
	errs := len(f.errs)
	f.mapping(n, f.workloadKeys())
	if f.sc.Workload == "" && len(f.errs) == errs {
		f.fail(n, `the workload has no command; add one, such as "command: ./my-service"`)
	}
}

func (f *reader) workloadKeys() yamlKeys {
	o := &f.sc.WorkloadOptions
	text := func(field *string) func(*yaml.Node) {
		return func(n *yaml.Node) { *field = f.text(n) }
	}
	return yamlKeys{
		"command":   text(&f.sc.Workload),
		"instances": func(n *yaml.Node) { o.Instances = f.numberFrom(n, 1, scenario.MaxInstances) },
		"ready":     text(&o.Ready),
		"on-exit":   func(n *yaml.Node) { o.OnExit = scenario.ExitPolicy(f.text(n)) },
		"leader":    text(&o.Leader),
		"follower":  text(&o.Follower),
		"lease":     func(n *yaml.Node) { o.Lease = f.duration(n, "lease", "10s") },
		"key":       text(&o.Key),
		"sees":      text(&o.Sees),
		"value":     text(&o.Value),
		"within":    func(n *yaml.Node) { o.Within = f.duration(n, "within", "20s") },
	}
}

// checkWorkload checks what depends on other keys.
func (f *reader) checkWorkload(root *yaml.Node) {
	if f.at["workload"] != nil && f.sc.Workload == "" {
		return // it has an error already
	}
	if err := f.sc.CheckWorkload(); err != nil {
		f.fail(cmp.Or(f.at["workload"], f.at["faults"], root), "%v", err)
	}
	if f.sc.Procedure != scenario.WorkloadVerb {
		return
	}
	for _, key := range []string{"outcome", "exit-status", "refusal", "output", "rerun", "may-stop", "untouched", "diagnosis", "random-faults"} {
		if n := f.at[key]; n != nil {
			f.fail(n, "%s is about the command under run or script, and this scenario has only a workload", key)
		}
	}
}

// workload returns the command alone, unless it has options.
func (w *writer) workload() *yaml.Node {
	o := w.sc.WorkloadOptions
	var d Document
	d.add("command", word(w.sc.Workload))
	d.add("instances", count(o.Instances))
	d.add("ready", word(o.Ready))
	d.add("on-exit", word(string(o.OnExit)))
	d.add("leader", word(o.Leader))
	d.add("follower", word(o.Follower))
	d.add("lease", period(o.Lease))
	d.add("key", word(o.Key))
	d.add("sees", word(o.Sees))
	d.add("value", word(o.Value))
	d.add("within", period(o.Within))
	if len(d) <= 2 {
		return word(w.sc.Workload)
	}
	return d.block()
}
