package twin

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/capture"
	"github.com/etcdrill/etcdrill/sop/view"
)

func (t *Twin) hostsWhere(is func(capture.Host) bool) []capture.Host {
	return slices.DeleteFunc(slices.Clone(t.Hosts), func(h capture.Host) bool { return !is(h) })
}

// Members returns the hosts in the member list.
func (t *Twin) Members() []capture.Host {
	return t.hostsWhere(func(h capture.Host) bool { return h.Member != nil })
}

// isInitialMember reports whether a host is a first member of the twin's cluster. A former member is,
// so that it has data of that cluster.
func isInitialMember(h capture.Host) bool {
	if h.Member != nil {
		return !h.Member.Learner && !h.Member.Unstarted
	}
	hasClusterData := h.Data != "" && h.Data != capture.Foreign
	return hasClusterData || has(h, capture.SetAside)
}

// Works reports whether a host has a voter that serves.
func Works(h capture.Host) bool {
	isVoter := h.Member != nil && isInitialMember(h)
	runs := h.Service == capture.Running && h.Reach != capture.Down
	hasValidData := h.Data == capture.Own || h.Data == capture.Deleted // etcd keeps its files open
	return isVoter && runs && hasValidData
}

func hasStartableUnit(h capture.Host) bool { return h.Service != "" && h.Service != capture.Masked }

// Broken returns the members that are not voters in good order.
func (t *Twin) Broken() []capture.Host {
	return slices.DeleteFunc(t.Members(), t.isHealthy)
}

func (t *Twin) isHealthy(h capture.Host) bool {
	answersAdmin := h.Reach == "" || h.Reach == capture.NoSSH
	return t.isInMajority(h) && answersAdmin && !t.hasExpiredCert(h)
}

func (t *Twin) isInMajority(h capture.Host) bool {
	return Works(h) && t.connectedVoters(h) >= t.quorum()
}

func (t *Twin) hasExpiredCert(h capture.Host) bool {
	return !h.CertificateExpires.IsZero() && h.CertificateExpires.Before(t.Taken)
}

func (t *Twin) quorum() int {
	voters := slices.DeleteFunc(t.Members(), func(h capture.Host) bool { return h.Member.Learner })
	return view.Quorum(len(voters))
}

// connectedVoters counts the working voters that a host is connected to, including its own.
func (t *Twin) connectedVoters(h capture.Host) int {
	return len(t.hostsWhere(func(o capture.Host) bool {
		return Works(o) && !slices.Contains(h.CutOff, o.Name) && !slices.Contains(o.CutOff, h.Name)
	}))
}

// HasQuorum reports whether a working voter is connected to a majority.
func (t *Twin) HasQuorum() bool {
	return slices.ContainsFunc(t.Hosts, t.isInMajority)
}

// Alarmed reports whether a member has an alarm.
func (t *Twin) Alarmed() bool {
	return slices.ContainsFunc(t.Members(), func(h capture.Host) bool { return len(h.Member.Alarms) > 0 })
}
