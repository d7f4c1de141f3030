package guard

import (
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/view"
)

// CompareStoredMembers returns an error that describes how the stored member list differs from the reported
// one, or nil if they are equal.
func CompareStoredMembers(s view.Stored, told []view.Member) error {
	for _, m := range s.Members {
		t, ok := view.MemberByID(told, m.ID)
		switch {
		case !ok:
			return fmt.Errorf("its database contains member %s (%s), which is not in the member list; "+
				"etcd 3.6 brings such a zombie member back (etcd#20967)", view.ID(m.ID), textfmt.OrNone(m.Name))
		case m.Learner && !t.Learner:
			return fmt.Errorf("its database stores member %s (%s) as a learner, although it was promoted; "+
				"etcd 3.6 demotes that member or fails to start (etcd#19557)", view.ID(m.ID), textfmt.OrNone(m.Name))
		case m.Learner != t.Learner:
			return fmt.Errorf("its database stores member %s (%s) as a voter, but the member list has it as a learner",
				view.ID(m.ID), textfmt.OrNone(m.Name))
		}
	}
	for _, t := range told {
		if !slices.ContainsFunc(s.Members, func(m view.StoredMember) bool { return m.ID == t.ID }) {
			return fmt.Errorf("its database lacks member %s (%s), which is in the member list",
				view.ID(t.ID), textfmt.OrNone(t.Name))
		}
	}
	return nil
}
