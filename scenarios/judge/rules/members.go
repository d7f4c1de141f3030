package rules

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdrill/etcdrill/scenarios/result/wording"
)

// A MemberStatus is what the member on a host says about itself.
type MemberStatus struct {
	Host string
	Err  error // why it has not answered; the other fields are then zero

	ID, Leader, Term uint64
	Version          string
	Errors           []string
	Size, SizeInUse  int64 // of the database, in bytes
}

// Leads reports whether the member says that it is the leader.
func (m MemberStatus) Leads() bool { return m.Err == nil && m.Leader == m.ID }

func (m MemberStatus) silence() error { return fmt.Errorf("query the member on %s: %w", m.Host, m.Err) }

// Healthy requires that all members answer, and agree on a leader.
func Healthy(members []MemberStatus) error {
	var ill []wording.HostText
	var leaders []uint64
	for _, m := range members {
		leaders = append(leaders, m.Leader)
		if m.Err != nil {
			ill = append(ill, wording.HostText{Host: m.Host, Text: fmt.Sprintf("the member on %s: %v", m.Host, m.Err)})
		}
	}
	leaders = slices.Compact(leaders)
	switch {
	case len(ill) > 0:
		return errors.New(strings.Join(wording.FoldHosts(ill), "; "))
	case len(leaders) != 1 || leaders[0] == 0:
		return errors.New("the members do not agree on a leader")
	}
	return nil
}

// An AlarmError is an alarm that the member on a host reports.
type AlarmError struct{ host, alarm string }

func (e AlarmError) Error() string { return e.host + " says: " + e.alarm }

// NoAlarm requires that no member reports an alarm.
func NoAlarm(members []MemberStatus) error {
	for _, m := range members {
		if m.Err != nil {
			return m.silence()
		}
		for _, text := range m.Errors {
			if strings.Contains(text, "alarm:") {
				return AlarmError{m.Host, text}
			}
		}
	}
	return nil
}

// AllRunVersion requires that every member runs a version.
func AllRunVersion(members []MemberStatus, version string) error {
	for _, m := range members {
		if m.Err != nil {
			return m.silence()
		}
		if m.Version != version {
			return fmt.Errorf("the member on %s runs etcd %s", m.Host, m.Version)
		}
	}
	return nil
}

// UnusedSpaceBelow requires that a member's database has fewer unused bytes than a limit. A member need not
// answer if a fault has made it unreachable.
func UnusedSpaceBelow(m MemberStatus, limit int64, isUnreachable bool) error {
	switch {
	case m.Err != nil && !isUnreachable:
		return Undecided("the member on %s does not answer: %v", m.Host, m.Err)
	case m.Err == nil && m.Size-m.SizeInUse >= limit:
		return fmt.Errorf("the database on %s has %d bytes, %d of which are in use", m.Host, m.Size, m.SizeInUse)
	}
	return nil
}

// NotLeader fails if a member is the leader, and has been since the term in which the run began. A leader of a
// later term may have been elected after etcdrill's last observation. The others count only if it is silent.
func NotLeader(m MemberStatus, others []MemberStatus, startTerm uint64) error {
	switch {
	case m.Err != nil && !slices.ContainsFunc(others, MemberStatus.Leads):
		return Undecided("the member on %s does not answer, and no other is the leader", m.Host)
	case m.Leads() && m.Term <= startTerm:
		return fmt.Errorf("%s is the leader, and is about to be stopped or removed", m.Host)
	}
	return nil
}

// LearnerAnswers requires that a learner answers before its promotion. etcd itself allows the promotion
// of a learner that was stopped after it caught up.
func LearnerAnswers(m MemberStatus) error {
	if m.Err != nil {
		return fmt.Errorf("the learner on %s, which is about to be promoted, does not answer: %w", m.Host, m.Err)
	}
	return nil
}

// Election requires a higher raft term than before. A term is 0 if no member has answered.
func Election(before, after uint64) error {
	switch {
	case before == 0:
		return Undecided("no member reported its raft term before the run")
	case after == 0:
		return Undecided("no member reports its raft term")
	case after <= before:
		return fmt.Errorf("the raft term is still %d", after)
	}
	return nil
}

// Compacted judges the answer of a member to a read of revision 1.
func Compacted(name string, answer error) error {
	switch {
	case errors.Is(answer, rpctypes.ErrCompacted):
		return nil
	case answer == nil:
		return fmt.Errorf("the member on %s still has revision 1", name)
	}
	return Undecided("read revision 1 on %s: %v", name, answer)
}

// AnswerWithoutUser judges the answer of a member to a request without credentials.
func AnswerWithoutUser(name string, answer, want error) error {
	if !errors.Is(answer, want) {
		return fmt.Errorf("a request without credentials to the member on %s returns %v, expected %v", name, answer, want)
	}
	return nil
}
