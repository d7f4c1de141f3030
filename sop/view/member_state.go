package view

import (
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/copies"
)

// A dataState says whose data is in a host's data directory.
type dataState int

const (
	DataUnknown dataState = iota // the host or the directory cannot be read
	DataOwn                      // of a current member of this cluster
	DataMissing                  // there is no write-ahead log
	DataForeign                  // of another cluster
	DataRemoved                  // of a member that was removed from this cluster
)

// A MemberState is all that a View shows about one host of the inventory and its member.
// Diagnoses and the procedures that repair members both read it, so that they agree.
type MemberState struct {
	Host      string
	Reachable bool // over SSH
	Unit      host.Unit
	// Member is valid if listed is set. It is matched by peer URL, or else by the ID that
	// the host reports or has on disk, or by the host part of its peer URL.
	Member Member
	Listed bool
	Report Look // the answer of its etcd, or why there was none
	Alive  bool // it answers as that member of this cluster
	Data   dataState
	Owner  Identity // of the data, or of the process that answers
	Crash  Crash    // why its process exits, if it does
	// FormerCrash is set instead if the next start may succeed: ChangedFile has changed since, or
	// CauseGone says what else has.
	FormerCrash            Crash
	ChangedFile, CauseGone string
}

// MemberStates returns the state of each host of the inventory.
func (v View) MemberStates() []MemberState {
	var all []MemberState
	for _, h := range v.Wanted.Hosts {
		all = append(all, MemberStateOn(v, h.Name))
	}
	return all
}

// MemberStateOn collects what is known about the member on a host: its entry in the member list, its
// unit, its data, and why it crashed.
func MemberStateOn(v View, name string) MemberState {
	hv, seen := v.Host(name)
	s := MemberState{Host: name, Reachable: seen && hv.Reachable(), Unit: hv.Facts.Units[v.UnitName(name)], Report: v.LookAt(name)}
	s.Member, s.Listed = MemberOnHost(v, name)
	if s.Alive = s.Listed && v.Alive(s.Member); s.Alive {
		s.Report = v.LookOf(s.Member.ID)
	}
	s.Data, s.Owner = v.dataStateOn(s)
	if !s.Report.Answers() && s.Reachable {
		s.Crash = CrashFromLog(s.Unit, hv.Facts.Journals[v.UnitName(name)])
		if s.ChangedFile = fileChangedSinceCrash(v, s); s.ChangedFile != "" {
			s.FormerCrash, s.Crash = s.Crash, Crash{}
		} else if s.CauseGone = whyCauseIsGone(v, s); s.CauseGone != "" {
			s.FormerCrash, s.Crash = s.Crash, Crash{}
		}
		if c, _ := CopyOn(v, name); s.Crash.Line == "" && c.Cluster != 0 && c.WALDamage != "" && !s.Unit.Runs() {
			s.Crash = Crash{Kind: CrashDamaged, Line: c.WALDamage}
		} else if !s.Crash.showsLostData() && !v.Linear && beganAgain(s.Member, c) {
			// Whatever else makes it exit, it must not count as a voter that still has its data.
			line := "the member has served before, but its WAL is new and empty"
			if s.Crash.Line != "" {
				line += "; it exits with: " + s.Crash.Line
			}
			s.Crash = Crash{Kind: CrashLostLog, Line: line}
		}
	}
	return s
}

// beganAgain reports whether a voter that has served has an unused log. etcd creates one if it
// starts without data and with initial-cluster-state new while its peers are down.
func beganAgain(m Member, c copies.Copy) bool {
	hasServed := !m.Learner && len(m.ClientURLs) > 0
	unused := c.Kind == copies.Directory && c.UnusedLog && c.Empty
	return hasServed && c.Member == m.ID && unused
}

// MemberOnHost finds the member of a host even if the member list has a wrong peer URL for it.
func MemberOnHost(v View, name string) (Member, bool) {
	if m, ok := v.At(name); ok {
		return m, true
	}
	if m, ok := MemberResidingOn(v, name); ok {
		return m, hasBestClaim(v, name, m)
	}
	for _, m := range v.Members {
		if v.HostOf(m) == name {
			return m, true
		}
	}
	return Member{}, false
}

