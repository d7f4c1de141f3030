package sop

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
	"github.com/etcdrill/etcdrill/sop/internal/settings"
)

// etcd reads its WAL and its settings only when it starts, so a member can serve for months with a
// fault that keeps it from starting again.

// A restartCheck says what would keep one running etcd process from starting again.
type restartCheck struct {
	pid       int
	walDamage string
	rejected  string          // what etcd says about the settings, if it rejects them
	settings  settings.Values // those that were tried
	unchecked []string
}

// restartCheckOf returns the result for the process that runs on a host now.
func restartCheckOf(v View, name string) restartCheck {
	if v.survey == nil || v.survey.restarts[name].pid != v.hostView(name).Facts.Units[v.unit(name)].PID {
		return restartCheck{}
	}
	return v.survey.restarts[name]
}

// checkRestarts checks every running voter. It reads the whole WAL on the hosts in thorough, and
// only the newest segment on the others.
func (s *Site) checkRestarts(ctx context.Context, v View, thorough []string) View {
	all := map[string]restartCheck{}
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, m := range v.statesWhere(func(m memberState) bool {
		return m.alive && !m.member.Learner && m.reachable && m.unit.Active == "active"
	}) {
		wg.Go(func() {
			c := restartCheck{pid: m.unit.PID}
			s.verifyWAL(ctx, v, m.host, slices.Contains(thorough, m.host), &c)
			s.trySettings(ctx, v, m, &c)
			mu.Lock()
			defer mu.Unlock()
			all[m.host] = c
		})
	}
	wg.Wait()
	return s.amendSurvey(v, func(found *copySurvey) { found.restarts = all })
}

func (s *Site) verifyWAL(ctx context.Context, v View, name string, whole bool, c *restartCheck) {
	if dataHidden(v, name) && whole {
		c.unchecked = append(c.unchecked, "the WAL on "+name+" cannot be verified without root")
	}
	if dataHidden(v, name) || lostAtRestart(v, name) != "" {
		return // status reports both
	}
	timeout := s.Deadlines[Inspecting]
	if whole {
		timeout = s.Deadlines[Starting]
	}
	ctx, stop := context.WithTimeout(ctx, timeout)
	defer stop()
	h, segments, err := s.walSegments(ctx, v, name)
	if older := len(segments) - 1; older > 0 && !whole {
		segments = segments[older:]
		c.unchecked = append(c.unchecked, fmt.Sprintf("%s on %s not verified; to verify the whole WAL: restart -plan -sudo", counted(older, "older WAL segment"), name))
	}
	var first, second error
	if err == nil {
		first, err = datadir.Verify(ctx, h.Fetch, segments)
	}
	if first != nil {
		if err = sleep(ctx, apart); err == nil {
			second, err = datadir.Verify(ctx, h.Fetch, segments)
		}
	}
	switch {
	case err != nil:
		c.unchecked = append(c.unchecked, fmt.Sprintf("the WAL on %s was not verified: %s", name, short(err.Error())))
	case second != nil && second.Error() == first.Error():
		c.walDamage = strings.TrimPrefix(second.Error(), ErrLog.Error()+": ")
	}
}

// trySettings runs the host's etcd with the settings of its next start and without a data
// directory, unless the running process has started with the same.
func (s *Site) trySettings(ctx context.Context, v View, m memberState, c *restartCheck) {
	in, installed := v.installation(m.host), v.hostView(m.host).Facts.Etcd.Version
	proven := hasReadItsConf(m.host)(v) == nil && !m.unit.Stale && installed == m.look.Version && (in.Running == nil || maps.Equal(in.Running.Values, in.Next.Values))
	if proven || in.Problem != nil || installed == "" || s.target != "" { // an upgrade tries the new binary
		return
	}
	trial, possible := trialOf(settingsReader(v, m.host), installed)
	h, err := s.host(v.Spec(m.host))
	if !possible || err != nil {
		return
	}
	ctx, stop := context.WithTimeout(ctx, s.Deadlines[Inspecting])
	defer stop()
	facts, err := h.Look(ctx, host.Question{Trials: []host.Trial{trial}})
	const failed, panicked = 1, 2 // other statuses mean that etcd did not run to its end
	if err != nil || len(facts.Trials) == 0 || facts.Trials[0].Status != failed && facts.Trials[0].Status != panicked {
		c.unchecked = append(c.unchecked, "whether etcd on "+m.host+" accepts its changed settings is not known: the trial start did not finish")
	} else if err := v.rejectedSettings(m.host, installed, facts.Trials[0]); err != nil {
		c.rejected, c.settings = found(err), in.Next.Values
	}
}

// uncheckedRestarts says what checkRestarts has left out.
func uncheckedRestarts(v View) (all []string) {
	for _, h := range v.Wanted.Hosts {
		all = append(all, restartCheckOf(v, h.Name).unchecked...)
	}
	return all
}

// restartWarnings are for a plan that stops the member on a host, and keeps it in the cluster.
func restartWarnings(v View, name string) []string {
	c := restartCheckOf(v, name)
	if why := cmp.Or(lostAtRestart(v, name), c.rejected); why != "" {
		return []string{"as it is now, the member on " + name + " will not start again: " + why}
	}
	return c.unchecked
}
