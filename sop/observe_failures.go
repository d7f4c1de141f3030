package sop

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/etcdrill/etcdrill/sop/host"
)

// Examine observes a cluster for Diagnose. If a member seems to have a problem, it
// observes again a second later, so that an election is not taken for a failure, and then
// collects the evidence of Investigate. It changes nothing.
func (s *Site) Examine(ctx context.Context) (View, error) {
	v, err := s.Observe(ctx, Scope{AllHosts: true, Hash: true, Disks: true, links: true})
	if err != nil {
		return v, err
	}
	v.examined = true
	slow := s.slowHosts(ctx, v)
	if len(slow) > 0 || v.Exists() && (!v.Linear || v.agreed() != nil || len(suspectLinks(v)) > 0 || sameList().Holds(v) != nil) {
		if err := sleep(ctx, apart); err != nil {
			return v, err
		}
		again, err := s.Observe(ctx, Scope{Disks: true, slowMembers: len(slow) > 0})
		if err != nil {
			return v, err
		}
		v = again.after(v)
		v.examined = true
		if v.slow = slow; !v.allServe() {
			v.slow = append(slow, s.slowHosts(ctx, v)...)
		} else if s.Now().Sub(again.Taken) < s.Deadlines[Looking] { // one late answer is not a failure
			v.slow = slices.DeleteFunc(slow, func(h string) bool { return v.LookAt(h).Fsync < time.Second })
		}
	}
	return s.Investigate(ctx, v), ctx.Err()
}

// allServe reports whether every member answers and follows the same leader.
func (v View) allServe() bool {
	return v.Linear && v.agreed() == nil && !slices.ContainsFunc(v.Members, func(m Member) bool { return !v.Alive(m) })
}

// Investigate returns v with what is too expensive to collect from a healthy cluster: the
// logs of members that do not answer, whether they answer on their own hosts, and which
// peer ports each host can reach. What a host does not report in time is left out. It also
// compares the copies of the data, and checks that the members would start again.
func (s *Site) Investigate(ctx context.Context, v View) View {
	if missing, _ := v.drift(); len(missing) > 0 {
		v.Admin.departing = s.departing()
	}
	v = s.surveyCopies(ctx, s.investigateHosts(ctx, v))
	var lost []string // the remedies set their data aside
	for _, state := range v.statesWhere(memberState.dataLost) {
		lost = append(lost, state.host)
	}
	return s.checkRestarts(ctx, s.checkWrites(ctx, v, lost), nil)
}

func (s *Site) investigateHosts(ctx context.Context, v View) View {
	if v.allServe() && len(suspectLinks(v)) == 0 {
		return v
	}
	ctx, stop := context.WithTimeout(ctx, s.Deadlines[Inspecting])
	defer stop()
	hosts := slices.Clone(v.Hosts)
	var wg sync.WaitGroup
	for i, hv := range hosts {
		spec, wanted := v.Wanted.Host(hv.Name)
		if !wanted || !hv.Reachable() {
			continue
		}
		q := v.evidenceFrom(hv.Name)
		if len(q.Journals)+len(q.Dial) == 0 {
			continue
		}
		wg.Go(func() {
			h, err := s.host(spec)
			if err != nil {
				return
			}
			if found, err := h.Look(ctx, q); err == nil {
				f := &hosts[i].Facts
				f.Journals, f.Dials, f.HTTP = found.Journals, kept(f.Dials, found.Dials), kept(f.HTTP, found.HTTP)
			}
		})
	}
	wg.Wait()
	v.Hosts = hosts
	return v
}

// evidenceFrom is what Investigate asks one host.
func (v View) evidenceFrom(name string) (q host.Question) {
	if l := v.LookAt(name); !l.Answers() {
		if l.Denied == "" {
			q.Journals = []string{v.unit(name)}
		}
		if l.Denied == "" && v.hostView(name).Facts.Units[v.unit(name)].Active == "active" {
			q.HTTP = []string{v.versionURL(name)}
		}
		return q
	}
	for _, h := range v.Wanted.Hosts {
		if _, listed := v.At(h.Name); listed && h.Name != name && (v.LookAt(h.Name).Leader == 0 || v.LookAt(name).Leader == 0 || len(suspectLinks(v)) > 0) {
			q.Dial = append(q.Dial, dialable(v.PeerURL(h.Name)))
		}
	}
	return q
}

// versionURL is a URL that a member answers without a quorum and without a user.
func (v View) versionURL(name string) string { return v.ClientURL(name) + "/version" }
