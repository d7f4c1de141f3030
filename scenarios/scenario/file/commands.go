package file

import (
	"cmp"
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/scenarios/result/wording"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/host/ssh"
	"github.com/etcdrill/etcdrill/sop/target"
)

// commands reads before, run and after, in the order in which they run.
func (f *reader) commands(root *yaml.Node) {
	sc := &f.sc
	sc.Dir = f.absolute(root, ".")
	for _, n := range f.items("before") {
		f.before(n)
	}
	switch run, script := f.at["run"], f.at["script"]; {
	case run != nil && script != nil:
		f.fail(script, "a scenario tests one command; remove run or script")
	case run != nil:
		f.run(run)
	case script != nil:
		f.script(script)
	case f.at["workload"] != nil:
		sc.Procedure = scenario.WorkloadVerb
	default:
		f.fail(root, `run is missing: name the command to test, such as "run: restart", or your own with "script: ./restart.sh"`)
	}
	if n := f.at["timeout"]; n != nil {
		f.timeout(n)
	}
	for _, n := range f.items("after") {
		sc.Ending.Then = append(sc.Ending.Then, f.after(n))
	}
	sc.Quiet = sc.Quiet || replacesCluster(*sc)
}

// replacesCluster reports whether the test acts on the whole cluster, which acknowledged writes do not outlive.
func replacesCluster(sc scenario.Scenario) bool {
	return slices.ContainsFunc(scenario.Commands(sc)[len(sc.Start.Before):], func(line string) bool {
		p := scenario.ProcedureOf(line)
		return p.WholeCluster && p.Subject == nil
	})
}

// before reads an item of before. The lab runs the commands first, then changes the inventory, and then
// does the fault specs, so the file has to list them in that order.
func (f *reader) before(n *yaml.Node) {
	setVars := &f.sc.Postgres.Var
	switch key := onlyKey(n); {
	case key == "do":
		f.preparations = append(f.preparations, unaliased(n.Content[1]))
	case len(f.preparations) > 0:
		f.fail(n, `move this above the first "do:"; those come last, when the clients have started`)
	case *setVars != "":
		f.fail(n, `move this above "vars:"; the inventory changes once, after the commands`)
	case key == "vars":
		*setVars = f.variables(unaliased(n.Content[1]))
		if f.at["cluster"] == nil || f.at["layout"] != nil {
			f.fail(n, "vars needs the key cluster, and no layout; otherwise, edit $INVENTORY in a shell command")
		}
	default:
		f.sc.Start.Before = append(f.sc.Start.Before, f.commandOrShell(n))
	}
}

// onlyKey returns the key of a mapping that has exactly one.
func onlyKey(n *yaml.Node) string {
	if n.Kind != yaml.MappingNode || len(n.Content) != 2 {
		return ""
	}
	return n.Content[0].Value
}

// after reads an item of after, which may use the words AGAIN and ELSEWHERE.
func (f *reader) after(n *yaml.Node) string {
	if n.Kind != yaml.ScalarNode {
		return f.commandOrShell(n)
	}
	rest := *n
	prefix := ""
	if line, isElsewhere := strings.CutPrefix(n.Value, rig.ElsewherePrefix); isElsewhere {
		rest.Value = line
		prefix = rig.ElsewherePrefix
		if f.at["run"] == nil {
			f.fail(n, "ELSEWHERE works only after an etcdrill command under run, not after a script")
		}
	}
	if strings.TrimSpace(rest.Value) == scenario.SameAgain {
		if f.sc.Procedure == scenario.WorkloadVerb {
			f.fail(n, "AGAIN repeats the command under run or script, and this scenario has only a workload")
		}
		return prefix + scenario.SameAgain
	}
	return prefix + f.commandOrShell(&rest)
}

// expectsRefusal reports whether a safeguard must refuse the command.
func (f *reader) expectsRefusal() bool { return f.at["refusal"] != nil || f.outcome == refusedOutcome }

func (f *reader) run(n *yaml.Node) {
	refused := f.expectsRefusal()
	words := f.command(n, !refused)
	if words == nil {
		return
	}
	start, procedure, subject := &f.sc.Start, scenario.ProcedureOf(words[0]), scenario.SubjectOf(words)
	f.sc.Procedure = command.Quoted(words...)
	if refused || len(start.Before) > 0 && strings.Contains(strings.Join(start.Before, " "), subject) {
		return
	}
	start.Blank = procedure.CreatesCluster && start.Snapshot == "" && !command.Set(words, "clean")
	if procedure.SubjectIsNew && start.Inventory != nil && !slices.Contains(start.SpareHosts, subject) {
		start.SpareHosts = append(start.SpareHosts, subject) // the inventory may list it already
	}
}

// script reads the command line of a user's script.
func (f *reader) script(n *yaml.Node) {
	line := strings.TrimSpace(f.text(n))
	if line == "" {
		return
	}
	f.sc.Procedure = scenario.ScriptVerb + " " + line
	f.prepare(n, append([]string{scenario.ScriptVerb}, scenario.ScriptAddresses(line)...))
	if err := scenario.CheckProgram(f.dir, line); errors.Is(err, scenario.ErrNoProgram) {
		f.fail(n, "%v; paths are relative to the scenario file", err)
	} else if err != nil {
		f.fail(n, "%v", err)
	}
	if f.expectsRefusal() {
		f.fail(cmp.Or(f.at["refusal"], f.at["outcome"]), "a script has no safeguards; use exit-status and output")
	}
}

