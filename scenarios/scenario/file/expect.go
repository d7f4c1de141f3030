package file

import (
	"cmp"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/scenarios/judge/changes"
	"github.com/etcdrill/etcdrill/scenarios/moment"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/result/wording"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/status/diagnose"
	"github.com/etcdrill/etcdrill/sop/target"
)

func (f *reader) expectKeys() yamlKeys {
	ending := &f.sc.Ending
	keys := f.noting(yamlKeys{
		"outcome":       func(n *yaml.Node) { f.outcome = f.oneOf(outcomeNames(), n, "outcome") },
		"untouched":     nil,
		"diagnosis":     nil,
		"exit-status":   f.exitStatus,
		"refusal":       f.refusal,
		"output":        func(n *yaml.Node) { ending.Says = f.text(n) },
		"rerun":         func(n *yaml.Node) { ending.Reruns = f.boolean(n) },
		"may-stop":      func(n *yaml.Node) { ending.MayStop = f.boolean(n) },
		"members":       func(n *yaml.Node) { f.members(n, judge.AllMembers) },
		"voters":        func(n *yaml.Node) { f.members(n, judge.OnlyVoters) },
		"max-write-gap": f.maxWriteGap,
		"failovers":     func(n *yaml.Node) { f.sc.PostgresLimits.Failovers = f.number(n, 255) },
		"demotions":     func(n *yaml.Node) { f.sc.PostgresLimits.Demotions = f.number(n, 255) },
		"max-sql-gap":   f.maxSQLGap,
		"violations":    nil,
		"warnings":      f.warnings,
		"skipped-on":    f.skippedOn,
		"changes":       f.intendedChanges,
	})
	keys["checks"] = func(n *yaml.Node) { f.at[namedChecksKey] = n }
	return keys
}

func (f *reader) exitStatus(n *yaml.Node) {
	items := []*yaml.Node{n}
	if n.Kind == yaml.SequenceNode && len(n.Content) > 0 {
		items = f.list(n)
	}
	for _, item := range items {
		f.sc.Ending.Statuses = append(f.sc.Ending.Statuses, f.number(item, 255))
	}
}

func (f *reader) refusal(n *yaml.Node) {
	var names []string
	for _, s := range target.Safeguards() {
		names = append(names, s.Name)
	}
	if name := f.text(n); name != "" && !slices.Contains(names, name) {
		hint := "docs/reference/safeguards.md lists them"
		if near, ok := textfmt.Nearest(name, names); ok {
			hint = "did you mean " + near + "?"
		}
		f.fail(n, "there is no safeguard %q; %s", name, hint)
	}
}

func (f *reader) maxWriteGap(n *yaml.Node) {
	f.sc.MaxWriteGap = f.duration(n, "max-write-gap", "10s or 500ms")
}

// members reads a number of members, or their hosts.
func (f *reader) members(n *yaml.Node, which judge.MemberKind) {
	if n.Kind == yaml.SequenceNode {
		f.sc.Inspections = append(f.sc.Inspections, judge.MembersOn(which, f.hosts(n)))
		return
	}
	f.sc.Inspections = append(f.sc.Inspections, judge.MemberCount(which, f.number(n, 255)))
}

// ending completes the expectations that depend on each other.
func (f *reader) ending() {
	e := &f.sc.Ending
	f.sc.StatesMembers = f.at["members"] != nil
	if f.expectsRefusal() {
		f.refusedEnding()
	}
	f.applyOutcome()
	if n := f.at["untouched"]; n != nil {
		e.Untouched = f.boolean(n)
	}
	if e.Reruns && e.Statuses == nil {
		e.Statuses, e.MayDie = []int{output.ExitOK, output.ExitFailed, output.ExitRefused, output.ExitUndecided, output.ExitInfrastructure}, true
	}
	if n := f.at["load"]; f.sc.Load != nil && (f.sc.Quiet || e.Untouched) {
		f.fail(n, "no client writes in a scenario that only expects a refusal, or that creates, restores or removes the whole cluster; remove load")
	}
	if f.sc.MaxWriteGap > 0 && f.sc.Quiet {
		f.fail(f.at["max-write-gap"], "max-write-gap cannot be measured: no client writes in a scenario that has load: false, or that creates, restores or removes the whole cluster")
	}
}

