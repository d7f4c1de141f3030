package scenario

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/scenarios/rig"
)

// WorkloadVerb is the Scenario.Procedure of a scenario that has only a workload and faults.
const WorkloadVerb = "workload"

// MaxInstances is the most instances that a workload can have.
const MaxInstances = 9

// ValuePlaceholder stands for the rising number in WorkloadOptions.Value.
const ValuePlaceholder = "NUMBER"

// WorkloadOptions say how a user's own client runs, and what its output means. The patterns are regular
// expressions for single lines of its standard output and standard error.
type WorkloadOptions struct {
	Instances int    // 0 is 1, or 2 with Leader
	Ready     string // an instance is ready once it has printed this
	OnExit    ExitPolicy

	// Leader turns on the checks one-leader and leader-returns. With Follower, an instance is the leader from
	// this line until that one, or until it exits. Without Follower, the leader has to repeat this line.
	Leader, Follower string
	Lease            time.Duration // the longest lease of the client; 0 is 10 s

	// Key turns on the check sees-latest. The lab writes rising numbers to it, and the first group of Sees
	// captures them in the output.
	Key, Sees string
	Value     string        // what the lab writes, with NUMBER in it; empty is the number alone
	Within    time.Duration // the limit of sees-latest; 0 is 20 s

	Dir string // the working directory, if it is not the scenario's
}

// An ExitPolicy says what it means if an instance exits before the lab stops it.
type ExitPolicy string

// The policies. By default, only an exit status other than 0 fails, also after the lab's SIGTERM.
const (
	FailOnExit    ExitPolicy = "fail"
	RestartOnExit ExitPolicy = "restart" // as a service manager would
)

// WithDefaults fills in the numbers that are not set.
func (o WorkloadOptions) WithDefaults() WorkloadOptions {
	if o.Leader != "" {
		o.Instances = cmp.Or(o.Instances, 2)
	}
	o.Instances = cmp.Or(o.Instances, 1)
	o.Lease = cmp.Or(o.Lease, 10*time.Second)
	o.Within = cmp.Or(o.Within, 20*time.Second) // gRPC sends a keepalive after 10 s at the earliest
	o.Value = cmp.Or(o.Value, ValuePlaceholder)
	return o
}

// Check validates the options. Its errors use the names of the keys and flags.
func (o WorkloadOptions) Check() error {
	for _, p := range [][2]string{{"ready", o.Ready}, {"leader", o.Leader}, {"follower", o.Follower}, {"sees", o.Sees}} {
		if _, err := regexp.Compile(p[1]); err != nil {
			return fmt.Errorf("%s is not a regular expression: %w", p[0], err)
		}
	}
	switch {
	case o.Instances < 0 || o.Instances > MaxInstances:
		return fmt.Errorf("a workload can have 1 to %d instances, not %d", MaxInstances, o.Instances)
	case o.Leader != "" && o.Instances == 1:
		return errors.New("one instance cannot show a split brain; with leader, set instances to 2 or more")
	case o.Follower != "" && o.Leader == "":
		return errors.New("follower needs leader, the pattern of the line with which an instance becomes the leader")
	case (o.Key == "") != (o.Sees == ""):
		return errors.New(`key and sees belong together: the lab writes numbers to the key, and a pattern such as 'config is (\d+)' finds them in the output`)
	case o.Sees != "" && regexp.MustCompile(o.Sees).NumSubexp() == 0:
		return errors.New(`sees needs a group that captures the value, as in 'config is (\d+)'`)
	case o.Key == "" && o.Value != "":
		return errors.New("value needs key and sees")
	case o.Value != "" && !strings.Contains(o.Value, ValuePlaceholder):
		return fmt.Errorf("value must contain %s, which the lab replaces by a rising number", ValuePlaceholder)
	case o.Lease < 0 || o.Within < 0:
		return errors.New("lease and within must not be negative")
	case !slices.Contains([]ExitPolicy{"", FailOnExit, RestartOnExit}, o.OnExit):
		return fmt.Errorf("on-exit is %s or %s, not %q", FailOnExit, RestartOnExit, o.OnExit)
	}
	return nil
}

// InstanceHosts returns the hosts of a scenario's workload. It is empty if there is none.
func (s Scenario) InstanceHosts() (hosts []string) {
	if s.Workload == "" {
		return nil
	}
	for i := range s.WorkloadOptions.WithDefaults().Instances {
		hosts = append(hosts, embedded.InstanceHost(i+1))
	}
	return hosts
}

// CheckWorkload validates the workload, and the faults that need one.
func (s Scenario) CheckWorkload() error {
	if s.Procedure == WorkloadVerb && s.Workload == "" {
		return errors.New("it has neither a command nor a workload")
	}
	for _, k := range s.Strikes {
		if k.Fault == nil || !fault.NeedsWorkload(k.Fault) {
			continue
		}
		if s.Workload == "" {
			return fmt.Errorf("the fault %q needs a workload", k.Fault)
		}
		for _, r := range k.Fault.Roles() {
			if hosts := s.InstanceHosts(); r.IsInstance() && r != fault.Acting && !slices.Contains(hosts, string(r)) {
				return fmt.Errorf("the fault %q names an instance that the workload lacks; it has %s", k.Fault, strings.Join(hosts, ", "))
			}
		}
	}
	return s.WorkloadOptions.Check()
}

func (s Scenario) workloadChecks() (names []string) {
	if s.Workload == "" {
		return nil
	}
	names = []string{judge.WorkloadCheck}
	if s.WorkloadOptions.Leader != "" {
		names = append(names, judge.OneLeaderCheck, judge.LeaderReturnsCheck)
	}
	if s.WorkloadOptions.Key != "" {
		names = append(names, judge.SeesLatestCheck)
	}
	return names
}

// CheckProgram fails if a command line begins with the relative path of a program that cannot run.
func CheckProgram(dir, line string) error {
	program := rig.ScriptWord.FindString(line)
	if !strings.HasPrefix(program, "./") && !strings.HasPrefix(program, "../") {
		return nil
	}
	path := filepath.Join(dir, program)
	info, err := os.Stat(path)
	switch {
	case err != nil:
		return fmt.Errorf("%s %w", path, ErrNoProgram)
	case info.Mode()&0o111 == 0:
		return fmt.Errorf("%s is not executable; run chmod +x %[1]s", path)
	}
	return nil
}

// ErrNoProgram is the error of CheckProgram for a missing file.
var ErrNoProgram = errors.New("does not exist")
