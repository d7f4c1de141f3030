package engine

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A pending update (AdminView.PendingUpdates) is a host whose endpoint lists could not be updated
// when the voters changed.

// recordPendingUpdates drops the pending updates that are done. If p changes the voters, it records
// one for each host that cannot be updated.
func recordPendingUpdates(s *observe.Observer, p plan.Procedure, v view.View) error {
	if !v.Exists() {
		return nil // without members there is no list to compare with
	}
	v.Admin.Removed, _, _ = s.StateDir().History().OfCluster(s.StateDir().RecordedClusterID()).Memberships() // include this run's removals: a file may list no other members
	if err := s.StateDir().RecordClientHosts(v); err != nil {
		return fmt.Errorf("record the hosts that have clients: %w", err)
	}
	pending := PendingUpdates(v)
	traits := plan.TraitsOf(p)
	changes := traits.ChangesVoters(v)
	for _, name := range plan.EndpointListHosts(v) {
		isMissed := changes && !v.Reaches(name)
		isLeftToUser := (changes || traits.RemovesHost) && NeedsManualEdit(v, name)
		if isMissed || isLeftToUser {
			pending = append(pending, name)
		}
	}
	slices.Sort(pending)
	pending = slices.Compact(pending)
	if slices.Equal(pending, v.Admin.PendingUpdates) {
		return nil
	}
	if len(pending) == 0 {
		return os.Remove(s.StateDir().PendingUpdatesPath())
	}
	if err := s.StateDir().WriteFile(s.StateDir().PendingUpdatesPath(), []byte(strings.Join(pending, "\n"))); err != nil {
		return fmt.Errorf("record the pending updates: %w", err)
	}
	return nil
}

// PendingUpdates returns the recorded hosts that still belong to the cluster or its
// clients, and that are not known to be up to date.
func PendingUpdates(v view.View) []string {
	if !v.Exists() || len(v.Admin.PendingUpdates) == 0 {
		return nil
	}
	hosts, steps := plan.EndpointListHosts(v), step.UpdateEndpoints(v, plan.EndpointChange{}).Steps()
	return slices.DeleteFunc(slices.Clone(v.Admin.PendingUpdates), func(name string) bool {
		if !slices.Contains(hosts, name) {
			return true
		}
		isPending := func(s plan.Step) bool { return s.Host == name && s.Until(v) != nil }
		return v.Reaches(name) && !NeedsManualEdit(v, name) && !slices.ContainsFunc(steps, isPending)
	})
}

// NeedsManualEdit reports whether a host has a client's file that does not list the right members,
// and that must be edited by hand. The file may list only members that were removed by runs
// from this admin host.
func NeedsManualEdit(v view.View, name string) bool {
	v.Admin.PendingUpdates = append(slices.Clone(v.Admin.PendingUpdates), name)
	return slices.ContainsFunc(append(plan.PatronictlFiles(name), plan.FoundClientFiles(v.HostOrZero(name))...), func(a plan.Refresh) bool {
		s, _ := plan.ListStatusOf(v, a)
		return s == plan.ListNotEditable
	})
}
