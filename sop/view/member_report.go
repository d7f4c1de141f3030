package view

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/etcdclient"
)

// A Look is one member's report about itself and the cluster.
type Look struct {
	Endpoint string
	Host     string // inventory name of its host; empty if the host is not in the inventory
	Problem  string // etcd's error text if it did not respond; empty otherwise
	Denied   string // why it denies our user administrative access; empty if it does not, or was not queried

	ClusterID, MemberID uint64
	Leader              uint64 // member ID; zero if it has no leader
	Term                uint64
	Index, Applied      uint64 // raft index and applied index
	Version             string
	DBSize, DBUsed      int64 // backend size in bytes, allocated and in use
	Quota               int64 // bytes; zero if the member does not report it (3.5)
	Learner             bool
	Downgrading         bool     // a downgrade is in progress
	DowngradeTo         string   // target version of the downgrade
	Storage             string   // storage version of the backend; empty if the member does not report it (3.5)
	Cluster             string   // cluster version, if it was queried
	Stored              *Stored  // the member list in the backend; nil if not queried
	Alarms              []string // as Status returns them: "memberID:1 alarm:NOSPACE"
	Members             []Member // its own member list, read without a quorum; nil for a learner
	Revision            int64
	Compacted           int64  // last compacted revision; zero if there is none or it was not queried
	Hash                uint32 // HashKV at HashTo
	// HashSince is the compacted revision after which the hash begins: the one before
	// HashTo if the hash was cached, or HashTo itself on a member that has received a
	// snapshot since. Hashes of different ranges cannot be compared.
	HashSince  int64
	HashTo     int64 // the hashed revision: Compacted, or for a large database the previous compacted revision
	Hashed     bool
	Unhashed   string // why a requested hash is missing; empty otherwise
	Took       time.Duration
	Fsync      time.Duration // lower bound for the 99th percentile of its WAL fsync duration; zero if not queried
	Dependents *Dependents   // clients that depend on the cluster; nil if not queried
	Auth       *AuthState    // users and roles; nil if not queried or not reported
	Served     string        // fingerprint of the certificate that it presents; empty if not queried
	// HandshakeProblem says why the handshake for Served has failed.
	HandshakeProblem string
	Watches          *Watches // open on this member; nil if not queried or not reported

	ReportedHealth *etcdclient.Health // nil if not queried or not reported
	ReadProblem    string             // why a read of a key has failed; only status tries one

	isSeparate bool  // the answer is not from the inventory's cluster, whatever its ID; see ChooseCluster
	outsider   *Look // such an answer, if it was taken out of the reports
}

// Watches counts the open watches of a member.
type Watches struct {
	Open   int
	Behind int // how many are lagging
}

// Dependents describes the clients that use a cluster.
type Dependents struct {
	Keys     int64    // number of keys, without etcdrill's own
	Leased   []string // keys with a lease, such as leader keys; only the first few
	Watchers int      // open watches on the queried member; -1 if not reported
}

// Lines formats them for the terminal.
func (d Dependents) Lines() []string {
	lines := []string{fmt.Sprintf("keys: %d", d.Keys)}
	if d.Watchers >= 0 {
		lines = append(lines, fmt.Sprintf("open watches: %d", d.Watchers))
	}
	if len(d.Leased) > 0 {
		lines = append(lines, "leased keys: "+strings.Join(d.Leased, ", "))
	}
	return lines
}

// Answers reports whether the member answered.
func (l Look) Answers() bool { return l.Problem == "" }

// HasCorruptAlarm reports whether the member reports a CORRUPT alarm, during which it serves no
// clients.
func (l Look) HasCorruptAlarm() bool {
	return slices.ContainsFunc(l.Alarms, func(a string) bool { return ParseAlarm(a).Kind == "CORRUPT" })
}

// copyCostlyFields copies from the same member's recent report o the fields that are too expensive to
// query again.
func (l *Look) copyCostlyFields(o Look) {
	l.Denied, l.Compacted, l.Fsync = cmp.Or(l.Denied, o.Denied), cmp.Or(l.Compacted, o.Compacted), cmp.Or(l.Fsync, o.Fsync)
	l.Dependents, l.Watches = cmp.Or(l.Dependents, o.Dependents), cmp.Or(l.Watches, o.Watches)
	l.Auth, l.Served = cmp.Or(l.Auth, o.Auth), cmp.Or(l.Served, o.Served)
	if !l.Hashed && l.Unhashed == "" {
		l.Hash, l.HashSince, l.HashTo, l.Hashed, l.Unhashed = o.Hash, o.HashSince, o.HashTo, o.Hashed, o.Unhashed
	}
}

// copyCostlyFields copies from an earlier View what the same members reported there and were not
// queried for again.
func (v View) copyCostlyFields(earlier View) {
	for i, l := range v.Looks {
		isSameMember := func(o Look) bool {
			isReplaced := o.Answers() && l.Answers() && o.MemberID != l.MemberID
			return o.Endpoint == l.Endpoint && !isReplaced
		}
		if j := slices.IndexFunc(earlier.Looks, isSameMember); j >= 0 {
			v.Looks[i].copyCostlyFields(earlier.Looks[j])
		}
	}
}

