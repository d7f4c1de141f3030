package scenarios

import (
	"context"
	"fmt"
	"os"

	"go.yaml.in/yaml/v3"

	"github.com/etcdrill/etcdrill/scenarios/internal/search"
	"github.com/etcdrill/etcdrill/sop/command"
)

// shrunk reduces a failed scenario, and says how to run the result. That is a scenario file
// in the run's directory, or Go source for a scenario that is written in Go.
func (spec SuiteSpec) shrunk(ctx context.Context, r Result) (string, error) {
	if r.Scenario.extras.file == "" {
		return fmt.Sprintf("This is the smallest scenario that still fails. Put it in place of %s, then run: %s\n\n%s",
			r.Scenario.Name, r.rerun(spec.Prefix), Shrink(ctx, r, spec).Source()), nil
	}
	d, err := documentOf(r.Scenario)
	if err != nil {
		return "", err
	}
	fails := spec.failsLike(ctx, r)
	d = search.Shrink(d, smallerDocuments, func(d document) bool {
		dir, err := os.MkdirTemp(r.Dir, "shrink-") // a file of the same name would change the seeds
		if err != nil {
			return false
		}
		sc, err := spec.scenarioOf(ctx, d, dir)
		return err == nil && fails(sc) // a part may be needed for the file to be valid
	})
	path, err := d.save(r.Dir)
	r.Scenario.extras.file, r.Scenario.extras.inventoryFlag = path, ""
	return fmt.Sprintf("The smallest scenario that still fails is in %s. Run it: %s", command.Quoted(path), r.rerun(spec.Prefix)), err
}

// smallerDocuments returns the variants of a file that lack one fault or one command.
func smallerDocuments(d document) (all []document) {
	var specs []string
	for _, n := range d.get("faults").Content {
		specs = append(specs, splitSpecs(n.Value)...)
	}
	for _, fewer := range search.WithoutOne(specs) {
		all = append(all, d.withFaults(fewer))
	}
	for _, key := range []string{"before", "after"} {
		for _, fewer := range search.WithoutOne(d.get(key).Content) {
			all = append(all, d.withItems(key, yaml.SequenceNode, fewer))
		}
	}
	return all
}

// scenarioOf saves a document in a directory and reads it, so that what runs is what the
// file says.
func (spec SuiteSpec) scenarioOf(ctx context.Context, d document, dir string) (Scenario, error) {
	path, err := d.save(dir)
	if err != nil {
		return Scenario{}, err
	}
	sc, err := readScenarioFile(ctx, path, spec.inventories())
	sc.Mutant = spec.Mutant
	return sc, err
}
