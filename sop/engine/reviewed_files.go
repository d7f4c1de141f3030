package engine

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/rules"
	"github.com/etcdrill/etcdrill/sop/view"
)

// The hash of a plan covers the files that its restarts bring into effect, but it is checked only when the run begins.
// A run can take an hour. So a reviewed run remembers what each member would start with, and looks again before it
// stops or starts that member. Only the run's own actions may have changed it.

// ErrEditedSinceReview means that a member's files have changed during a reviewed run.
var ErrEditedSinceReview = fmt.Errorf("%w: a member's files have changed since the review", plan.ErrRefused)

// reviewedFiles is shared by the lanes of a run, and by the parts of a Sequence.
type reviewedFiles struct {
	mu      sync.Mutex
	byHost  map[string]startState
	foreign map[string][]string // what somebody else has changed on each host
}

// A startState has the settings, the files and the version with which a member would start.
// Its values may be secret, and only its keys are printed.
type startState map[string]string

func newReviewedFiles(v view.View) *reviewedFiles {
	f := &reviewedFiles{byHost: map[string]startState{}, foreign: map[string][]string{}}
	for _, m := range v.Members {
		if state, isKnown := startStateOn(v, v.HostOf(m)); isKnown {
			f.byHost[v.HostOf(m)] = state
		}
	}
	return f
}

func startStateOn(v view.View, name string) (state startState, isKnown bool) {
	h := v.HostOrZero(name)
	if !v.Reaches(name) || rules.SettingsNeedRoot(v, name) {
		return nil, false
	}
	state = startState{"the version of etcd": h.Facts.Etcd.Version}
	for _, line := range rules.DescribeSettings(view.InstallationOn(v, name).Next.Values, nil) {
		key, value, _ := strings.Cut(line, "=")
		state[key] = value
	}
	for _, file := range rules.FilesReadAtStart(v, name) {
		if f := h.Facts.Files[file]; f.Exists {
			state[file] = rules.DigestOf(f)
		}
	}
	return state, true
}

func (s startState) differencesFrom(other startState) (names []string) {
	for _, name := range slices.Sorted(maps.Keys(view.MergeFacts(s, other))) {
		if s[name] != other[name] {
			names = append(names, name)
		}
	}
	return names
}

// watchedAmong returns the hosts whose files some steps may change. A function of the user's may change any.
func (f *reviewedFiles) watchedAmong(steps []numberedStep, v view.View) (hosts []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, s := range steps {
		if e, _ := plan.EffectOf[plan.ChangesMember](s.Act, v); e.Change == plan.Leaves {
			delete(f.byHost, e.Host)
		}
		opaque, isOpaque := plan.EffectOf[plan.Opaque](s.Act, v)
		if isOpaque && opaque.Host == "" {
			return slices.Sorted(maps.Keys(f.byHost))
		}
		unit, _ := plan.EffectOf[plan.ChangesUnit](s.Act, v)
		loadsUnitFiles := unit.Verb != "" && !unit.Starts() && !unit.EndsProcess()
		mayChange := isOpaque || loadsUnitFiles || len(plan.ChangedPaths(s.Act, v)) > 0
		if name := plan.HostOfAct(s.Act); mayChange && f.byHost[name] != nil {
			hosts = textfmt.AppendNew(hosts, name)
		}
	}
	return hosts
}

// update takes a host's present state. Unless the run has just acted there, each difference is somebody else's.
func (f *reviewedFiles) update(v view.View, name string, isOwn bool) {
	now, isKnown := startStateOn(v, name)
	f.mu.Lock()
	defer f.mu.Unlock()
	before := f.byHost[name]
	switch {
	case before == nil:
	case !isKnown && isOwn: // as after a reboot; what the action has left cannot be told from a later edit
		delete(f.byHost, name)
	case isKnown:
		if !isOwn {
			f.foreign[name] = textfmt.AppendNew(f.foreign[name], now.differencesFrom(before)...)
		}
		f.byHost[name] = now
	}
}

func (f *reviewedFiles) foreignChangesOn(name string) []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.foreign[name]
}

// rereadFiles observes some hosts for reviewedFiles. The run's own view stays, because it may have more.
func (r *run) rereadFiles(ctx context.Context, hosts []string, isOwn bool) error {
	for _, name := range hosts {
		v, err := r.observer.Observe(ctx, view.Scope{Host: name, KeepsMembers: true})
		if err != nil {
			return err
		}
		r.reviewed.update(v, name, isOwn)
	}
	return nil
}

// withOwnChanges runs some steps, and accepts what they change in the members' files.
func (r *run) withOwnChanges(ctx context.Context, steps []numberedStep, run func() error) error {
	if r.reviewed == nil {
		return run()
	}
	hosts := r.reviewed.watchedAmong(steps, r.view)
	if err := r.rereadFiles(ctx, hosts, false); err != nil {
		return err
	}
	if err := run(); err != nil {
		return err
	}
	return r.rereadFiles(ctx, hosts, true)
}

// checkReviewedFiles returns an error if an action would stop or start a member whose files somebody has changed.
// A clean-up is not checked: it starts a member that the run has stopped.
func (r *run) checkReviewedFiles(ctx context.Context, a plan.Act) error {
	unit, _ := plan.EffectOf[plan.ChangesUnit](a, r.view)
	stopsOrStarts := unit.IsEtcd && (unit.EndsProcess() || unit.Starts())
	isCleanUp := r.part != nil && r.part.isCleanUp
	if r.reviewed == nil || !stopsOrStarts || isCleanUp {
		return nil
	}
	if err := r.rereadFiles(ctx, []string{unit.Host}, false); err != nil {
		return err
	}
	changed := r.reviewed.foreignChangesOn(unit.Host)
	if len(changed) == 0 {
		return nil
	}
	return fmt.Errorf("%w, and its next start would bring that into effect. On %s: %s",
		ErrEditedSinceReview, unit.Host, strings.Join(changed, ", "))
}
