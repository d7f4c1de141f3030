package runner

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdrill/etcdrill/scenarios/internal/suite"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/sop/command"
)

var errNoWorkload = errors.New("the suite " + suite.ClientFaults + " tests your own client; name it, as in -workload=./my-service")

// isClientFault reports whether a scenario is a built-in one that tests a user's client.
func isClientFault(sc scenario.Scenario) bool {
	return sc.File == "" && slices.Contains(sc.Suites, suite.ClientFaults)
}

// lacksWorkload reports whether such a scenario still has the example of its file.
func lacksWorkload(sc scenario.Scenario) bool { return isClientFault(sc) && sc.WorkloadFlags == "" }

// setWorkload applies spec.Workload. It is a service, so by default it must not exit at all.
func (spec SuiteSpec) setWorkload(all []scenario.Scenario) (err error) {
	if spec.Workload == "" {
		return nil
	}
	o := spec.WorkloadOptions
	o.OnExit = cmp.Or(o.OnExit, scenario.FailOnExit)
	if o.Dir == "" {
		if o.Dir, err = os.Getwd(); err != nil {
			return err
		}
	}
	if err := cmp.Or(scenario.CheckProgram(o.Dir, spec.Workload), o.Check()); err != nil {
		return scenario.UsageError(fmt.Errorf("-workload: %w", err))
	}
	for i := range all {
		all[i].Workload = spec.Workload
		all[i].WorkloadOptions = o
		all[i].WorkloadFlags = workloadFlags(spec.Workload, o)
	}
	return nil
}

// workloadFlags returns the flags of scenario:run for a workload, after a space.
func workloadFlags(line string, o scenario.WorkloadOptions) string {
	var flags strings.Builder
	add := func(name, value, unset string) {
		if value != unset {
			fmt.Fprintf(&flags, " -%s=%s", name, command.Quoted(value))
		}
	}
	add("workload", line, "")
	add("instances", strconv.Itoa(o.Instances), "0")
	add("ready", o.Ready, "")
	add("restart", strconv.FormatBool(o.OnExit == scenario.RestartOnExit), "false")
	add("leader", o.Leader, "")
	add("follower", o.Follower, "")
	add("lease", o.Lease.String(), "0s")
	add("key", o.Key, "")
	add("sees", o.Sees, "")
	add("value", o.Value, "")
	add("within", o.Within.String(), "0s")
	return flags.String()
}
