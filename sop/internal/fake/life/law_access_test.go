package life_test

import (
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/probe"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

// No stranger is let in, and no replaced password works unless the run has named it.
// Each client that worked still works.

const (
	keepsStrangersOut demand = "a closed cluster serves a stranger"
	keepsPasswords    demand = "a password has changed without a question"
	keepsClients      demand = "a client is locked out"
)

const (
	rootVariable, clientVariable = "etcd_root_password", "pg_etcd_password"
	appUser, appPassword         = "app", "only the app knows"
)

// logins is what this law remembers.
type logins struct {
	isClosed   bool
	passwords  []string          // all that the inventory has ever had
	accepted   map[string]string // the password of each user, when a cluster last served
	hasOtherCA bool              // the CA was replaced, so the callers' certificates have ended on purpose
}

func (s *life) notePasswords() {
	for _, password := range []string{"hush", s.variables[rootVariable], s.variables[clientVariable]} {
		if password != "" && !slices.Contains(s.passwords, password) {
			s.passwords = append(s.passwords, password)
		}
	}
}

// typedPassword is root's password from the inventory. Where no host has the former one, the administrator
// gives that in the environment.
func (s *life) typedPassword() string {
	if present := s.accepted[view.RootName]; present != "" && (s.AuthByHand || s.variables[rootVariable] == "") {
		return present
	}
	return s.variables[rootVariable]
}

// readPasswords returns the password of each user of the only serving cluster, or nil.
func (s *life) readPasswords() map[string]string {
	serving := s.ours()
	if len(serving) != 1 || !serving[0].Auth {
		return nil
	}
	found := map[string]string{}
	for name, user := range serving[0].Users {
		known := slices.Concat([]string{s.accepted[name], appPassword}, s.passwords)
		if at := slices.IndexFunc(known, user.Accepts); at >= 0 && !strings.Contains(name, ".etcdrill-") {
			found[name] = known[at]
		}
	}
	return found
}

func (s *life) watchAccess(o *outcome) (check func()) {
	if found := s.readPasswords(); found != nil {
		s.accepted = found
	}
	s.isClosed = s.isClosed && !o.hasOption("auth", "false")
	s.hasOtherCA = s.hasOtherCA || o.hasOption("ca", "") || o.Calls(advice.TargetPurgeCluster)
	lockedOut, callers, running := s.lockedOutClients(), s.admittedCallers(), s.running()
	wasReadable := s.keysOn(s.inSight) != 0 || o.Calls(advice.TargetRestore)
	s.onEachRecord(o, func(journal.Record) { s.judgeStarts(running) })
	return func() {
		s.judgeStarts(running)
		s.judgePasswords(o, wasReadable)
		if o.err != nil {
			return
		}
		for _, client := range s.lockedOutClients() {
			if !slices.Contains(lockedOut, client) {
				s.violates(keepsClients, "%s, after %s", client, o.Target)
			}
		}
		if now := s.admittedCallers(); callers != nil && now != nil && !slices.Equal(callers, now) {
			s.violates(keepsClients, "the members accepted the certificates %v, and now %v", callers, now)
		}
	}
}

// onEachRecord calls a function at each step of a run, with the world locked.
func (s *life) onEachRecord(o *outcome, look func(journal.Record)) {
	earlier := o.op.On
	o.op.On = func(r journal.Record) {
		if earlier != nil {
			earlier(r)
		}
		s.World.Mu.Lock()
		defer s.World.Mu.Unlock()
		look(r)
	}
}

// judgeStarts requires that no member which a command has started serves without logins. A cluster that
// somebody else has started empty is not that command's fault.
func (s *life) judgeStarts(earlier []*fake.Process) {
	isOpen := func(p *fake.Process) bool { return p.Ready && !p.C.Auth }
	if !s.isClosed || s.Affects(anyHost, foundingDamage...) || slices.ContainsFunc(earlier, isOpen) {
		return
	}
	if at := slices.IndexFunc(s.running(), isOpen); at >= 0 {
		s.violates(keepsStrangersOut, "a member runs without authentication")
	}
}

// judgePasswords requires a question for each password that has changed, and that it is the inventory's.
// Another password may come back with a snapshot, if the run names its user.
func (s *life) judgePasswords(o *outcome, wasReadable bool) {
	now := s.readPasswords()
	if now == nil {
		return
	}
	isReviewed := o.Calls(advice.TargetApply) || o.InRunbook
	for user, was := range s.accepted {
		isNamed := strings.Contains(o.said(), user) || o.hasOption("snapshotUsers", "")
		switch is, exists := now[user]; {
		case !exists && user == appUser && wasReadable && !isNamed && !s.isLostWithSnapshot(o):
			s.violates(keepsClients, "the user %s is gone after %s", user, o.Target)
		case exists && is != was && !isNamed && !isReviewed && !s.isContinued:
			s.violates(keepsPasswords, "%s has changed that of %s", o.Target, user)
		}
	}
	if wanted := s.variables[rootVariable]; o.err == nil && o.Calls(advice.TargetEnableAuth, advice.TargetApply) && wanted != "" && now[view.RootName] != wanted {
		s.violates(keepsPasswords, "%s has succeeded, and root lacks the inventory's password", o.Target)
	}
	s.accepted, s.isClosed = now, true
}

// isLostWithSnapshot reports whether a restore had only a snapshot that may be older than a user.
func (s *life) isLostWithSnapshot(o *outcome) bool {
	return o.Calls(advice.TargetRestore) && !s.Auth && !s.AuthByHand
}

func (s *life) lockedOutClients() []string {
	s.World.Mu.Lock()
	s.World.Tick() // a member may be about to exit
	s.World.Mu.Unlock()
	living := 0
	for _, c := range s.World.Clusters {
		living += min(1, len(c.Procs))
	}
	if living != 1 {
		return nil
	}
	return s.LockedOutClients()
}

// admittedCallers returns the certificates that the members accept from a caller with a valid login. It returns
// nil if no member serves, or if the site has no such caller.
func (s *life) admittedCallers() []string {
	serving := s.ours()
	if s.installed == nil || s.hasOtherCA || len(serving) != 1 {
		return nil
	}
	admitted := []string{}
	for _, cert := range []string{"", callerCert, callerOtherCert} {
		for _, p := range serving[0].Procs {
			r := probe.Request{API: probe.GRPC, URL: p.Conf.ClientURL, CA: callerCA, Cert: cert, Reads: "/pg/pg-test/leader"}
			r.User, r.Password = view.RootName, s.readPasswords()[view.RootName]
			if !slices.Contains(admitted, cert) && p.M.Accepts(s.World.Machines[fake.InfraHost], r) {
				admitted = append(admitted, cert)
			}
		}
	}
	return admitted
}
