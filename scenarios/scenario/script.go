package scenario

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/scenarios/moment"
	"github.com/etcdrill/etcdrill/scenarios/rig"
)

// ScriptVerb begins a Scenario.Procedure that is a user's own script. The rest of the line
// is a shell command. As arguments of an invocation, they are two words.
const ScriptVerb = "script"

// scriptRecord describes scripts to the harness. A script may do anything, so the members
// that it leaves are observed; see runScript.
func scriptRecord() Procedure {
	return Procedure{
		Name: ScriptVerb, waits: append(moment.EventNames(), slices.Sorted(maps.Keys(moment.CallSteps()))...), Restarts: true,
		UpdateMembers: func(*judge.Evidence, []string) {},
		Subject: func(args []string) string {
			return cmp.Or(ScriptAddresses(strings.Join(args, " "))...)
		},
	}
}

// IsScript reports whether a command is a user's script.
func IsScript(args []string) bool { return len(args) == 2 && args[0] == ScriptVerb }

// ScriptAddresses returns the addresses of hosts in a script's command line.
func ScriptAddresses(line string) []string {
	return slices.DeleteFunc(rig.ScriptWord.FindAllString(line, -1), func(word string) bool {
		a, err := netip.ParseAddr(word)
		return err != nil || !a.IsGlobalUnicast()
	})
}

// UsesShell reports whether a scenario runs shell commands on the lab's admin host.
func UsesShell(s Scenario) bool {
	return s.ShellChecks || s.Workload != "" || strings.HasPrefix(s.Procedure, ScriptVerb+" ") ||
		slices.ContainsFunc(slices.Concat(s.Start.Before, s.Ending.Then), func(c string) bool { return strings.HasPrefix(c, ShellPrefix) })
}

// RunsScript reports whether the command under test is a user's script.
func RunsScript(s Scenario) bool { return strings.HasPrefix(s.Procedure, ScriptVerb+" ") }
