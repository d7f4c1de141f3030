package bench

import (
	"context"
	_ "embed"
	"os"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/scenarios/execute"
	"github.com/etcdrill/etcdrill/scenarios/result"
)

//go:embed manual.sh
var manualRunbook string

// publishTimeout is how long a new member waits before it proposes its name again.
const publishTimeout = 7 * time.Second

// manualInvocations are the procedures of the manual script. Each finds as many members as the
// invocation of the same name in machineInvocations. A learner often stalls for publishTimeout,
// which would flatter etcdrill. It is then removed and added again.
func manualInvocations() []execute.Invocation {
	const mostRetries = 8
	var began time.Time
	stalled := false
	add := execute.Invocation{Name: "AddMember", Command: "addMember 10.10.10.13", UnderLoad: true,
		Begin: func(context.Context, []string) error { began = time.Now(); return nil },
		End:   func(context.Context, []string) error { stalled = time.Since(began) > publishTimeout; return nil },
	}
	all := []execute.Invocation{{Name: "CreateCluster", Command: "createCluster"}, add}
	add.SkipIf = func() bool { return !stalled }
	for range mostRetries {
		all = append(all, execute.Invocation{Command: "removeMember 10.10.10.13", UnderLoad: true, SkipIf: add.SkipIf}, add)
	}
	return append(all,
		execute.Invocation{Name: "RemoveLeader", Command: "removeMember LEADER", UnderLoad: true},
		execute.Invocation{Name: "RollingRestart", Command: "restart", UnderLoad: true})
}

// byHand makes invocations run the manual script in place of etcdrill.
func byHand(ex *execute.Executor, invocations []execute.Invocation, sshConfig string) ([]execute.Invocation, error) {
	program := ex.Dir.Path("runbook.sh")
	for i := range invocations {
		invocations[i].Program = program
		begin := invocations[i].Begin
		invocations[i].Begin = func(ctx context.Context, args []string) (err error) {
			members := ex.Members
			if len(members) == 0 {
				members, err = ex.Rig.Hosts()
			}
			ex.Env = map[string]string{"SSH_CONFIG": sshConfig, "MEMBERS": strings.Join(members, " ")}
			ex.InventoryMayDiffer = true // the runbook does not edit the inventory
			if err == nil && begin != nil {
				err = begin(ctx, args)
			}
			return err
		}
	}
	return invocations, os.WriteFile(program, []byte(manualRunbook), 0o755)
}

// against adds to a result how it compares with the manual script's.
func (r measurement) against(manual result.Procedure) measurement {
	m := measured(manual)
	r.metrics = append(r.metrics, metric{"manual-s", m.op.Seconds()}, metric{"times-manual", r.op.Seconds() / m.op.Seconds()})
	if manual.UnderLoad {
		r.metrics = append(r.metrics, metric{"manual-gap-ms", addedGap(manual)})
	}
	return r
}
