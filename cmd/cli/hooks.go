package cli

import (
	"encoding/json"
	"fmt"
	"os"
	"strconv"
	"time"

	"github.com/etcdrill/etcdrill/scenarios/moment/hook"
	"github.com/etcdrill/etcdrill/scenarios/runs/runner"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/target"
)

// hooks let the scenario harness stop, kill and sabotage a run. The zero value does nothing.
type hooks struct {
	daysAhead int                // see laterDiagnoses
	point     func(engine.Point) // called at each kill point; may be nil
	gate      *hook.Gate
	mutant    runner.Mutant

	isRehearsal       bool // the lab is the twin of a runbook
	productionAnswers target.TwinAnswers
}

// openHooks reads the test hooks from the environment. Outside a lab they are ignored
// with a warning: a variable left in a shell must not kill a run on production.
func (s *session) openHooks() (h hooks, err error) {
	get := func(name string) string {
		value := os.Getenv(name)
		if value != "" && !s.inLab {
			fmt.Fprintf(s.Stderr, "warning: %s is ignored: test hooks work only in a lab\n", name)
			return ""
		}
		return value
	}
	h.daysAhead, _ = strconv.Atoi(get("ETCDRILL_DAYS_AHEAD")) // none is 0
	h.isRehearsal = get(target.EnvRehearsal) != ""
	_ = json.Unmarshal([]byte(get(target.EnvRehearsal)), &h.productionAnswers) // without them, the twin's keys decide
	// The number of the kill point to die at, and a file that gets a line for each point.
	if h.point, err = hook.KillPoints(get("ETCDRILL_KILL"), get("ETCDRILL_POINTS"), s.Stderr); err != nil {
		return h, err
	}
	// The name of a deliberately wrong implementation.
	if name := get("ETCDRILL_MUTANT"); name != "" {
		if h.mutant, err = runner.MutantNamed(name); err != nil {
			return h, fmt.Errorf("ETCDRILL_MUTANT: %w", err)
		}
		h.mutant.InjectInto(s.site)
	}
	// A unix socket at which the run waits at each of its moments.
	if socket := get("ETCDRILL_GATE"); socket != "" {
		if h.gate, err = hook.EnterGate(socket); err != nil {
			return h, fmt.Errorf("ETCDRILL_GATE: %w", err)
		}
		h.point = h.gate.Point
	}
	// How long to wait for a leader.
	if text := get("ETCDRILL_ELECTING"); text != "" {
		if s.site.Deadlines[plan.Electing], err = time.ParseDuration(text); err != nil {
			return h, fmt.Errorf("ETCDRILL_ELECTING: %w", err)
		}
	}
	return h, nil
}
