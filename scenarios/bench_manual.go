package scenarios

import (
	"context"
	_ "embed" // the runbook
	"os"
	"strings"
)

//go:embed bench_manual.sh
var manualRunbook string

// manualInvocations are the procedures of the manual runbook. Each finds as many members as the
// invocation of the same name in machineInvocations.
func manualInvocations() []invocation {
	return []invocation{
		{name: "CreateCluster", command: "createCluster"},
		{name: "AddMember", command: "addMember 10.10.10.13", loaded: true},
		{name: "RemoveLeader", command: "removeMember LEADER", loaded: true},
		{name: "RollingRestart", command: "restart", loaded: true},
	}
}

// byHand makes invocations run the manual runbook in place of etcdrill.
func (s *executor) byHand(invocations []invocation, sshConfig string) ([]invocation, error) {
	program := s.dir.path("runbook.sh")
	for i := range invocations {
		invocations[i].program = program
		invocations[i].begin = func(context.Context, []string) (err error) {
			members := s.intended
			if len(members) == 0 {
				members, err = s.rig.Hosts()
			}
			s.env = map[string]string{"SSH_CONFIG": sshConfig, "MEMBERS": strings.Join(members, " ")}
			s.apart = true // the runbook does not edit the inventory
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
