package view

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/activity"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/pgdata"
)

// A HostView is the observation of one host.
type HostView struct {
	// The observation.

	Name         string
	Problem      string // why it could not be inspected; empty if it could
	LacksSudo    bool   // the Problem is that sudo has no valid password
	LoggedIn     bool   // the Problem arose after the login: a program on the host failed
	Facts        host.Facts
	LastQuestion host.Question // the query of the observation at Taken
	Taken        time.Time
	// PartTaken is the time of the last partial observation (see HostPart); zero if there was
	// none since Taken.
	PartTaken time.Time
	// Skew is how far the host's clock is ahead of the admin host's.
	Skew time.Duration

	// Its etcd.

	FoundInstallation *Discovery     // the last one, also if the host is unreachable now; nil for a client
	DefaultCluster    DefaultCluster // see DefaultClusterOn
	// Listen is the address for etcd to listen on if the inventory lists the host by name;
	// empty for all addresses.
	Listen string
	// Log describes the member's write-ahead log; nil if there is none or it was not read.
	// LogProblem says why it could not be read.
	Log        *RaftLog
	LogProblem string

	// Its network.

	// CallerOwners has the process behind each of Facts.Callers, if its host could be asked and shows one.
	CallerOwners map[string]host.SocketOwner
	// Connections are the results of the last probes for Scope.PeerPorts or Scope.Handshakes.
	Connections   []ClientProbe
	PacketFilters []PacketFilter // read only if a client cannot connect
	Routes        []Route        // see observe.traceRoutes

	// Its clients, and PostgreSQL.

	FoundClients []clients.Client // see observe.findClients
	// InstalledPatronis has the versions by the file of each Patroni. Only status reads them, and only if they matter.
	InstalledPatronis map[string]string
	// PatroniClusterReadAt is when Patroni's page /cluster was last read. Patroni contacts etcd to answer.
	// PatroniLastLoop is its last contact that was not for that page, by the host's clock.
	PatroniClusterReadAt, PatroniLastLoop time.Time
	// PostgresProcesses are by the file of their Patroni. An instance whose report settles its activity has none.
	PostgresProcesses   map[string]activity.Processes
	PostgresInspections map[string]host.Tried       // by data directory
	PostgresChecksums   map[string]pgdata.Checksums // by data directory
}

// AccessAdvice says how to repair the Problem of a host. ifDown is the advice if SSH fails.
func AccessAdvice(h HostView, ifDown string) string {
	switch {
	case h.LacksSudo:
		return SudoHint
	case h.LoggedIn:
		return "install or repair the program that fails on the host (SSH works)"
	case HostFailedWith(h.Problem, failedHostKey):
		return "verify the host's SSH key, and put it in known_hosts"
	case HostFailedWith(h.Problem, failedLogin):
		return "repair the login with SSH and sudo"
	}
	return ifDown
}

// LastObserved returns the time of the last full or partial observation of the host.
func (h HostView) LastObserved() time.Time {
	if h.PartTaken.After(h.Taken) {
		return h.PartTaken
	}
	return h.Taken
}

// Reachable reports whether the host could be inspected.
func (h HostView) Reachable() bool { return h.Problem == "" }

// IsFullyObserved reports whether every query of the observation got an answer. A query that timed
// out may succeed on a retry. A refused connection counts as an answer.
func IsFullyObserved(h HostView) bool {
	for _, why := range h.Facts.Dials {
		if why != "" && !strings.Contains(strings.ToLower(why), "refused") {
			return false
		}
	}
	for _, r := range h.Facts.HTTP {
		if r.Problem != "" {
			return false
		}
	}
	return h.Reachable() && !h.Taken.IsZero()
}

// Host returns the observation of one host.
func (v View) Host(name string) (HostView, bool) {
	if i, ok := v.HostIndex[name]; ok && i < len(v.Hosts) && v.Hosts[i].Name == name {
		return v.Hosts[i], true
	}
	for _, h := range v.Hosts {
		if h.Name == name {
			return h, true
		}
	}
	if f := v.Focus; f != nil {
		return f.Site.Host(name)
	}
	return HostView{}, false
}

// status and -plan work without root, but some facts that conditions need are visible only to
// root. Such a fact is treated as neither true nor false. It is reported as unknown, and a run
// checks it before it changes anything.

// Hidden is the error for a fact that could not be observed without root privileges.
// It has the Host, and the Path that could not be read.
type Hidden = member.Hidden

// IsPermissionProblem reports whether the problem that a host reported for a file or directory is a
// permission error.
func IsPermissionProblem(problem string) bool { return member.Denied(problem) }