func (v View) dataStateOn(s MemberState) (dataState, Identity) {
	who := Identity{Member: s.Report.MemberID, Cluster: s.Report.ClusterID}
	var stored copies.Copy // only the WAL of a member that is down can show its removal
	if !s.Report.Answers() {
		facts, spec := v.HostOrZero(s.Host).Facts, v.Spec(s.Host)
		unreadable := func(dir string) bool { return facts.Dirs[dir].Problem != "" }
		if !s.Reachable || slices.ContainsFunc(DataDirs(spec), unreadable) {
			return DataUnknown, Identity{}
		}
		head := WALHead(facts, spec)
		mayServe := s.Unit.Active == "active" && !(s.Listed && s.RunsWithDefaults(v)) // with data somewhere else
		if len(head) == 0 && !mayServe {
			return DataMissing, Identity{}
		}
		var err error
		if who, err = Identify(head); err != nil {
			return DataUnknown, Identity{}
		}
		stored, _ = CopyOn(v, s.Host)
	}
	switch own := v.OwnClusterID(); {
	case own != 0 && who.Cluster != own:
		return DataForeign, who
	case stored.Removed, v.Linear && (!s.Listed || who.Member != s.Member.ID), s.Listed && !s.Member.Started() && who.Member != s.Member.ID:
		return DataRemoved, who
	}
	return DataOwn, who
}

// IsExpected reports whether the host has, or should have, a member that has run before.
// Without a member list the inventory decides.
func (s MemberState) IsExpected(v View) bool {
	return s.Listed && (s.Member.Started() || s.Data == DataOwn) || !v.Exists()
}

// RunsWithDefaults reports whether the unit runs an etcd without the member's settings.
func (s MemberState) RunsWithDefaults(v View) bool {
	return !s.Alive && s.Report.Denied == "" && InstallationOn(v, s.Host).RunsWithDefaults() && v.ClusterSize() > 1
}

// HasLostData reports whether the member cannot come back with the data that it has.
func (s MemberState) HasLostData() bool {
	return s.Data == DataMissing || s.Data == DataForeign || s.Data == DataRemoved || s.Crash.showsLostData()
}

// HasWrongPeerURL reports whether the member list has another peer URL than the inventory.
func (s MemberState) HasWrongPeerURL(v View) bool {
	return s.Listed && !slices.Contains(s.Member.PeerURLs, v.PeerURL(s.Host))
}

// URLChanges lists the URL settings on a host that do not fit the inventory. A member that
// works may advertise a second address of its host.
func URLChanges(v View, name string) []config.URLChange {
	conf, err := InstallationOn(v, name).Configured()
	if err != nil {
		return nil
	}
	// Without these settings, etcd listens on localhost. That is enough for a member without peers.
	if len(conf.ListenPeer) == 0 && len(v.Members) == 1 {
		conf.ListenPeer = []string{v.PeerURL(name)}
	} else if len(conf.ListenPeer) == 0 {
		conf.ListenPeer = []string{"http://localhost:2380"}
	}
	if len(conf.ListenClient) == 0 {
		conf.ListenClient = []string{"http://localhost:2379"}
	}
	works := slices.ContainsFunc(v.Looks, func(l Look) bool {
		return l.Endpoint == conf.ClientURL && l.Answers() && !IsHostLocal(l.Endpoint) && v.reportAtURL(v.ClientURL(name)).MemberID == l.MemberID
	})
	changes := withRenumberedURLs(v, name, conf.URLChanges(v.PeerURL(name), v.ClientURL(name)))
	return slices.DeleteFunc(changes, func(c config.URLChange) bool {
		if isAheadOfMemberList(v, name, conf, c) {
			return true
		}
		return works && !c.Peer && (c.Key != listenClientURLs || v.ClientListener(name, InstallationOn(v, name).Next).KeepsServing(v))
	})
}

// withRenumberedURLs replaces only the address in each setting that has an old one, so that further URLs stay.
func withRenumberedURLs(v View, name string, changes []config.URLChange) []config.URLChange {
	values := InstallationOn(v, name).Next.Values
	renumbered := RenumberedSettings(v, name, values)
	changes = slices.DeleteFunc(changes, func(c config.URLChange) bool { return renumbered[c.Key] != "" })
	for _, key := range renumbered.Names() {
		isPeer := strings.HasSuffix(key, "-peer-urls")
		changes = append(changes, config.URLChange{Key: key, Peer: isPeer, Old: values[key], New: renumbered[key]})
	}
	return changes
}

// isAheadOfMemberList reports whether a setting advertises the wanted port during a rollout.
func isAheadOfMemberList(v View, name string, conf config.Member, c config.URLChange) bool {
	wanted := InstallationOn(v, name).Wanted
	misfits := func(other config.URLChange) bool { return other.Key == c.Key }
	isListener := strings.HasPrefix(c.Key, "listen-")
	return !isListener && !slices.ContainsFunc(conf.URLChanges(wanted.PeerURL, wanted.ClientURL), misfits)
}

