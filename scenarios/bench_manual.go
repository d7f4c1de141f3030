package scenarios

import (
	"context"
	_ "embed" // the runbook
	"os"
	"strings"
	"time"
)

//go:embed bench_manual.sh
var manualRunbook string

// publishTimeout is how long a new member waits before it proposes its name again.
const publishTimeout = 7 * time.Second

// manualInvocations are the procedures of the manual runbook. Each finds as many members as the
// invocation of the same name in machineInvocations. A learner often stalls for publishTimeout,
// which would flatter etcdrill. It is then removed and added again.
func manualInvocations() []invocation {
	const mostRetries = 8
	var began time.Time
	stalled := false
	add := invocation{name: "AddMember", command: "addMember 10.10.10.13", loaded: true,
		begin: func(context.Context, []string) error { began = time.Now(); return nil },
		end:   func(context.Context, []string) error { stalled = time.Since(began) > publishTimeout; return nil },
	}
	all := []invocation{{name: "CreateCluster", command: "createCluster"}, add}
	add.unless = func() bool { return !stalled }
	for range mostRetries {
		all = append(all, invocation{command: "removeMember 10.10.10.13", loaded: true, unless: add.unless}, add)
	}
	return append(all,
		invocation{name: "RemoveLeader", command: "removeMember LEADER", loaded: true},
		invocation{name: "RollingRestart", command: "restart", loaded: true})
}

// byHand makes invocations run the manual runbook in place of etcdrill.
func (s *executor) byHand(invocations []invocation, sshConfig string) ([]invocation, error) {
	program := s.dir.path("runbook.sh")
	for i := range invocations {
		invocations[i].program = program
		begin := invocations[i].begin
		invocations[i].begin = func(ctx context.Context, args []string) (err error) {
			members := s.intended
			if len(members) == 0 {
				members, err = s.rig.Hosts()
			}
			s.env = map[string]string{"SSH_CONFIG": sshConfig, "MEMBERS": strings.Join(members, " ")}
			s.apart = true // the runbook does not edit the inventory
			if err == nil && begin != nil {
				err = begin(ctx, args)
			}
			return err
		}
	}
	return invocations, os.WriteFile(program, []byte(manualRunbook), 0o755)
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
