package judge

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/scenarios/judge/rules"
	"github.com/etcdrill/etcdrill/scenarios/judge/starvation"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
)

// StandingInspections returns the inspections that apply to every scenario that has members.
func StandingInspections() []Inspection {
	return []Inspection{
		NewInspection(bootCheck, startsAtBoot),
		NewInspection("same-quota", sameQuota),
		NewInspection("no-drop-in", noDropIn),
		NewInspection("data-kept", dataKept),
	}
}

// runStandingInspections holds a script to etcdrill's own conventions only if the scenario expects it
// to break them.
func (ev *Evidence) runStandingInspections(ctx context.Context) error {
	for _, i := range StandingInspections() {
		isConvention := i.Name != bootCheck
		switch {
		case ev.Scope.IsScript && isConvention && !slices.Contains(ev.Summary.ExpectedViolations, i.Name):
		case slices.Contains(ev.Damage.failedChecks, i.Name):
			ev.noteNotRun(inheritedFailure, i.Name)
		default:
			ev.Record(ctx, i.Name, ev.Inspect(ctx, i))
		}
	}
	return nil
}

func (ev *Evidence) runInspections(ctx context.Context) error {
	for _, i := range ev.Scope.Inspections {
		ev.Record(ctx, i.Name, ev.Inspect(ctx, i))
	}
	return nil
}

// NoAlarm checks that no member reports an alarm.
func NoAlarm(ctx context.Context, ev *Evidence) error {
	return rules.NoAlarm(ReadStatuses(ctx, ev.Rig, ev.Members))
}

func sameQuota(ctx context.Context, ev *Evidence) error {
	configurations := map[string]string{}
	for _, name := range ev.Members {
		content, _, err := ev.Rig.Backend.Read(ctx, name, ev.Rig.Paths(name).Conf)
		if err != nil {
			return err
		}
		configurations[name] = string(content)
	}
	return rules.SameQuota(configurations)
}

func noDropIn(ctx context.Context, ev *Evidence) error {
	found, err := findFiles(ctx, ev.Rig, ev.Members, func(string) []string { return []string{config.JoinDropInPath} })
	return cmp.Or(err, rules.NoFileLeft(found, config.JoinDropInPath))
}

func dataKept(ctx context.Context, ev *Evidence) error {
	found, err := findFiles(ctx, ev.Rig, ev.withoutLost(ev.FormerMembers), func(name string) []string {
		dir := ev.Rig.DataDir(name)
		return []string{filepath.Join(dir, host.AsidePrefix+"*", "*"), filepath.Join(dir, "member")}
	})
	return cmp.Or(err, rules.DataKept(found))
}

// An Inspection is a check that runs after all commands of a scenario have ended and the
// cluster has recovered.
// Make one with NewInspection.
type Inspection struct {
	Name  string
	check func(ctx context.Context, ev *Evidence) error
}

// NewInspection names a check of the evidence.
func NewInspection(name string, check func(ctx context.Context, ev *Evidence) error) Inspection {
	return Inspection{Name: name, check: check}
}

// Inspect runs an inspection, and returns what it found. If a request timed out while the lab was
// starved, it tries again.
func (ev *Evidence) Inspect(ctx context.Context, i Inspection) error {
	const attempts = 3
	for attempt := 1; ; attempt++ {
		began := time.Now()
		err := i.check(ctx, ev)
		if !errors.Is(err, context.DeadlineExceeded) || ctx.Err() != nil || !ev.Meter.StarvedSince(began) {
			return err
		}
		if attempt == attempts {
			return fmt.Errorf("%w: %w, but the lab was starved of CPU at that time", starvation.ErrStarved, err)
		}
	}
}

// ShellCheck passes if a shell command exits with status 0 on the lab's admin host.
func ShellCheck(name, dir, script string) Inspection {
	return NewInspection(name, func(ctx context.Context, ev *Evidence) error {
		return ev.Executor.MustSucceed(ctx, fmt.Sprintf("check-%d", len(ev.Summary.Checks)+1), script, dir)
	})
}