// WithCostlyFields is copyCostlyFields on a copy of Looks. Lanes need the copy, because other lanes read the
// same slice as the Observer's last observation.
func WithCostlyFields(v View, earlier View) View {
	v.Looks = slices.Clone(v.Looks)
	v.copyCostlyFields(earlier)
	return v
}

// SizeInUse estimates how much of a member's database would remain after a defragmentation. Its own DBUsed
// is only an upper bound: it counts the pages that a compaction has freed until it writes while no older
// reader is open, and under NOSPACE it does not write. All voters have the same keys, so the figure of
// another voter is used if it is at most half as large.
func SizeInUse(v View, l Look) int64 {
	used := l.DBUsed
	for _, m := range v.LivingVoters() {
		other := v.LookOf(m.ID)
		if 2*other.DBUsed <= l.DBUsed {
			used = min(used, other.DBUsed)
		}
	}
	return used
}

// LookOf returns a member's report. If the member was not queried or did not answer, the
// Look has a Problem.
func (v View) LookOf(id uint64) Look {
	var found *Look
	for i := range v.Looks {
		switch l := &v.Looks[i]; {
		case !l.Answers() || l.MemberID != id:
		case found == nil, found.isSeparate && !l.isSeparate:
			found = l
		case l.isSeparate:
		case l.Host != found.Host: // one of them may be a clone
			if m, listed := v.ByID(id); listed && v.HostOf(m) == l.Host {
				found = l
			}
		}
	}
	if found != nil {
		return *found
	}
	if m, ok := v.ByID(id); ok {
		for _, l := range v.Looks {
			if slices.Contains(ReachableClientURLs(v, m), l.Endpoint) || l.Host != "" && l.Host == v.HostOf(m) {
				return l
			}
		}
		if !m.Started() {
			return Look{Problem: "it has not started yet"}
		}
	}
	return Look{Problem: "it was not queried"}
}

// LookAt returns the report of the member at a host's client URL.
func (v View) LookAt(name string) Look {
	url := v.ClientURL(name)
	for _, l := range v.Looks {
		if l.Endpoint != url {
			continue
		}
		if !l.Answers() {
			if direct := v.reportAtURL(v.DirectClientURL(v.Spec(name))); direct.Endpoint != "" {
				return direct
			}
		}
		return l
	}
	if m, ok := v.At(name); ok {
		return v.LookOf(m.ID)
	}
	return Look{Endpoint: url, Problem: "it was not queried"}
}

// Alarms returns the alarms that any member reports, without duplicates.
func (v View) Alarms() []string {
	var all []string
	for _, l := range v.Looks {
		all = append(all, l.Alarms...)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// An Alarm is an alarm that a member has raised.
type Alarm struct {
	Member uint64 // zero if the member is unknown
	Kind   string // NOSPACE or CORRUPT
}

// ActiveAlarms returns the alarms that any member reports.
func ActiveAlarms(v View) []Alarm {
	var all []Alarm
	for _, text := range v.Alarms() {
		if a := ParseAlarm(text); !slices.Contains(all, a) {
			all = append(all, a)
		}
	}
	return all
}

// ParseAlarm parses an alarm in the format of the Status response. The number of spaces varies
// between etcd versions, and fields that are zero are omitted.
func ParseAlarm(text string) (a Alarm) {
	for _, word := range strings.Fields(text) {
		if id, ok := strings.CutPrefix(word, "memberID:"); ok {
			_, _ = fmt.Sscan(id, &a.Member) // etcd prints a valid number
		}
		if kind, ok := strings.CutPrefix(word, "alarm:"); ok {
			a.Kind = kind
		}
	}
	return a
}

// reportAtURL returns what answered at exactly this URL, or the zero Look.
func (v View) reportAtURL(endpoint string) Look {
	if i := slices.IndexFunc(v.Looks, func(l Look) bool { return l.Endpoint == endpoint && l.Answers() }); i >= 0 {
		return v.Looks[i]
	}
	return Look{}
}

// FirstAuthRejection returns the answer of the first member that rejects our user, or nil.
func (v View) FirstAuthRejection() *Look {
	if i := slices.IndexFunc(v.Looks, func(l Look) bool { return l.Denied != "" }); i >= 0 {
		return &v.Looks[i]
	}
	return nil
}

// IsQuorumCheckDenied reports whether the quorum is unknown only because our user is rejected: a majority
// answers, and a member that has a leader has denied the request.
func IsQuorumCheckDenied(v View) bool {
	if v.Linear || !v.Votes().HasQuorum() {
		return false
	}
	return slices.ContainsFunc(v.LivingVoters(), func(m Member) bool {
		l := v.LookOf(m.ID)
		return l.Leader != 0 && l.Denied != ""
	})
}

// The functions in this file describe a View to package copies. Safeguards and diagnoses both
// use them, so that they agree.

// ReportOn returns the answer of the etcd on a host, whichever cluster it belongs to.
func ReportOn(v View, name string) Look {
	if i := slices.IndexFunc(v.Looks, func(l Look) bool { return l.Host == name && l.Answers() }); i >= 0 {
		return v.Looks[i]
	}
	for _, l := range Outsiders(v) {
		if l.Host == name {
			return l
		}
	}
	return v.LookAt(name)
}

// HealthIn returns the metrics in a member's report; nil if they were not queried or not reported.
func (l Look) HealthIn() *etcdclient.Health { return l.ReportedHealth }
