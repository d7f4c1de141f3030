package sop

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/copies"
	"github.com/etcdrill/etcdrill/sop/pki"
)

// A dataState says whose data is in a host's data directory.
type dataState int

const (
	dataUnknown dataState = iota // the host or the directory cannot be read
	dataOwn                      // of a current member of this cluster
	dataMissing                  // there is no write-ahead log
	dataForeign                  // of another cluster
	dataRemoved                  // of a member that was removed from this cluster
)

// A memberState is all that a View shows about one host of the inventory and its member.
// Diagnoses and the procedures that repair members both read it, so that they agree.
type memberState struct {
	host      string
	reachable bool // over SSH
	unit      host.Unit
	// member is valid if listed is set. It is matched by peer URL, or else by the ID that
	// the host reports or has on disk, or by the host part of its peer URL.
	member Member
	listed bool
	look   Look // the answer of its etcd, or why there was none
	alive  bool // it answers as that member of this cluster
	data   dataState
	owner  Identity // of the data, or of the process that answers
	crash  crash    // why its process exits, if it does
}

// memberStates returns the state of each host of the inventory.
func (v View) memberStates() []memberState {
	var all []memberState
	for _, h := range v.Wanted.Hosts {
		all = append(all, v.stateOf(h.Name))
	}
	return all
}

func (v View) stateOf(name string) memberState {
	hv, seen := v.Host(name)
	s := memberState{host: name, reachable: seen && hv.Reachable(), unit: hv.Facts.Units[v.unit(name)], look: v.LookAt(name)}
	s.member, s.listed = v.memberOn(name)
	if s.alive = s.listed && v.Alive(s.member); s.alive {
		s.look = v.LookOf(s.member.ID)
	}
	s.data, s.owner = v.dataOn(s)
	if !s.look.Answers() && s.reachable {
		s.crash = crashOf(s.unit, hv.Facts.Journals[v.unit(name)])
		if c, _ := copyOn(v, name); s.crash.line == "" && c.Cluster != 0 && c.WALDamage != "" && !s.unit.Runs() {
			s.crash = crash{crashDamaged, c.WALDamage}
		}
	}
	return s
}

// memberOn finds the member of a host even if the member list has a wrong peer URL for it.
func (v View) memberOn(name string) (Member, bool) {
	if m, ok := v.At(name); ok {
		return m, true
	}
	if m, ok := v.livesOn(name); ok {
		_, elsewhere := v.Wanted.Host(v.HostOf(m)) // then this is a copy of another host's data
		return m, !elsewhere || v.HostOf(m) == name
	}
	for _, m := range v.Members {
		if v.HostOf(m) == name {
			return m, true
		}
	}
	return Member{}, false
}

func (v View) dataOn(s memberState) (dataState, Identity) {
	who := Identity{Member: s.look.MemberID, Cluster: s.look.ClusterID}
	var stored copies.Copy // only the WAL of a member that is down can show its removal
	if !s.look.Answers() {
		facts, spec := v.hostView(s.host).Facts, v.Spec(s.host)
		unreadable := func(dir string) bool { return facts.Dirs[dir].Problem != "" }
		if !s.reachable || slices.ContainsFunc(dataDirs(spec), unreadable) {
			return dataUnknown, Identity{}
		}
		head := logOf(facts, spec)
		if len(head) == 0 && s.unit.Active != "active" { // one that serves has its data somewhere else
			return dataMissing, Identity{}
		}
		var err error
		if who, err = Identify(head); err != nil {
			return dataUnknown, Identity{}
		}
		stored, _ = copyOn(v, s.host)
	}
	switch own := v.ownID(); {
	case own != 0 && who.Cluster != own:
		return dataForeign, who
	case stored.Removed, v.Linear && (!s.listed || who.Member != s.member.ID), s.listed && !s.member.Started() && who.Member != s.member.ID:
		return dataRemoved, who
	}
	return dataOwn, who
}

// expected reports whether the host has, or should have, a member that has run before.
// Without a member list the inventory decides.
func (s memberState) expected(v View) bool {
	return s.listed && (s.member.Started() || s.data == dataOwn) || !v.Exists()
}

// dataLost reports whether the member cannot come back with the data that it has.
func (s memberState) dataLost() bool {
	return s.data == dataMissing || s.data == dataForeign || s.data == dataRemoved || s.crash.kind == crashLostLog || s.crash.kind == crashDamaged
}

// wrongPeerURL reports whether the member list has another peer URL than the inventory.
func (s memberState) wrongPeerURL(v View) bool {
	return s.listed && !slices.Contains(s.member.PeerURLs, v.PeerURL(s.host))
}

// urlChanges lists the URL settings on a host that do not fit the inventory. A member that
// works may advertise a second address of its host.
func (v View) urlChanges(name string) []config.URLChange {
	conf, err := v.installation(name).Configured()
	if err != nil {
		return nil
	}
	works := slices.ContainsFunc(v.Looks, func(l Look) bool {
		return l.Endpoint == conf.ClientURL && l.Answers() && !isHostLocal(l.Endpoint) && v.answerAt(v.ClientURL(name)).MemberID == l.MemberID
	})
	return slices.DeleteFunc(conf.URLChanges(v.PeerURL(name), v.ClientURL(name)), func(c config.URLChange) bool { return works && !c.Peer })
}

