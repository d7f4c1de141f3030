package judge

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/etcdrill/etcdrill/internal/parallel"
	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/judge/rules"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/sop/host"
)

const (
	// healthLimit is the time that a cluster has to become healthy, without the lab's stalls.
	healthLimit = 60 * time.Second
	// diagnoseEvery is how often status is asked whether that wait can still succeed.
	diagnoseEvery = 5 * time.Second
	pollEvery     = 100 * time.Millisecond
)

func (ev *Evidence) checkRecovers(ctx context.Context) error {
	return ev.WaitForRecovery(ctx, ev.Scope.Restarts || ev.Scope.IsFile)
}

// FailedToRecover reports whether cluster-recovers was checked, and has not passed.
func (ev *Evidence) FailedToRecover() bool {
	return slices.ContainsFunc(ev.Summary.Checks, func(f result.Finding) bool {
		return f.Checker == RecoversCheck && f.Verdict != result.Pass
	})
}

// WaitForRecovery waits until every intended member responds, all agree on a leader, and each can
// reach a quorum. With askStatus, it gives up as soon as status shows that waiting cannot help.
// It then waits for the members' hosts.
func (ev *Evidence) WaitForRecovery(ctx context.Context, askStatus bool) error {
	dial, err := ev.Rig.Dial(embedded.Client)
	if err != nil {
		return err
	}
	wait := healthWait{meter: ev.Meter, check: func(ctx context.Context) error { return ev.checkHealth(ctx, dial) }}
	if askStatus {
		wait.diagnose = ev.lastingFaults
	}
	if len(ev.Quorum.Scripts) > 0 {
		wait.failed = ev.checkReached
	}
	if err := wait.run(ctx); err != nil {
		found, _ := errors.AsType[diagnosisError](err)
		ev.recoveryFault = found.Diagnosis
		return notRecovered(err)
	}
	ev.awaitHosts(ctx)
	return nil
}

const notRecoveredText = "the cluster did not recover"

func notRecovered(why error) error { return fmt.Errorf("%s: %w", notRecoveredText, why) }

// awaitHosts waits until the lab can log in to the hosts of the members. After a reboot, etcd may serve before
// sshd does.
func (ev *Evidence) awaitHosts(ctx context.Context) {
	hosts := ev.MembersWithout(ev.Damage.Unreachable...)
	allAnswer := func(ctx context.Context) error {
		return parallel.Each(hosts, func(name string) error {
			_, err := ev.Rig.Backend.Host(name).Look(ctx, host.Question{})
			return err
		})
	}
	_ = healthWait{meter: ev.Meter, check: allAnswer}.run(ctx) // the check that needs such a host reports it
}

// checkReached returns an error if the lab has no way to talk to a member that runs. Waiting does not change that.
func (ev *Evidence) checkReached(ctx context.Context) error {
	if ev.Rig.Unreached(ev.Members) == nil {
		return nil
	}
	ev.Rig.ReadMembers(ctx, ev.withoutLost(ev.Members)) // the process may have been replaced since
	if err := ev.Rig.Unreached(ev.Members); err != nil {
		return rules.Undecided("%v", err)
	}
	return nil
}

// isBroken reports whether the run has not passed, and has left the cluster unhealthy. The remaining
// checks then do not wait for the members.
func (ev *Evidence) isBroken(ctx context.Context) bool {
	if ev.FailedToRecover() {
		return true
	}
	if ev.Summary.Verdict == result.Pass {
		return false
	}
	dial, err := ev.Rig.Dial(embedded.Client)
	return err != nil || ev.checkHealth(ctx, dial) != nil
}

// checkHealth asks all members at once, and applies rules.Healthy. A member that cannot reach a quorum counts as silent.
func (ev *Evidence) checkHealth(ctx context.Context, dial workload.Dial) error {
	members := make([]rules.MemberStatus, len(ev.Members))
	var asking sync.WaitGroup
	for i, name := range ev.Members {
		asking.Go(func() {
			leader, err := ev.Rig.LeaderOf(ctx, dial, name)
			if err == nil {
				err = ev.Rig.CheckQuorum(ctx, dial, name)
			}
			members[i] = rules.MemberStatus{Host: name, Leader: leader, Err: err}
		})
	}
	asking.Wait()
	return rules.Healthy(members)
}
