package sop

import (
	"fmt"
	"os"
	"slices"
	"strings"
)

// A pending update (AdminView.Debts) is a host whose endpoint lists could not be updated
// when the voters changed.

// settlePending drops the pending updates that are done. If p changes the voters, it records
// one for each host that cannot be updated.
func (s *Site) settlePending(p Procedure, v View) error {
	if !v.Exists() {
		return nil // without members there is no list to compare with
	}
	v.Admin.Removed, _, _ = s.past() // include this run's removals: a file may list no other members
	if err := s.recordClientHosts(v); err != nil {
		return fmt.Errorf("record the hosts that have clients: %w", err)
	}
	pending := v.pendingUpdates()
	traits := traitsOfProcedure(p)
	changes := traits.changesVoters(v)
	for _, name := range v.referenceHosts() {
		if h, ok := v.Host(name); changes && (!ok || !h.Reachable()) || (changes || traits.removesHost) && v.stubbornOn(name) {
			pending = append(pending, name)
		}
	}
	slices.Sort(pending)
	if pending = slices.Compact(pending); slices.Equal(pending, v.Admin.Debts) {
		return nil
	}
	if len(pending) == 0 {
		return os.Remove(s.debtsPath())
	}
	if err := s.noteIn(s.debtsPath(), []byte(strings.Join(pending, "\n"))); err != nil {
		return fmt.Errorf("record the pending updates: %w", err)
	}
	return nil
}

// pendingUpdates returns the recorded hosts that still belong to the cluster or its
// clients, and that are not known to be up to date.
func (v View) pendingUpdates() []string {
	if !v.Exists() || len(v.Admin.Debts) == 0 {
		return nil
	}
	hosts, steps := v.referenceHosts(), v.refreshmentOf(change{}).steps()
	return slices.DeleteFunc(slices.Clone(v.Admin.Debts), func(name string) bool {
		if !slices.Contains(hosts, name) {
			return true
		}
		h, ok := v.Host(name)
		return ok && h.Reachable() && !v.stubbornOn(name) && !slices.ContainsFunc(steps, func(s Step) bool { return s.Host == name && s.Until(v) != nil })
	})
}

// stubbornOn reports whether a host has a client's file that does not list the right members,
// and that must be edited by hand. The file may list only members that were removed by runs
// from this admin host.
func (v View) stubbornOn(name string) bool {
	v.Admin.Debts = append(slices.Clone(v.Admin.Debts), name)
	return slices.ContainsFunc(append(patronictlFiles(name), foundFiles(v.hostView(name))...), func(a Refresh) bool {
		s, _ := v.standingOf(a)
		return s == stubborn
	})
}
