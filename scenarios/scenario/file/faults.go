package file

import (
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/moment"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
)

// faults reads the fault specs of before and of faults. Their hosts can be checked only if the inventory was read.
func (f *reader) faults(checkHosts bool) {
	for _, n := range slices.Concat(f.preparations, f.items("faults")) {
		for _, k := range f.strikes(n) {
			if slices.Contains(f.preparations, n) && k.At != (moment.At{}) {
				f.fail(n, "what is under before happens before the command; remove the @, or move this to faults")
			}
			for _, r := range k.Fault.Roles() {
				if checkHosts && !slices.Contains(fault.Roles(), r) && !r.IsInstance() {
					f.inLab(n, string(r))
				}
			}
			f.addStrike(n, k)
		}
	}
}

// strikes reads fault specs with commas between them, or "SPEC: {OPTIONS}".
func (f *reader) strikes(n *yaml.Node) (all []scenario.Strike) {
	var specs []scenario.FaultSpec
	if onlyKey(n) != "" && unaliased(n.Content[1]).Kind == yaml.MappingNode {
		specs = append(specs, scenario.FaultSpec{Text: onlyKey(n), Options: f.faultOptions(unaliased(n.Content[1]))})
	} else if list := f.text(n); list != "" {
		for _, text := range scenario.SplitSpecs(list) {
			specs = append(specs, scenario.FaultSpec{Text: text})
		}
	}
	if f.sc.Procedure == "" { // the steps depend on the procedure
		return nil
	}
	for _, spec := range specs {
		strikes, err := spec.Parse(f.sc.Procedure)
		if err != nil {
			f.fail(n, "%v", err)
		}
		all = append(all, strikes...)
	}
	return all
}

// faultOptions keeps the spaces of each value, because it may be text to replace.
func (f *reader) faultOptions(n *yaml.Node) (options []scenario.FaultOption) {
	for pair := range slices.Chunk(n.Content, 2) {
		name, value := pair[0].Value, unaliased(pair[1])
		switch {
		case value.Kind != yaml.ScalarNode:
			f.text(value) // reports it
		case slices.ContainsFunc(options, func(o scenario.FaultOption) bool { return o.Name == name }):
			f.fail(pair[0], "%s is set twice", name)
		default:
			options = append(options, scenario.FaultOption{Name: name, Value: value.Value})
		}
	}
	return options
}

// addStrike adds a fault, and what the lab and the ending need for it.
func (f *reader) addStrike(n *yaml.Node, k scenario.Strike) {
	sc := &f.sc
	sc.Strikes = append(sc.Strikes, k)
	sc.Start.Disks = sc.Start.Disks || scenario.NeedsDisks(k.Fault)
	sc.Start.Points = sc.Start.Points || scenario.NeedsFailpoints(k.Fault)
	if k.Fault.Kind() != fault.KillOperator().Kind() {
		return
	}
	sc.Ending.MayDie = f.outcome != killedOutcome
	if !sc.Ending.Reruns && f.at["after"] == nil {
		f.fail(n, "this fault kills the command; add rerun: true under expect, or commands that clean up under after")
	}
}

// randomFaults reads the steps at which the seed chooses faults.
func (f *reader) randomFaults() {
	n := f.at["random-faults"]
	if n == nil || f.sc.Procedure == "" {
		return
	}
	if scenario.RunsScript(f.sc) {
		f.fail(n, "random-faults needs the steps of an etcdrill command; for a script, use scenario:explore")
		return
	}
	f.sc.Swarm = f.namesFrom(scenario.ProcedureOf(f.sc.Procedure).StepNames(), n, "step")
	if f.outcome != survivesOutcome || !slices.Equal(f.sc.Ending.Then, []string{scenario.SameAgain}) {
		f.fail(n, "random faults may stop or kill the command; write after: [AGAIN], and outcome: %s under expect", survivesOutcome)
	}
}
