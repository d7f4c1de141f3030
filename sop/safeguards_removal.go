package sop

import "slices"

// Variants of the cluster's safeguards, so that a broken member cannot block its own removal.

// nothingBeside is nothingPending for the removal of m. Other members may be pending
// if m is pending too, or else two of them would block each other. Learners may be pending
// if m is dead or gone, because none of them can be promoted before.
func nothingBeside(m Member) Safeguard {
	s := nothingPending()
	s.Holds = func(v View) error {
		now, listed := v.ByID(m.ID)
		switch {
		case listed && now.pends():
			return nil
		case !listed || !v.counts(now):
			v.Members = v.Voters()
		}
		return nothingPending().Holds(v)
	}
	return s
}

// votersAdmit is mayAdminister for work that only needs the voters, except those on the
// given hosts. A learner with other authentication settings rejects every user.
func votersAdmit(except ...string) Safeguard {
	return ignoring(mayAdminister(), func(v View, l Look) bool {
		return v.Exists() && !slices.ContainsFunc(v.Voters(), func(m Member) bool {
			return !slices.Contains(except, v.HostOf(m)) && v.LookOf(m.ID).Endpoint == l.Endpoint
		})
	})
}

// ignoringStranger is oneCluster for the removal of a pending member from a host. Started
// with a wrong configuration, its etcd may have founded a cluster of its own. A voter on
// that host is still checked.
func ignoringStranger(name string) Safeguard {
	return ignoring(oneCluster(name), func(v View, l Look) bool {
		m, listed := v.At(name)
		return l.Host == name && l.Answers() && l.ClusterID != v.ClusterID() && (!listed || m.pends())
	})
}

// ignoring hides some members' answers from a safeguard.
func ignoring(s Safeguard, hidden func(View, Look) bool) Safeguard {
	holds := s.Holds
	s.Holds = func(v View) error {
		v.Looks = slices.DeleteFunc(slices.Clone(v.Looks), func(l Look) bool { return hidden(v, l) })
		return holds(v)
	}
	return s
}
