package observe

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/datadir"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/observe/ask"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// CheckRestarts checks every running voter. It reads the whole WAL on the hosts in thorough, and
// only the newest segment on the others. Of a member that runs and does not answer, it checks the access
// to the files: etcd opens its certificate at each handshake.
func (s *Observer) CheckRestarts(ctx context.Context, v view.View, thorough []string) view.View {
	all := map[string]view.RestartCheck{}
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, m := range v.MemberStatesWhere(func(m view.MemberState) bool {
		return !m.Member.Learner && m.Reachable && m.Unit.Active == "active"
	}) {
		wg.Go(func() {
			c := view.RestartCheck{Pid: m.Unit.PID}
			if m.Alive {
				s.verifyWAL(ctx, v, m.Host, slices.Contains(thorough, m.Host), &c)
				s.trySettings(ctx, v, m, &c)
			} else if result, _ := s.TryAccess(ctx, v, v.SettingsReaderOn(m.Host)); result.Fault == view.FaultAccess {
				c.Fault, c.SettingsError = result.Fault, result.Found
			}
			mu.Lock()
			defer mu.Unlock()
			all[m.Host] = c
		})
	}
	wg.Wait()
	return s.AmendSurvey(v, func(found *view.CopySurvey) { found.Restarts = all })
}

func (s *Observer) verifyWAL(ctx context.Context, v view.View, name string, whole bool, c *view.RestartCheck) {
	if health.DataNeedsRoot(v, name) && whole {
		c.Unchecked = append(c.Unchecked, advice.NoteOn(name, "the WAL on %s cannot be verified without root", name))
	}
	if health.DataNeedsRoot(v, name) || view.DataLossAtRestart(v, name) != "" {
		return // status reports both
	}
	timeout := s.Deadlines[plan.Inspecting]
	if whole {
		timeout = s.Deadlines[plan.Starting]
	}
	ctx, stop := context.WithTimeout(ctx, timeout)
	defer stop()
	h, segments, err := s.walSegments(ctx, v, name)
	if older := len(segments) - 1; older > 0 && !whole {
		segments = segments[older:]
		unverified := advice.NoteOn(name, "%s on %s not verified", textfmt.Pluralize(older, "older WAL segment"), name)
		verify := advice.Restart().With(advice.FlagPlan).With(advice.FlagSudo)
		c.Unchecked = append(c.Unchecked, unverified.Advise("; to verify the whole WAL: %s", verify))
	}
	var damage error
	if err == nil {
		damage, err = datadir.Verify(ctx, h.Fetch, segments, func() error { return wait.Sleep(ctx, ProgressGap) })
	}
	switch {
	case err != nil:
		c.Unchecked = append(c.Unchecked, advice.NoteOn(name, "the WAL on %s was not verified: %s",
			name, textfmt.FirstLine(err.Error())))
	case damage != nil:
		c.WALDamage = strings.TrimPrefix(damage.Error(), datadir.ErrLog.Error()+": ")
	}
}

// trySettings runs the stages of a trial start that write nothing. etcd itself is left out if the running
// process has started with the same settings.
func (s *Observer) trySettings(ctx context.Context, v view.View, m view.MemberState, c *view.RestartCheck) {
	in, installed := view.InstallationOn(v, m.Host), v.HostOrZero(m.Host).Facts.Etcd.Version
	if in.Problem != nil {
		return
	}
	if err := cmp.Or(guard.CheckListenersOpen(v, m.Host, in.Next), guard.CheckPeersAllowed(v, m.Host, in.Next)); err != nil {
		c.Fault, c.SettingsError, c.Settings = view.FaultSettings, plan.DescribeFound(err), in.Next.Values
		return
	}
	proven := !v.ChangedSinceStart(m.Host, in.Conf) && !m.Unit.Stale && installed == m.Report.Version &&
		(in.Running == nil || maps.Equal(in.Running.Values, in.Next.Values))
	files := v.SettingsReaderOn(m.Host)
	result, err := s.TryAccess(ctx, v, files)
	skipped := result.Unchecked
	if !proven || s.run.TargetVersion != "" { // only then does a run need the last stage
		skipped = cmp.Or(skipped, ask.WhyNoServingTrial(files))
	}
	if problem := unusableBinary(v, m); problem != "" {
		result = guard.TrialResult{Fault: view.FaultPrerequisite, Found: problem}
	}
	if err == nil && result.Fault == view.NoFault && !proven && installed != "" && s.run.TargetVersion == "" { // an upgrade tries the new binary
		result, err = s.TryStart(ctx, v, ask.NextStart{Files: files, Program: in.Binary, Version: installed})
	}
	switch {
	case err != nil:
		result.Unchecked = textfmt.FirstLine(err.Error())
	case result.Fault == view.FaultPrerequisite:
		c.Fault, c.SettingsError = result.Fault, result.Found
	case result.Fault != view.NoFault:
		c.Fault, c.SettingsError, c.Settings = result.Fault, result.Found, in.Next.Values
	}
	if why := cmp.Or(result.Unchecked, skipped); why != "" {
		c.Unchecked = append(c.Unchecked,
			advice.NoteOn(m.Host, "whether etcd on %s starts with its files is not known: %s", m.Host, why))
	}
}

// unusableBinary says why the binary of a running member cannot be started again, or returns "".
func unusableBinary(v view.View, m view.MemberState) string {
	switch b := v.HostOrZero(m.Host).Facts.Etcd; {
	case b.Path == "" || b.Version != "" || !slices.Contains(m.Unit.Args, b.Path):
	case b.Problem == "":
		return b.Path + " does not exist"
	case member.Denied(b.Problem) && !health.DataNeedsRoot(v, m.Host):
		return b.Path + " is not executable"
	}
	return ""
}
