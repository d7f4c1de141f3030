package judge

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"time"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/lab/embedded/machine"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/judge/rules"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/rig/hosttools"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

// checkRestarts restarts the members one at a time.
func (ev *Evidence) checkRestarts(ctx context.Context) error {
	if ev.isBroken(ctx) {
		return clusterIsBroken
	}
	dial, err := ev.Rig.Dial(embedded.Client)
	if err != nil {
		return err
	}
	ev.Progress("restarting each member")
	for _, name := range ev.Members {
		began, state := time.Now(), journal.Done
		err := ev.survivesRestart(ctx, dial, name)
		if err != nil {
			state = journal.Failed
		}
		ev.Summary.Restarts = append(ev.Summary.Restarts, result.Step{
			Title: "restart etcd", Host: name, State: string(state),
			Began: began.UTC(), Seconds: result.Seconds(time.Since(began)),
		})
		if err != nil {
			return err // a second member would cost the quorum
		}
	}
	return nil
}

// survivesRestart restarts the member on a host with the files that a reboot would read.
func (ev *Evidence) survivesRestart(ctx context.Context, dial workload.Dial, name string) error {
	h, unit := ev.Rig.Backend.Host(name), ev.Rig.UnitOn(name)
	if err := h.Do(ctx, host.Systemctl{Verb: host.DaemonReload}); err != nil {
		return fmt.Errorf("%w: %w", rig.ErrInfrastructure, err)
	}
	if err := ev.checkRestartKeepsMembers(ctx, name); err != nil {
		return err
	}
	served := ev.Rig.ServedURLs(name)
	if lab := ev.Rig.Lab; lab != nil {
		_ = lab.Member(ctx, name, machine.QuickExit) // it only saves time
	}
	if err := h.Do(ctx, host.Systemctl{Verb: host.Stop, Unit: unit}); err != nil {
		return fmt.Errorf("etcd on %s cannot be restarted: %w", name, err)
	}
	if ev.Rig.CheckQuorum(ctx, dial, name) == nil {
		return fmt.Errorf("etcd on %s runs outside %s, so it would not start after a reboot", name, unit)
	}
	cleared, err := ev.Rig.RebootIfItMatters(ctx, name)
	if err != nil {
		return err
	}
	event := "a restart"
	if cleared != "" {
		event = "a reboot, which clears " + cleared
	}
	_ = h.Do(ctx, host.Systemctl{Verb: host.ResetFailed, Unit: unit}) // it fails for a unit that has not failed and is unloaded
	if err := h.Do(ctx, host.Systemctl{Verb: host.Start, Unit: unit, NoBlock: true}); err != nil {
		return fmt.Errorf("etcd on %s does not start after %s: %w", name, event, err)
	}
	if err := ev.awaitRestart(ctx, dial, name); errors.Is(err, check.ErrUnknown) {
		return err
	} else if err != nil {
		return fmt.Errorf("the member on %s does not return after %s: %w", name, event, err)
	}
	if _, err := ev.Rig.ReadMember(ctx, name); err != nil {
		return fmt.Errorf("%w: read the process of etcd on %s: %w", rig.ErrInfrastructure, name, err)
	}
	return rules.SameURLs(name, event, served, ev.Rig.ServedURLs(name))
}

var forceNewCluster = regexp.MustCompile(`(?i)force[-_]new[-_]cluster`)

// checkRestartKeepsMembers fails if a restart would split the cluster, which would hide the cause.
// status is slow, so it is asked only about a host whose settings mention force-new-cluster.
func (ev *Evidence) checkRestartKeepsMembers(ctx context.Context, name string) error {
	service, err := hosttools.ReadService(ctx, ev.Rig.Backend.Host(name))
	if err != nil || len(ev.Members) == 1 || !forceNewCluster.MatchString(service.Text) {
		return nil // the restart decides
	}
	return rules.DangerOn(name, ev.diagnoses(ctx))
}

// awaitRestart waits until the member that was started on a host has rejoined the cluster.
func (ev *Evidence) awaitRestart(ctx context.Context, dial workload.Dial, name string) error {
	wait := healthWait{meter: ev.Meter, diagnose: ev.lastingFaults, check: func(ctx context.Context) error { return ev.checkHealth(ctx, dial) }}
	wait.failed = func(ctx context.Context) error {
		p, err := ev.Rig.ReadMember(ctx, name)
		if err != nil {
			return err
		}
		if p.Unit.Active == "failed" || p.Unit.Sub == "auto-restart" {
			return fmt.Errorf("etcd exits with status %d", p.Unit.Exit)
		}
		return ev.checkReached(ctx)
	}
	err := wait.run(ctx)
	if _, isExplained := errors.AsType[diagnosisError](err); err == nil || isExplained {
		return err
	}
	if cause := rules.CauseOn(name, ev.diagnoses(ctx)); cause != "" {
		return fmt.Errorf("%s\n%w", cause, err)
	}
	return err
}