// HasStaleClientURL reports whether a running member has not published the client URL that
// its configuration has now.
func (s MemberState) HasStaleClientURL(v View) bool {
	conf, err := InstallationOn(v, s.Host).Configured()
	want := v.ClientURL(s.Host)
	return s.Alive && s.Member.Started() && err == nil && conf.ClientURL == want && !slices.Contains(s.Member.ClientURLs, want) || len(s.VotersMissingClientURL(v)) > 0
}

// VotersMissingClientURL returns the hosts of the voters that list a serving member without a client URL.
// They have missed its announcement, which it repeats at each start.
func (s MemberState) VotersMissingClientURL(v View) (names []string) {
	for _, voter := range v.LivingVoters() {
		if m, listed := MemberByID(v.LookOf(voter.ID).Members, s.Member.ID); listed && len(m.ClientURLs) == 0 && s.Alive && v.Linear && v.LookOf(voter.ID).Leader != 0 {
			names = append(names, v.HostOf(voter))
		}
	}
	return names
}

// ConfigProblem says why etcd cannot use the configuration file of a host; empty if it
// can, or if the file cannot be read from here.
func ConfigProblem(v View, s MemberState) string {
	hv, path := v.HostOrZero(s.Host), v.LayoutOn(s.Host).Conf
	f, asked := hv.Facts.Files[path]
	switch _, err := InstallationOn(v, hv.Name).Configured(); {
	case !asked || f.Problem != "" || hv.FoundInstallation != nil && hv.FoundInstallation.Opaque:
	case !f.Exists:
		return path + " does not exist"
	case err != nil:
		return textfmt.FirstLine(err.Error())
	case s.Crash.Kind == CrashConfig:
		return "it rejects a setting in " + path + " or in its unit: " + s.Crash.Line
	}
	return ""
}

// JoinHosts joins the hosts of some states for a command line.
func JoinHosts(states []MemberState) string {
	names := make([]string, len(states))
	for i, s := range states {
		names[i] = s.Host
	}
	return strings.Join(names, ",")
}

// MemberStatesWhere returns the states of the inventory's hosts that satisfy keep.
func (v View) MemberStatesWhere(keep func(MemberState) bool) []MemberState {
	return slices.DeleteFunc(v.MemberStates(), func(s MemberState) bool { return !keep(s) })
}

// AwaitsStart reports whether the unit is stopped, or has not been started with its changed files yet.
func (s MemberState) AwaitsStart() bool {
	return !s.Unit.Runs() || s.ChangedFile != "" && s.Unit.Sub == "auto-restart"
}

// WaitsForQuorum reports whether the member's process has started with its own data and
// does not serve yet, or cannot complete a login without a quorum.
func (s MemberState) WaitsForQuorum() bool {
	isStarting := s.Unit.Active == "activating" && s.Unit.PID != 0 && s.Crash.Kind == CrashNone
	waits := isStarting || s.ReportsOnlyNoLeader()
	return waits && !s.Alive && !s.HasLostData()
}

// ReportsOnlyNoLeader reports whether the member has no leader, and says no more without a login.
func (s MemberState) ReportsOnlyNoLeader() bool { return s.Report.FailedWith(FailedNoLeader) }

// WorksAsListed reports whether the member answers, and is configured for the peer URL
// that the member list has.
func (s MemberState) WorksAsListed(v View) bool {
	conf, err := InstallationOn(v, s.Host).Configured()
	return s.Alive && err == nil && slices.Contains(s.Member.PeerURLs, conf.PeerURL) && !s.isAloneAtNewAddress(v)
}

// isAloneAtNewAddress reports whether a member has left its peer address, and no peer shows that the address works.
func (s MemberState) isAloneAtNewAddress(v View) bool {
	hasPeers := v.Linear && len(v.Members) > 1
	return !hasPeers && v.HasLeftPeerAddress(s.Host)
}

// HasUnexplainedCrash reports whether the member exits at each start, and neither its log nor
// its files show a cause that can be repaired in place.
func (v View) HasUnexplainedCrash(s MemberState) bool {
	return s.Crash.Kind == CrashOther && s.Crash.Line != "" && s.Data == DataOwn && !s.HasWrongPeerURL(v) &&
		BinaryProblem(v, s.Host) == "" && ConfigProblem(v, s) == "" && len(URLChanges(v, s.Host)) == 0 && CertProblem(v, s.Host) == nil && TrustProblem(v, s.Host) == nil
}

// ServesOtherCluster reports whether a host runs a member of another cluster that has more members.
func (v View) ServesOtherCluster(s MemberState) bool {
	return s.Data == DataForeign && s.Report.Answers() && slices.ContainsFunc(s.Report.Members, func(m Member) bool {
		_, ours := v.Wanted.Host(v.HostOf(m))
		return !ours && m.ID != s.Report.MemberID // it is on this host, whatever its peer URL says
	})
}
