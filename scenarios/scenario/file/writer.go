package file

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/etcdrill/etcdrill/lab/container/postgres"
	"github.com/etcdrill/etcdrill/scenarios/moment"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
)

// Text returns scenarios as one scenario file.
func Text(all []scenario.Scenario) (string, error) {
	var documents []string
	files := parsedFiles{}
	for _, sc := range all {
		d, err := files.documentFor(sc)
		if err != nil {
			return "", fmt.Errorf("%s cannot be written as a file: %w", sc.Name, err)
		}
		content, err := d.WithText("name", nameInFile(sc)).encode()
		if err != nil {
			return "", err
		}
		if sc.Sweep != nil {
			content = append([]byte(sweepNote), content...)
		}
		documents = append(documents, string(content))
	}
	return strings.Join(documents, "---\n"), nil
}

// nameInFile avoids the names that are reserved for the random walk.
func nameInFile(sc scenario.Scenario) string {
	if scenario.IsWalkRun(sc.Name) {
		return "from-" + sc.Name
	}
	return sc.Name
}

const sweepNote = "# This is the run of a kill sweep that is not killed. For one of its kill points, add\n" +
	"# faults: [kill-operator@STEP.STATE] and after: [AGAIN].\n"

// A writer is the reverse of a reader, for a scenario that has no file.
type writer struct {
	sc   scenario.Scenario
	errs []error
}

// write leaves out what only a kill sweep has.
func write(sc scenario.Scenario) (Document, error) {
	sc = scenario.BeforeMove(sc)
	w := &writer{sc: sc}
	switch {
	case sc.Name == scenario.WalkName:
		return nil, errors.New("it stands for the whole random walk; name one of its scenarios, such as walk-1")
	case sc.Start.Inventory != nil && w.sc.InventoryFlag == "", len(sc.Start.SpareHosts) > 0:
		return nil, errors.New("it has an inventory or hosts of its own")
	case len(sc.Inspections) != len(w.sc.NamedChecks):
		return nil, errors.New("it has a check that is written in Go")
	}
	var d Document
	d.add("name", word(sc.Name))
	d.add("description", paragraph(w.sc.Description))
	d.add("advice", word(sc.Advice))
	if sc.Tier != scenario.Soak {
		d.add("tier", word(string(sc.Tier)))
	}
	d.add("suites", words(sc.Suites))
	w.start(&d)
	d.add("workload", w.workload())
	w.commands(&d)
	d.add("expect", w.expect())
	return d, errors.Join(w.errs...)
}

func (w *writer) start(d *Document) {
	start := w.sc.Start
	var cluster Document
	cluster.add("members", count(start.Hosts))
	cluster.add("spares", count(start.Spares))
	cluster.add("vars", w.variables(start.Vars))
	d.add("cluster", cmp.Or(cluster.inline(), word(scenario.BuiltInName)))
	d.add("layout", word(start.Layout))
	d.add("etcd", word(start.Etcd))
	d.add("versions", words(w.sc.Packages))
	d.add("snapshot", word(start.Snapshot))
	d.add("postgres", patroniSettings(start.Postgres))
	d.add("with", words(scenario.TermsIn(w.sc, scenario.StartTerms())))
	if w.sc.Quiet && !replacesCluster(w.sc) {
		d.add("load", boolean(false))
	}
}

func (w *writer) variables(lines string) *yaml.Node {
	var parsed yaml.Node
	if err := yaml.Unmarshal([]byte(lines), &parsed); err != nil {
		w.errs = append(w.errs, fmt.Errorf("its variables: %w", err))
	}
	if len(parsed.Content) == 0 {
		return nil
	}
	return Document(parsed.Content[0].Content).inline()
}

func patroniSettings(s *postgres.Settings) *yaml.Node {
	if s == nil {
		return nil
	}
	var d Document
	d.add("ttl", count(s.TTL))
	d.add("loop_wait", count(s.LoopWait))
	d.add("retry_timeout", count(s.RetryTimeout))
	d.add("failsafe_mode", boolean(s.FailsafeMode))
	d.add("version", word(s.Version))
	return d.inline()
}

