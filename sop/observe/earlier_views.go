package observe

import (
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// storeView stores v as the last observation. It first merges in the newer host data of concurrent
// observations.
func (s *Observer) storeView(v *view.View) {
	s.mu.Lock()
	defer s.mu.Unlock()
	merged := false
	for i, h := range v.Hosts {
		if o, ok := s.lastView.Host(h.Name); ok && o.LastObserved().After(h.LastObserved()) {
			v.Hosts[i], merged = o, true
		}
	}
	if merged {
		*v = view.WithInstallations(*v, member.AsFound)
	}
	view.RememberSetAside(v, s.lastView)
	s.lastView = *v
}

// LastObservation returns the last observation.
func (s *Observer) LastObservation() view.View {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lastView
}

// sampleLags records each learner's lag behind the leader, one sample per observation. The
// samples of a learner that does not respond are discarded.
func (s *Observer) sampleLags(v view.View) map[uint64][]uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	leader, ok := v.Leader()
	kept := map[uint64][]uint64{}
	for _, m := range v.Learners() {
		l := v.LookOf(m.ID)
		if !ok || !v.Alive(m) {
			continue
		}
		var lag uint64
		if head := v.LookOf(leader.ID).Index; head > l.Applied {
			lag = head - l.Applied
		}
		all := append(slices.Clone(s.learnerLags[m.ID]), lag)
		kept[m.ID] = all[max(0, len(all)-guard.LagSamples):]
	}
	s.learnerLags = kept
	return kept
}

// ProgressGap is the minimum interval between two observations that distinguishes progress from a
// stall.
const ProgressGap = time.Second

// earlierViews returns the observation to compare v with, which is the newest one that is at least a
// second older, and stores v for later calls. If none is that old, it returns the first
// observation instead.
func (s *Observer) earlierViews(v view.View) (found, first *view.View) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range s.recentViews {
		if v.Taken.Sub(s.recentViews[i].Taken) < ProgressGap {
			break
		}
		found = &s.recentViews[i]
	}
	if found == nil && len(s.recentViews) > 0 {
		first = &s.recentViews[0]
	}
	young := slices.IndexFunc(s.recentViews, func(o view.View) bool { return v.Taken.Sub(o.Taken) < ProgressGap })
	if young < 0 {
		young = len(s.recentViews)
	}
	s.recentViews = append(slices.Clone(s.recentViews[max(0, young-1):]), v)
	return found, first
}
