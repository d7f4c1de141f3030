package sop

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
)

// settleDebts remembers the hosts whose references could not be refreshed, and
// forgets those that are up to date again.
func (s *Site) settleDebts(v View) error {
	v.Admin.Removed, _, _ = s.past() // in this run, too: they may be all that a file names
	owed := slices.DeleteFunc(slices.Clone(v.Admin.Debts), func(name string) bool {
		_, removed := v.Admin.Removed[name]
		return removed && !slices.Contains(v.referenceHosts(), name)
	})
	r := v.refreshmentOf(change{})
	for _, name := range v.referenceHosts() {
		h, ok := v.Host(name)
		switch {
		case !ok || !h.Reachable() || v.stubbornOn(name):
			owed = append(owed, name)
		case !slices.ContainsFunc(r.steps(), func(s Step) bool { return s.Host == name && s.Until(v) != nil }):
			owed = slices.DeleteFunc(slices.Clone(owed), func(o string) bool { return o == name })
		}
	}
	slices.Sort(owed)
	if owed = slices.Compact(owed); slices.Equal(owed, v.Admin.Debts) {
		return nil
	}
	if len(owed) == 0 {
		return os.Remove(s.debtsPath())
	}
	if err := s.noteIn(s.debtsPath(), []byte(strings.Join(owed, "\n"))); err != nil {
		return fmt.Errorf("remember what is owed: %w", err)
	}
	return nil
}

// stubbornOn reports whether a host has a client's file that only a person can
// edit, and that does not name the members as it should. Those that were removed from
// here may be all that it names.
func (v View) stubbornOn(name string) bool {
	v.Admin.Debts = append(slices.Clone(v.Admin.Debts), name)
	for _, f := range []File{PatroniConf, VIPConf, PatronictlConf} {
		paths := []string{f.Path()}
		if f == PatronictlConf {
			paths = []string{config.PatronictlPath, config.PatronictlInfraPath}
		}
		for _, path := range paths {
			if s, _ := v.standingOf(Refresh{Host: name, File: f, At: path}); s == stubborn {
				return true
			}
		}
	}
	return false
}