func (f *reader) timeout(n *yaml.Node) {
	f.sc.ScriptTimeout = f.duration(n, "timeout", "30m")
	if f.at["script"] == nil {
		f.fail(n, "timeout applies only to a script")
	}
}

// commandOrShell reads an etcdrill command, or {shell: COMMAND}.
func (f *reader) commandOrShell(n *yaml.Node) (line string) {
	if n.Kind != yaml.MappingNode {
		return command.Quoted(f.command(n, true)...)
	}
	errs := len(f.errs)
	f.mapping(n, yamlKeys{"shell": func(n *yaml.Node) { line = scenario.ShellPrefix + f.shell(n) }})
	if line == "" && len(f.errs) == errs {
		f.fail(n, "the shell command is missing")
	}
	return line
}

// shell reads commands that must succeed.
func (f *reader) shell(n *yaml.Node) string {
	script := f.text(n)
	if _, err := scenario.WithFailingNegations(script); err != nil {
		f.fail(n, "%v", err)
	}
	return script
}

// command reads an etcdrill command, and prepares the scenario for it. It returns nil
// after an error.
func (f *reader) command(n *yaml.Node, consent bool) []string {
	line := f.text(n)
	if line == "" {
		return nil
	}
	words, err := ssh.Words(line)
	if err != nil {
		f.fail(n, "%v", err)
		return nil
	}
	if len(words) == 0 {
		f.fail(n, "the command is empty")
		return nil
	}
	if len(words) > 1 && words[0] == "etcdrill" {
		words = words[1:]
	}
	var names []string
	targets := slices.DeleteFunc(slices.Clone(f.targets), func(t target.Target) bool { return !t.Site })
	for _, t := range targets {
		names = append(names, t.Name)
	}
	words = command.ForMage(words, f.targets)
	if t, err := command.Find(words[0], targets); err == nil {
		words[0] = t.Name // also if the rest of the line is wrong
	}
	i := slices.Index(names, words[0])
	if i < 0 {
		hint := wording.Suggest(words[0], names)
		if _, near := textfmt.Nearest(words[0], names); !near && n != f.at["run"] {
			hint = `for another program, write "shell: ` + wording.FirstLine(line) + `"`
		}
		f.fail(n, "%q is not an etcdrill command for a cluster; %s", words[0], hint)
		return nil
	}
	if err := scenario.CheckCommandOf(command.Quoted(words...), f.targets); err != nil {
		f.fail(n, "%v", err)
		return nil
	}
	words = command.Line(words, targets)
	has := func(flag string) bool {
		return slices.ContainsFunc(words, func(w string) bool { return w == flag || strings.HasPrefix(w, flag+"=") })
	}
	if has("-rehearse") {
		f.fail(n, "a scenario already runs in a lab; remove -rehearse, and use the keys faults and snapshot")
		return nil
	}
	takesConsent := slices.ContainsFunc(targets[i].Flags, func(f target.Flag) bool { return f.Name == "confirm" })
	runsAsWritten := !consent || f.sc.IsPortable
	if takesConsent && !runsAsWritten && !has("-confirm") {
		words = append(words, "-confirm=CONSENT")
	}
	if words[0] == "apply" && !runsAsWritten && !has("-expect") && !has("-plan") {
		words = append(words, scenario.ReviewedFlag)
	}
	copy(words[1:], rig.MapHostsInArgs(words[1:], rig.AliasResolver(f.sc.Start.Inventory)))
	f.prepare(n, words)
	return words
}

// prepare gives the lab what a command needs, and points its files to the right place.
func (f *reader) prepare(n *yaml.Node, words []string) {
	start := &f.sc.Start
	for _, w := range words[1:] {
		for h := range strings.SplitSeq(w, ",") {
			_, err := netip.ParseAddr(h)
			switch {
			case err != nil, strings.HasPrefix(w, "-"), slices.Contains(f.labHosts(), h):
			case f.sc.IsPortable:
				f.inLab(n, h)
			default:
				start.SpareHosts = append(start.SpareHosts, h)
			}
		}
	}
	switch words[0] {
	case "enableAuth":
		start.Users = true
	case "upgrade":
		words[1] = strings.TrimPrefix(words[1], "v")
		mayBeUnknown := n == f.at["run"] && f.expectsRefusal()
		if (mayBeUnknown || f.knownVersion(n, words[1])) && start.Etcd == "" && f.at["etcd"] == nil {
			f.fail(n, "upgrade needs the version to start from; set it with etcd:")
		}
	case "snapshot": // the lab has this machine's files, and must not write a real backup
		f.snapshots = append(f.snapshots, words[1])
		words[1] = "DIR/" + filepath.Base(words[1])
	case "restore":
		if slices.Contains(f.snapshots, words[1]) {
			words[1] = "DIR/" + filepath.Base(words[1])
			return
		}
		words[1] = f.absolute(n, words[1])
		if _, err := os.Stat(words[1]); err != nil {
			f.fail(n, "%v", err)
		}
	}
}
