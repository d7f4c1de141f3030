package runner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"

	"go.yaml.in/yaml/v3"

	"github.com/etcdrill/etcdrill/scenarios/execute"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/scenarios/scenario/file"
	"github.com/etcdrill/etcdrill/scenarios/scenario/search"
	"github.com/etcdrill/etcdrill/sop/command"
)

// shrinkReport reduces a failed scenario, writes the result as a file into the run's directory, and says how
// to run it.
func (spec SuiteSpec) shrinkReport(ctx context.Context, r execute.Result) (string, error) {
	fails := spec.failsLike(ctx, r)
	failsAsFile := func(d file.Document) bool {
		dir, err := os.MkdirTemp(r.Dir, "shrink-") // a file of the same name would change the seeds
		if err != nil {
			return false
		}
		sc, err := ScenarioOf(ctx, spec, d, dir)
		return err == nil && fails(sc) // a part may be needed for the file to be valid
	}
	if r.Scenario.File != "" {
		d, err := file.DocumentOf(r.Scenario)
		if err != nil {
			return "", err
		}
		return spec.saveShrunk(r, search.Shrink(d, SmallerDocuments, failsAsFile))
	}
	smallest := shrink(r.Scenario, fails)
	d, err := file.DocumentOf(smallest)
	if err == nil && !failsAsFile(d) {
		err = errors.New("as a file, it has not failed in the same way")
	}
	if err != nil {
		return fmt.Sprintf("The smallest scenario that still fails is shown in Go, because %v:\n\n%s", err, smallest.Source()), nil
	}
	return spec.saveShrunk(r, d)
}

func (spec SuiteSpec) saveShrunk(r execute.Result, d file.Document) (string, error) {
	path, err := d.Save(r.Dir)
	r.Scenario.File = path
	r.Scenario.Selector = ""
	r.Scenario.InventoryFlag = ""
	again := execute.RerunCommand(r, spec.Prefix)
	return fmt.Sprintf("The smallest scenario that still fails is in %s. Run it: %s", command.Quoted(path), again), err
}

// SmallerDocuments returns the variants of a file that lack one fault or one command.
func SmallerDocuments(d file.Document) (all []file.Document) {
	var specs []*yaml.Node
	for _, n := range d.Get("faults").Content {
		if n.Kind != yaml.ScalarNode { // it has options
			specs = append(specs, n)
			continue
		}
		for _, spec := range scenario.SplitSpecs(n.Value) {
			specs = append(specs, &yaml.Node{Kind: yaml.ScalarNode, Tag: n.Tag, Value: spec})
		}
	}
	for _, fewer := range search.WithoutOne(specs) {
		all = append(all, d.WithItems("faults", yaml.SequenceNode, fewer))
	}
	for _, key := range []string{"before", "after"} {
		for _, fewer := range search.WithoutOne(d.Get(key).Content) {
			all = append(all, d.WithItems(key, yaml.SequenceNode, fewer))
		}
	}
	return all
}

// ScenarioOf saves a document in a directory and reads it, so that what runs is what the
// file says.
func ScenarioOf(ctx context.Context, spec SuiteSpec, d file.Document, dir string) (scenario.Scenario, error) {
	path, err := d.Save(dir)
	if err != nil {
		return scenario.Scenario{}, err
	}
	sc, err := file.Read(ctx, path, spec.inventoriesOf())
	sc.Mutant = spec.Mutant
	read := []scenario.Scenario{sc}
	err = cmp.Or(err, spec.setWorkload(read))
	return read[0], err
}
