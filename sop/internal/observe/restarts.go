package observe

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/datadir"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// CheckRestarts checks every running voter. It reads the whole WAL on the hosts in thorough, and
// only the newest segment on the others.
func (s *Site) CheckRestarts(ctx context.Context, v view.View, thorough []string) view.View {
	all := map[string]view.RestartCheck{}
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, m := range view.MemberStatesWhere(v, func(m view.MemberState) bool {
		return m.Alive && !m.Member.Learner && m.Reachable && m.Unit.Active == "active"
	}) {
		wg.Go(func() {
			c := view.RestartCheck{Pid: m.Unit.PID}
			s.verifyWAL(ctx, v, m.Host, slices.Contains(thorough, m.Host), &c)
			s.trySettings(ctx, v, m, &c)
			mu.Lock()
			defer mu.Unlock()
			all[m.Host] = c
		})
	}
	wg.Wait()
	return s.AmendSurvey(v, func(found *view.CopySurvey) { found.Restarts = all })
}

func (s *Site) verifyWAL(ctx context.Context, v view.View, name string, whole bool, c *view.RestartCheck) {
	if health.DataNeedsRoot(v, name) && whole {
		c.Unchecked = append(c.Unchecked, "the WAL on "+name+" cannot be verified without root")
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
		c.Unchecked = append(c.Unchecked, fmt.Sprintf("%s on %s not verified; to verify the whole WAL: restart -plan -sudo", view.Pluralize(older, "older WAL segment"), name))
	}
	var first, second error
	if err == nil {
		first, err = datadir.Verify(ctx, h.Fetch, segments)
	}
	if first != nil {
		if err = Sleep(ctx, ProgressGap); err == nil {
			second, err = datadir.Verify(ctx, h.Fetch, segments)
		}
	}
	switch {
	case err != nil:
		c.Unchecked = append(c.Unchecked, fmt.Sprintf("the WAL on %s was not verified: %s", name, view.FirstLine(err.Error())))
	case second != nil && second.Error() == first.Error():
		c.WALDamage = strings.TrimPrefix(second.Error(), view.ErrLog.Error()+": ")
	}
}

// trySettings runs the host's etcd with the settings of its next start and without a data
// directory, unless the running process has started with the same.
func (s *Site) trySettings(ctx context.Context, v view.View, m view.MemberState, c *view.RestartCheck) {
	in, installed := view.InstallationOn(v, m.Host), view.HostOrZero(v, m.Host).Facts.Etcd.Version
	if err := guard.StartObstacle(v, m.Host, in.Next); err != nil && in.Problem == nil {
		c.SettingsError, c.Settings = plan.DescribeFound(err), in.Next.Values
		return
	}
	proven := guard.ConfigLoaded(m.Host)(v) == nil && !m.Unit.Stale && installed == m.Report.Version && (in.Running == nil || maps.Equal(in.Running.Values, in.Next.Values))
	if proven || in.Problem != nil || installed == "" || s.target != "" { // an upgrade tries the new binary
		return
	}
	trial, possible := versionTrial(view.SettingsReaderOn(v, m.Host), installed)
	h, err := s.HostConn(v.Spec(m.Host))
	if !possible || err != nil {
		return
	}
	ctx, stop := context.WithTimeout(ctx, s.Deadlines[plan.Inspecting])
	defer stop()
	facts, err := h.Look(ctx, host.Question{Trials: []host.Trial{trial}})
	const failed, panicked = 1, 2 // other statuses mean that etcd did not run to its end
	if err != nil || len(facts.Trials) == 0 || facts.Trials[0].Status != failed && facts.Trials[0].Status != panicked {
		c.Unchecked = append(c.Unchecked, "whether etcd on "+m.Host+" accepts its changed settings is not known: the trial start did not finish")
	} else if err := CheckSettingsTrial(v, m.Host, installed, facts.Trials[0]); err != nil {
		c.SettingsError, c.Settings = plan.DescribeFound(err), in.Next.Values
	}
}

// UncheckedRestarts says what CheckRestarts has left out.
func UncheckedRestarts(v view.View) (all []string) {
	for _, h := range v.Wanted.Hosts {
		all = append(all, view.RestartCheckOf(v, h.Name).Unchecked...)
	}
	return all
}

// RestartWarnings are for a plan that stops the member on a host, and keeps it in the cluster.
func RestartWarnings(v view.View, name string) []string {
	c := view.RestartCheckOf(v, name)
	if why := cmp.Or(view.DataLossAtRestart(v, name), c.SettingsError); why != "" {
		return []string{"as it is now, the member on " + name + " will not start again: " + why}
	}
	return c.Unchecked
}