func (w *writer) commands(d *Document) {
	var before, after []*yaml.Node
	for _, line := range w.sc.Start.Before {
		before = append(before, commandNode(line))
	}
	if vars := w.variables(w.sc.Postgres.Var); vars != nil {
		before = append(before, Document{textNode("vars"), vars}.block())
	}
	preparations, faults := w.faults()
	for _, spec := range preparations {
		before = append(before, Document{textNode("do"), spec}.block())
	}
	for _, line := range w.sc.Ending.Then {
		after = append(after, commandNode(line))
	}
	d.add("before", list(before))
	if script, isScript := strings.CutPrefix(w.sc.Procedure, scenario.ScriptVerb+" "); isScript {
		d.add("script", word(script))
	} else if w.sc.Procedure != scenario.WorkloadVerb {
		d.add("run", commandNode(w.sc.Procedure))
	}
	d.add("leader-timeout", period(w.sc.Patience))
	d.add("faults", list(faults))
	d.add("random-faults", words(w.sc.Swarm))
	d.add("after", list(after))
}

func commandNode(line string) *yaml.Node {
	if script, isShell := strings.CutPrefix(line, scenario.ShellPrefix); isShell {
		return Document{textNode("shell"), textNode(script)}.block()
	}
	return textNode(strings.Replace(line, " DIR/", " ", 1)) // the reader adds the directory of a snapshot
}

// faults divides the specs: those up to the last preparation that precedes the command belong under before.
func (w *writer) faults() (preparations, faults []*yaml.Node) {
	hasBegun := false
	for _, k := range w.sc.Strikes {
		k.Perhaps = k.Perhaps || w.sc.Free
		spec, err := scenario.SpecOf(k)
		if err != nil {
			w.errs = append(w.errs, err)
			continue
		}
		faults = append(faults, specNode(spec))
		hasBegun = hasBegun || k.At != moment.At{}
		if !hasBegun && scenario.IsPreparation(spec) {
			preparations = append(preparations, faults...)
			faults = nil
		}
	}
	return preparations, faults
}

func specNode(spec scenario.FaultSpec) *yaml.Node {
	if len(spec.Options) == 0 {
		return textNode(spec.Text)
	}
	var options Document
	for _, o := range spec.Options {
		value := &yaml.Node{Kind: yaml.ScalarNode, Value: o.Value}
		if strings.Contains(o.Value, "\n") {
			value.Style = yaml.DoubleQuotedStyle
		}
		options.add(o.Name, value)
	}
	if len(fmt.Sprint(spec)) > lineWidth-20 {
		return Document{textNode(spec.Text), options.block()}.block()
	}
	return Document{textNode(spec.Text), options.inline()}.block()
}

// refusingSafeguard returns the safeguard of an ending that scenario.Refuses has made. It is empty for any safeguard.
func refusingSafeguard(e scenario.Ending) (name string, isRefused bool) {
	refused := scenario.Refuses("")
	name, hasPrefix := strings.CutPrefix(e.Says, refused.Says)
	return name, hasPrefix && slices.Equal(e.Statuses, refused.Statuses)
}

func (w *writer) expect() *yaml.Node {
	var d Document
	w.outcome(&d)
	if found := w.sc.Ending.Diagnosis; found != nil {
		var diagnosis Document
		diagnosis.add("id", word(found.ID))
		diagnosis.add("message", word(found.Message))
		if found.Loses {
			diagnosis.add("loses-writes", boolean(true))
		}
		d.add("diagnosis", diagnosis.inline())
	}
	limits := w.sc.PostgresLimits
	d.add("failovers", count(limits.Failovers))
	d.add("demotions", count(limits.Demotions))
	d.add("max-sql-gap", period(limits.MaxGap))
	d.add("checks", words(slices.Concat(w.sc.NamedChecks, scenario.TermsIn(w.sc, scenario.CheckTerms()))))
	return d.block()
}

func (w *writer) outcome(d *Document) {
	e := w.sc.Ending
	safeguard, isRefused := refusingSafeguard(e)
	switch {
	case isRefused && safeguard != "":
		d.add("refusal", word(safeguard))
	case isRefused:
		d.add("outcome", word(refusedOutcome))
	case e.Killed:
		d.add("outcome", word(killedOutcome))
	case slices.Equal(e.Statuses, scenario.Survives().Statuses):
		d.add("outcome", word(survivesOutcome))
	case slices.Equal(e.Statuses, scenario.Stops().Statuses):
		d.add("outcome", word(stopsOutcome))
	case e.Statuses != nil:
		statuses := &yaml.Node{}
		w.errs = append(w.errs, statuses.Encode(e.Statuses))
		statuses.Style = yaml.FlowStyle
		d.add("exit-status", statuses)
	}
	if !isRefused {
		d.add("output", word(e.Says))
	}
	if isDefault := isRefused && isQuietRefusal(w.sc); e.Untouched != isDefault {
		d.add("untouched", boolean(e.Untouched))
	}
}