// answerAt returns what answered at exactly this URL, or the zero Look.
func (v View) answerAt(endpoint string) Look {
	if i := slices.IndexFunc(v.Looks, func(l Look) bool { return l.Endpoint == endpoint && l.Answers() }); i >= 0 {
		return v.Looks[i]
	}
	return Look{}
}

// staleClientURL reports whether a running member has not published the client URL that
// its configuration has now.
func (s memberState) staleClientURL(v View) bool {
	conf, err := v.installation(s.host).Configured()
	want := v.ClientURL(s.host)
	return s.alive && s.member.Started() && err == nil && conf.ClientURL == want && !slices.Contains(s.member.ClientURLs, want) || len(s.unpublishedOn(v)) > 0
}

// unpublishedOn returns the hosts of the voters that list a serving member without a client URL.
// They have missed its announcement, which it repeats at each start.
func (s memberState) unpublishedOn(v View) (names []string) {
	for _, voter := range v.LivingVoters() {
		if m, listed := find(v.LookOf(voter.ID).Members, s.member.ID); listed && len(m.ClientURLs) == 0 && s.alive && v.Linear && v.LookOf(voter.ID).Leader != 0 {
			names = append(names, v.HostOf(voter))
		}
	}
	return names
}

// configProblem says why etcd cannot use the configuration file of a host; empty if it
// can, or if the file cannot be read from here.
func (v View) configProblem(s memberState) string {
	hv, path := v.hostView(s.host), v.layout(s.host).Conf
	f, asked := hv.Facts.Files[path]
	switch _, err := v.installation(hv.Name).Configured(); {
	case !asked || f.Problem != "" || hv.found != nil && hv.found.Opaque:
	case !f.Exists:
		return path + " does not exist"
	case err != nil:
		return short(err.Error())
	case s.crash.kind == crashConfig:
		return s.crash.line
	}
	return ""
}

var (
	errTLSFileMissing = errors.New("the file does not exist or has no certificate")
	errCANotTrusted   = errors.New("does not contain the CA in files/pki")
)

// trustProblem says why the member on a host rejects the certificates of the others.
func (v View) trustProblem(name string) error {
	path := v.layout(name).CA
	ca, asked := v.hostView(name).Facts.Files[path]
	if !v.usesTLSFile(name, path) || !asked || ca.Problem != "" || !v.ownCAInUse() || pki.HoldsCerts(ca.Content, v.Admin.Signer) {
		return nil
	}
	if pki.NotAfter(ca.Content).IsZero() {
		return fmt.Errorf("%s: %w", path, errTLSFileMissing)
	}
	return fmt.Errorf("%s %w", path, errCANotTrusted)
}

// usesTLSFile reports whether the configuration on a host names a file.
func (v View) usesTLSFile(name, path string) bool {
	conf, err := v.installation(name).Configured()
	return v.layout(anyHost).TLS && err == nil && slices.Contains([]string{conf.CAFile, conf.CertFile, conf.KeyFile}, path)
}

// ownCAInUse reports whether the CA in files/pki is the cluster's: it has signed the
// certificate of at least one member. Otherwise the admin host is wrong, not the members.
func (v View) ownCAInUse() bool {
	return len(v.Admin.CACert) > 0 && slices.ContainsFunc(v.Hosts, func(h HostView) bool {
		cert := h.Facts.Files[v.layout(h.Name).Cert].Content
		return len(cert) > 0 && pki.SignedBy(cert, v.Admin.CACert)
	})
}

// hostList joins the hosts of some states for a command line.
func hostList(states []memberState) string {
	names := make([]string, len(states))
	for i, s := range states {
		names[i] = s.host
	}
	return strings.Join(names, ",")
}

// statesWhere returns the states of the inventory's hosts that satisfy keep.
func (v View) statesWhere(keep func(memberState) bool) []memberState {
	return slices.DeleteFunc(v.memberStates(), func(s memberState) bool { return !keep(s) })
}

// waitsForQuorum reports whether the member's process has started with its own data and
// does not serve yet.
func (s memberState) waitsForQuorum() bool {
	return !s.alive && s.unit.Active == "activating" && s.unit.PID != 0 && s.crash.kind == crashNone && !s.dataLost()
}

// worksAsListed reports whether the member answers, and is configured for the peer URL
// that the member list has.
func (s memberState) worksAsListed(v View) bool {
	conf, err := v.installation(s.host).Configured()
	return s.alive && err == nil && slices.Contains(s.member.PeerURLs, conf.PeerURL)
}

// crashesUnexplained reports whether the member exits at each start, and neither its log nor
// its files show a cause that can be repaired in place.
func (v View) crashesUnexplained(s memberState) bool {
	return s.crash.kind == crashOther && s.crash.line != "" && s.data == dataOwn && !s.wrongPeerURL(v) &&
		binaryProblem(v, s.host) == "" && v.configProblem(s) == "" && len(v.urlChanges(s.host)) == 0 && v.certProblem(s.host) == nil && v.trustProblem(s.host) == nil
}

// denied returns the answer of the first member that rejects our user, or nil.
func (v View) denied() *Look {
	if i := slices.IndexFunc(v.Looks, func(l Look) bool { return l.Denied != "" }); i >= 0 {
		return &v.Looks[i]
	}
	return nil
}