// CheckReadableIn returns a Hidden error for the first path that could not be read without root. It
// returns nil if all paths were read, or were not queried.
func CheckReadableIn(name string, facts host.Facts, paths ...string) error {
	for _, p := range paths {
		sum, summed := facts.Sums[p]
		f := facts.Files[p]
		if IsPermissionProblem(f.Problem) || IsPermissionProblem(facts.Dirs[p].Problem) || summed && sum == "" && f.Problem == "" {
			return &Hidden{Host: name, Path: p}
		}
	}
	return nil
}

// An UnreachableError says that the facts of a host are missing because it cannot be reached.
type UnreachableError struct{ Host, Problem string }

func (e *UnreachableError) Error() string { return e.Host + " cannot be inspected: " + e.Problem }

// HostFacts returns the facts of a host, or an error that says why there are none.
func HostFacts(v View, name string) (host.Facts, error) {
	h, ok := v.Host(name)
	switch {
	case !ok:
		return host.Facts{}, fmt.Errorf("%s was not inspected", name)
	case !h.Reachable():
		return host.Facts{}, &UnreachableError{Host: name, Problem: h.Problem}
	}
	return h.Facts, nil
}

// UnitRuns reports whether a systemd unit runs on a host. It is false if the host was not observed.
func (v View) UnitRuns(name, unit string) bool {
	facts, err := HostFacts(v, name)
	return err == nil && facts.Units[unit].Runs()
}

// HostOrZero returns what was observed on a host, or the zero HostView if the view does not have it.
func (v View) HostOrZero(name string) HostView {
	h, _ := v.Host(name)
	return h
}

// WithFile returns a copy of v in which a host has another version of a file.
func WithFile(v View, name, path string, f host.File) View {
	v.Hosts = slices.Clone(v.Hosts)
	for i, h := range v.Hosts {
		if h.Name == name {
			v.Hosts[i].Facts.Files = MergeFacts(h.Facts.Files, map[string]host.File{path: f})
		}
	}
	return v
}

// CheckReadableOn returns an error if any of the paths on a host could not be read for lack of
// permission.
func CheckReadableOn(v View, name string, paths ...string) error {
	h, ok := v.Host(name)
	if !ok || !h.Reachable() {
		return nil
	}
	return CheckReadableIn(name, h.Facts, paths...)
}

// HasAddress reports whether an IP address was observed on a host.
func (v View) HasAddress(name, ip string) bool {
	facts, err := HostFacts(v, name)
	return err == nil && ip != "" && slices.Contains(facts.Addrs, ip)
}

// SudoHint is the advice for a host on which sudo asks for a password.
const SudoHint = "give the password for sudo with -askBecomePass, or as ansible_become_password in the inventory"

// GoneHosts are the hosts of the inventory that answer neither SSH nor as a member.
func (v View) GoneHosts() []MemberState {
	return v.MemberStatesWhere(func(s MemberState) bool { return !s.Reachable && !s.Report.Answers() })
}

// RefusesAccess reports whether a host is up, but could not be inspected.
func (h HostView) RefusesAccess() bool { return AccessAdvice(h, "") != "" }

// RefusingHosts are the GoneHosts that are up. Their data was not read, and may be intact.
func (v View) RefusingHosts() []MemberState {
	return slices.DeleteFunc(v.GoneHosts(), func(s MemberState) bool { return !v.HostOrZero(s.Host).RefusesAccess() })
}

// UnreachableFormerHosts describes the former hosts that cannot be reached. They do not stop a
// procedure, because a removed member's host is often gone for good.
func UnreachableFormerHosts(v View) (all []advice.Note) {
	for _, c := range v.FormerHosts() {
		if !v.HostOrZero(c.Name).Reachable() && CurrentHost(v, c.Name) == c.Name {
			all = append(all, advice.NoteOn(c.Name, "%s has left the inventory and cannot be reached, "+
				"so the endpoint lists of its clients are not updated", c.Name).
				Advise("; delete "+c.RecordPath+" if it is permanently gone").
				Advise(", or when it is back, run %s", advice.ReloadConfig()))
		}
	}
	return all
}

// HostNames lists the hosts that were observed, and those of the members.
func HostNames(v View) (names []string) {
	for _, h := range v.Hosts {
		names = append(names, h.Name)
	}
	for _, m := range v.Members {
		names = append(names, v.HostOf(m))
	}
	return names
}

// GuessedDirProblem is the problem of a data directory whose path only root could confirm.
const GuessedDirProblem = "permission denied for the configuration that names it"
