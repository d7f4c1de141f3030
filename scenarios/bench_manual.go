package scenarios

import (
	"bytes"
	"cmp"
	"context"
	_ "embed" // the runbook
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"
)

//go:embed bench_manual.sh
var manualRunbook string

// manualInvocations are the procedures of the manual runbook. Each finds as many members as the
// invocation of the same name in machineInvocations.
func manualInvocations() []invocation {
	return []invocation{
		{name: "CreateCluster", command: "createCluster"},
		{name: "AddMember", command: "addMember SPARE", loaded: true},
		{name: "RemoveLeader", command: "removeMember LEADER", loaded: true},
		{name: "RollingRestart", command: "restart", loaded: true},
	}
}

// byHand runs a procedure of the manual runbook.
func (m *benchLab) byHand(ctx context.Context, name string, args []string) (o Outcome, err error) {
	cmd := exec.CommandContext(ctx, "sh", append([]string{"-c", manualRunbook, "runbook"}, args...)...)
	cmd.Dir, cmd.WaitDelay = m.lab.Info().Dir, grace()
	cmd.Env = []string{"PATH=" + cmp.Or(m.path, "/usr/local/bin:/usr/bin:/bin"), "SSH_CONFIG=" + m.sshConfig, "MEMBERS=" + strings.Join(m.executor.intended, " ")}
	var output bytes.Buffer
	cmd.Stdout, cmd.Stderr = &output, &output
	o.Began = time.Now()
	err = cmd.Run()
	o.Ended, o.Stderr = time.Now(), output.String()
	if _, exited := errors.AsType[*exec.ExitError](err); err != nil && !exited {
		return o, fmt.Errorf("manual runbook %v: %w", args, err)
	}
	o.Status = cmd.ProcessState.ExitCode()
	return o, os.WriteFile(m.executor.dir.path("operators", portableName(name))+".err", output.Bytes(), 0o644)
}

// against adds to a result how it compares with the manual runbook's.
func (r result) against(manual Procedure) result {
	m := measured(manual)
	r.metrics = append(r.metrics, metric{"manual-s", m.op.Seconds()}, metric{"times-manual", r.op.Seconds() / m.op.Seconds()})
	if manual.UnderLoad {
		r.metrics = append(r.metrics, metric{"manual-gap-ms", addedGap(manual)})
	}
	return r
}
