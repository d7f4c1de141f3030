package rules

import (
	"fmt"
	"slices"
	"strings"
)

// A ListedMember is an entry of the member list.
type ListedMember struct {
	ID                   uint64
	Name                 string // empty until it has started
	PeerURLs, ClientURLs []string
	IsLearner            bool
}

// A MemberList is the member list, and the host that a rule is about.
type MemberList struct {
	Members       []ListedMember
	Host, PeerURL string
}

func (l MemberList) isOfHost(m ListedMember) bool { return slices.Contains(m.PeerURLs, l.PeerURL) }

func (l MemberList) entryOfHost() (_ ListedMember, found bool) {
	if i := slices.IndexFunc(l.Members, l.isOfHost); i >= 0 {
		return l.Members[i], true
	}
	return ListedMember{}, false
}

// IsVoter requires that the host has a voter before clients are configured with it.
func IsVoter(l MemberList) error {
	if m, found := l.entryOfHost(); !found || m.IsLearner {
		return fmt.Errorf("clients are about to be configured with %s, which is not a voter", l.Host)
	}
	return nil
}

// OneLearner requires that the host was added as a learner, and that no other member is a learner or has not started.
func OneLearner(l MemberList) error {
	for _, m := range l.Members {
		isPending := m.IsLearner || m.Name == ""
		switch {
		case l.isOfHost(m) && !m.IsLearner:
			return fmt.Errorf("%s was added as a voter, not as a learner", l.Host)
		case !l.isOfHost(m) && isPending:
			return fmt.Errorf("member %x is pending at the same time", m.ID)
		}
	}
	return nil
}

// StaysOut requires that a former member has not rejoined.
func StaysOut(l MemberList) error {
	if m, found := l.entryOfHost(); found {
		return fmt.Errorf("the old member on %s is in the member list again, as %x", l.Host, m.ID)
	}
	return nil
}

// LikeSiblings requires that a member has the name and the URLs of its layout. differences are those between its
// installation and the first member's.
func LikeSiblings(l MemberList, name, clientURL string, differences []string) error {
	differences = slices.Clone(differences)
	switch m, found := l.entryOfHost(); {
	case !found:
		differences = append(differences, "no member has the peer URL "+l.PeerURL)
	case m.Name != name || !slices.Equal(m.ClientURLs, []string{clientURL}):
		differences = append(differences, fmt.Sprintf("it is %s at %v, expected %s at %s", m.Name, m.ClientURLs, name, clientURL))
	}
	if len(differences) > 0 {
		return fmt.Errorf("the member on %s differs from the layout: %s", l.Host, strings.Join(differences, "; "))
	}
	return nil
}

// MemberCount requires a number of hosts.
func MemberCount(hosts []string, want int) error {
	if len(hosts) != want {
		return fmt.Errorf("expected %d, found %d: %s", want, len(hosts), strings.Join(hosts, ", "))
	}
	return nil
}

// MembersOn requires exactly some hosts. Both lists are sorted.
func MembersOn(hosts, want []string) error {
	if !slices.Equal(hosts, want) {
		return fmt.Errorf("expected %s; found %s", strings.Join(want, ", "), strings.Join(hosts, ", "))
	}
	return nil
}

// EnoughVoters requires that 3 to 7 voters answer, or as many as a smaller cluster had.
func EnoughVoters(answering, had int) error {
	const most = 7
	switch {
	case answering == 0:
		return Undecided("no voter answers")
	case answering < min(had, 3) || answering > most:
		return fmt.Errorf("%d voters answer; the cluster had %d", answering, had)
	}
	return nil
}