func (f *reader) refusedEnding() {
	e := &f.sc.Ending
	for _, key := range []string{"exit-status", "output"} {
		if f.at[key] != nil {
			f.fail(f.at[key], "refusal already sets the exit status and the output; remove %s", key)
		}
	}
	refused := scenario.Refuses(unquoted(cmp.Or(f.at["refusal"], &yaml.Node{})).Value)
	e.Says = refused.Says
	e.Statuses = refused.Statuses
	e.Untouched = isQuietRefusal(f.sc)
	if slices.ContainsFunc(f.sc.Strikes, func(k scenario.Strike) bool { return k.At != moment.At{} }) {
		e.Statuses = []int{output.ExitFailed, output.ExitRefused} // a refusal after the first change has status 1
	}
}

// isQuietRefusal is the default of expect.untouched for a refusal. Faults, logins, Patroni and the load make
// members write. The checker refusals-harmless applies anyway.
func isQuietRefusal(sc scenario.Scenario) bool {
	membersWrite := len(sc.Strikes) > 0 || sc.Start.Users || sc.Start.Postgres != nil
	needsLoad := len(sc.Ending.Then) > 0 || sc.Ending.Reruns || sc.MaxWriteGap > 0
	return !membersWrite && !needsLoad
}

// checks reads the user's check commands.
func (f *reader) checks(n *yaml.Node) {
	for _, item := range f.list(n) {
		var name, script string
		if errs := len(f.errs); item.Kind != yaml.MappingNode {
			script = f.shell(item)
		} else if f.mapping(item, yamlKeys{
			"name":  func(n *yaml.Node) { name = f.text(n) },
			"shell": func(n *yaml.Node) { script = f.shell(n) },
		}); script == "" && len(f.errs) == errs {
			f.fail(item, "this check has no shell command")
		}
		if script != "" {
			f.sc.Inspections = append(f.sc.Inspections, judge.ShellCheck(cmp.Or(name, wording.FirstLine(script)), f.absolute(item, "."), script))
			f.sc.ShellChecks = true
		}
	}
}

// violations reads the checks that are expected to fail.
func (f *reader) violations() {
	names := scenario.CheckNames(f.sc)
	for i, name := range names {
		if slices.Contains(names[:i], name) {
			f.fail(cmp.Or(f.at["checks"], f.at[namedChecksKey]), "two checks are named %q; give each its own name:", name)
		}
	}
	for _, n := range f.items("violations") {
		switch name := f.text(n); {
		case name == "":
		case !slices.Contains(names, name):
			f.fail(n, "this scenario has no check %q; %s", name, wording.Suggest(name, names))
		default:
			f.sc.Violations = append(f.sc.Violations, name)
		}
	}
}

func (f *reader) warnings(n *yaml.Node) {
	known := slices.Concat(changes.Warnings(), []string{result.ClientsCheck, result.RerunWarning}, diagnose.DiagnosisIDs())
	f.sc.Warnings = f.namesFrom(known, n, "warning")
}

func (f *reader) skippedOn(n *yaml.Node) {
	known := []string{rig.EmbeddedLab, rig.ContainerLab, rig.LoopbackLab}
	f.sc.SkippedOn = f.namesFrom(known, n, "kind of lab")
}

// namesFrom reads a list whose items must be known.
func (f *reader) namesFrom(known []string, n *yaml.Node, noun string) (names []string) {
	for _, item := range f.list(n) {
		names = append(names, f.oneOf(known, item, noun))
	}
	return names
}

// intendedChanges reads expect.changes.
func (f *reader) intendedChanges(n *yaml.Node) {
	intended := &f.sc.IntendedChanges
	keys := yamlKeys{string(changes.Keys): func(n *yaml.Node) {
		for _, item := range f.list(n) {
			intended.Keys = append(intended.Keys, f.text(item))
		}
	}}
	for _, kind := range []changes.Kind{changes.Authentication, changes.Alarms, changes.Endpoints, changes.Units, changes.PeerURLs, changes.Jobs} {
		keys[string(kind)] = func(n *yaml.Node) {
			if f.boolean(n) {
				intended.Kinds = append(intended.Kinds, kind)
			}
		}
	}
	f.mapping(n, keys)
}

// mayStop completes the expectation may-stop: the command may end in any way, as long as it
// does no harm.
func (f *reader) mayStop() {
	e := &f.sc.Ending
	if !e.MayStop {
		return
	}
	for _, key := range []string{"exit-status", "output", "refusal", "rerun", "outcome"} {
		if f.at[key] != nil {
			f.fail(f.at[key], "may-stop accepts any ending of the command; remove %s or may-stop", key)
		}
	}
	e.Reruns = true
	e.MayDie = true
	e.Statuses = nil
	for status := range 256 {
		e.Statuses = append(e.Statuses, status)
	}
}
