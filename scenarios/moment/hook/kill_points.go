package hook

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strconv"

	"golang.org/x/sys/unix"

	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

// KillPoints returns a test hook for sop.Runner's Point. The hook kills this process with
// SIGKILL at the kill point with the number at. If at is a step ID, it does so once that step's
// action is answered, however often earlier steps were retried. The hook appends a line of JSON
// to the file at path for each point that it reaches. Either may be empty; if both are, the
// hook is nil. Write errors are printed.
func KillPoints(at, path string, stderr io.Writer) (func(engine.Point), error) {
	if at == "" && path == "" {
		return nil, nil
	}
	n, step := 0, plan.StepID(at)
	if at != "" && !step.Known() {
		var err error
		if n, err = strconv.Atoi(at); err != nil {
			return nil, fmt.Errorf("kill point: %w", err)
		}
	}
	out := io.Discard
	if path != "" {
		f, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
		if err != nil {
			return nil, fmt.Errorf("record kill points: %w", err)
		}
		out = f
	}
	lines := json.NewEncoder(out)
	return func(p engine.Point) {
		if err := lines.Encode(p); err != nil {
			fmt.Fprintf(stderr, "record kill points: %v\n", err)
		}
		if p.N == n || at != "" && p.StepID == step && p.State == journal.Answered {
			_ = unix.Kill(os.Getpid(), unix.SIGKILL)
			select {} // wait for the signal to arrive
		}
	}, nil
}
