package scenarios

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"time"
)

// scriptVerb begins a Scenario.Procedure that is a user's own runbook. The rest of the line
// is a shell command. As arguments of an invocation, they are two words.
const scriptVerb = "script"

// defaultScriptTimeout ends a script that hangs.
const defaultScriptTimeout = 10 * time.Minute

// scriptRecord describes scripts to the harness. A script may do anything, so the members
// that it leaves are observed; see runScript.
func scriptRecord() procedureRecord {
	return procedureRecord{
		name: scriptVerb, waits: append(clusterEventNames(), slices.Sorted(maps.Keys(callSteps()))...), restarts: true,
		members: func(*evidence, []string) {},
		subject: func(args []string) string {
			return cmp.Or(scriptAddresses(strings.Join(args, " "))...)
		},
	}
}

func isScript(args []string) bool { return len(args) == 2 && args[0] == scriptVerb }

// outputPattern returns the regular expression of a step that is written as /PATTERN/.
func outputPattern(step string) (pattern string, ok bool) {
	if len(step) < 3 || step[0] != '/' || step[len(step)-1] != '/' {
		return "", false
	}
	return step[1 : len(step)-1], true
}

// scriptWord matches what may stand for a host in a script's command line, as in
// "./add.sh HOST" or "-e new=HOST".
var scriptWord = regexp.MustCompile(`[^\s=,;'"]+`)

// scriptAddresses returns the addresses of hosts in a script's command line.
func scriptAddresses(line string) []string {
	return slices.DeleteFunc(scriptWord.FindAllString(line, -1), func(word string) bool {
		a, err := netip.ParseAddr(word)
		return err != nil || !a.IsGlobalUnicast()
	})
}

// fillScript replaces LEADER, FOLLOWER and the inventory's addresses in a script's command
// line. Unlike fill, it replaces whole words only, and leaves $NEW_LEADER alone.
func (s *executor) fillScript(ctx context.Context, args []string) (filled []string, err error) {
	roles := map[string]func(context.Context) (string, error){"LEADER": s.leader, "FOLLOWER": s.follower}
	line := scriptWord.ReplaceAllStringFunc(s.rig.backend.Here(args[1]), func(word string) string {
		if roles[word] == nil || err != nil {
			return word
		}
		host, failed := roles[word](ctx)
		if failed != nil {
			err = fmt.Errorf("find the %s: %w", strings.ToLower(word), failed)
		}
		return host
	})
	return []string{scriptVerb, line}, err
}

// scriptSettings are what an executor needs to run the script of a scenario.
type scriptSettings struct {
	dir      string
	timeout  time.Duration // 0 is defaultScriptTimeout
	mayStop  bool          // the timeout is one more way to stop
	injector *injector
	// unsupported says what the embedded lab could not simulate for a shell command.
	unsupported string
}

// runScript runs an invocation's script, injects its faults, and judges how it ended. The voters
// that the cluster lists become the expected members.
func (s *executor) runScript(ctx context.Context, p *invocationResult) (Outcome, error) {
	w, err := s.rig.watchCluster(ctx)
	if err != nil {
		return Outcome{}, err
	}
	defer w.close()
	timeout := cmp.Or(s.script.timeout, defaultScriptTimeout)
	running, stop := context.WithTimeout(ctx, timeout)
	defer stop()
	m := &scriptMonitor{executor: s, cluster: w, out: s.dir.path(p.out)}
	if p.main { // a second run has no faults
		m.injector = s.script.injector
	}
	spec := shellSpec{line: p.args[1], dir: s.script.dir, gated: m.awaited(), traced: true}
	s.apart = true // a runbook need not edit the inventory
	o, err := s.attendShell(running, m.out, spec, func(script *shellProcess) { m.attend(ctx, script) })
	if err = errors.Join(err, m.err); err != nil {
		return o, err
	}
	p.events = m.steps(o.Ended)
	said := scriptError(o)
	wanted := p.statuses
	if wanted == nil {
		wanted = []int{p.status}
	}
	switch {
	case ctx.Err() != nil:
		p.verdict, p.reason = Unknown, "interrupted"
	case o.Ended.Sub(o.Began) >= timeout && running.Err() != nil && !s.script.mayStop:
		p.verdict, p.reason = Violation, fmt.Sprintf("the script did not finish within %v%s", timeout, said)
	case o.Killed && (p.dies || p.mayDie):
	case p.dies:
		p.verdict, p.reason = Unknown, fmt.Sprintf("the script exited with status %d before a fault killed it%s", o.Status, said)
	case !slices.Contains(wanted, o.Status):
		p.verdict, p.reason = Violation, fmt.Sprintf("the script exited with status %d, expected %s%s", o.Status, strings.Trim(fmt.Sprint(wanted), "[]"), said)
	case !strings.Contains(unfolded(o.Stdout+o.Stderr), unfolded(p.says)):
		p.verdict, p.reason = Violation, fmt.Sprintf("the script did not print %q%s", p.says, said)
	}
	return o, nil
}
