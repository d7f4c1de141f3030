package sop

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcdclient"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// authMode says whether a cluster has authentication enabled.
type authMode struct {
	on, known bool
	users     []string // sorted, as they were last listed
}

// authEnabled reports whether authentication is enabled. Without a quorum that may not be
// known.
func (v View) authEnabled() (on, known bool) {
	if a := v.auth(); a != nil {
		return a.On, true
	}
	return v.authMode.on, v.authMode.known
}

// observeAuthMode asks the leader when all hosts are observed, and otherwise keeps the
// last answer.
func (s *Site) observeAuthMode(ctx context.Context, v, last View, scope Scope, leader leaderAnswers) authMode {
	var was authMode
	if v.Exists() && v.ClusterID() == last.ClusterID() {
		was = last.authMode
	}
	enabled := authMode{on: true, known: true, users: was.users}
	switch {
	case slices.ContainsFunc(v.Looks, func(l Look) bool { return l.Denied != "" && v.isOurs(l) }):
		return enabled
	case was.known && !scope.AllHosts, !v.Linear:
		return was
	}
	if m, _ := v.Leader(); leader.login != nil && v.LookOf(m.ID).Endpoint == leader.endpoint && is(leader.login(), rpctypes.ErrAuthNotEnabled) {
		return authMode{known: true}
	}
	ctx, stop := context.WithTimeout(ctx, s.Deadlines[Looking])
	defer stop()
	c, err := s.voterFor(ctx, v, 0)
	if err != nil {
		return was
	}
	// A connection has a user only if it was asked for one, but it can outlive its cluster.
	if m, ok := c.(*etcdclient.Conn); ok && m.LoggedIn() && (last.Taken.IsZero() || was.on) {
		return enabled
	}
	// Unlike AuthStatus, a login without a name needs no user and adds nothing to the raft log.
	switch err := tryLogin(ctx, c, "", ""); {
	case is(err, rpctypes.ErrAuthNotEnabled):
		return authMode{known: true}
	case refusesUser(err):
		return enabled
	}
	return was
}

// isOurs reports whether l is an observation of a host in the inventory's group.
func (v View) isOurs(l Look) bool {
	_, wanted := v.Wanted.Host(l.Host)
	return wanted
}

func tryLogin(ctx context.Context, c Etcd, user, password string) error {
	_, err := c.Auth().Authenticate(ctx, &pb.AuthenticateRequest{Name: user, Password: password})
	return rpctypes.Error(err)
}

// adoptPassword switches to the password in the members' etcd.pass once a password is
// needed and none was given. It reports whether it did.
func (s *Site) adoptPassword(ctx context.Context, v *View, scope Scope) bool {
	if !scope.Auth && !v.authMode.on {
		return false
	}
	adopted := s.useMembersPassword(ctx, *v)
	s.mu.Lock()
	defer s.mu.Unlock()
	v.passwordProblem = s.passwordProblem
	return adopted
}

// FindPassword looks for root's password in the members' etcd.pass, if the Site has
// DialAs and no Password. Observe does that by itself for a running cluster.
func (s *Site) FindPassword(ctx context.Context) {
	var v View
	if s.readInventory(ctx, &v, Scope{}) == nil {
		s.useMembersPassword(ctx, v)
	}
}

func (s *Site) useMembersPassword(ctx context.Context, v View) bool {
	s.mu.Lock()
	first := s.DialAs != nil && s.Password == "" && !s.passwordSought
	s.passwordSought = true
	s.mu.Unlock()
	if !first {
		return false
	}
	password, err := s.membersPassword(ctx, v)
	if err != nil {
		s.mu.Lock()
		s.passwordProblem = err.Error()
		s.mu.Unlock()
		return false
	}
	s.User, s.Password, s.Dial = rootName, password, s.DialAs(rootName, password)
	_ = s.Close() // these connections have no user, and have written nothing
	s.changed()
	return true
}

// membersPassword returns the password in the members' etcd.pass that the cluster
// accepts. If it cannot be tried, the files have to agree.
func (s *Site) membersPassword(ctx context.Context, v View) (string, error) {
	found, problems := make([]string, len(v.Wanted.Hosts)), make([]error, len(v.Wanted.Hosts))
	var wg sync.WaitGroup
	for i, spec := range v.Wanted.Hosts {
		wg.Go(func() { found[i], problems[i] = s.readPassFile(ctx, spec) })
	}
	wg.Wait()
	slices.Sort(found)
	found = slices.DeleteFunc(slices.Compact(found), func(p string) bool { return p == "" })
	if len(found) == 0 {
		return "", cmp.Or(cmp.Or(problems...), errors.New("no member has "+config.PassPath))
	}
	rejected := 0
	for _, password := range found {
		switch err := s.tryRoot(ctx, v, password); {
		case err == nil:
			return password, nil
		case is(err, rpctypes.ErrAuthFailed):
			rejected++
		}
	}
	switch {
	case rejected == len(found):
		return "", errors.New("etcd rejects the password in the members' " + config.PassPath)
	case len(found) > 1:
		return "", errors.New("the members have different passwords in " + config.PassPath)
	}
	return found[0], nil
}

// tryRoot logs in at the first voter that has responded, even if it denied the request.
func (s *Site) tryRoot(ctx context.Context, v View, password string) error {
	err := errors.New("no voter answers")
	for _, l := range v.Looks {
		if !v.isOurs(l) || l.Learner || !l.Answers() && l.Denied == "" {
			continue
		}
		var c Etcd
		if c, err = s.conn(ctx, l.Endpoint); err != nil {
			continue
		}
		ctx, stop := context.WithTimeout(ctx, etcdclient.LoginTimeout)
		err = tryLogin(ctx, c, rootName, password)
		if stop(); !is(err, rpctypes.ErrGRPCNotSupportedForLearner) {
			break
		}
	}
	return err
}

// readPassFile returns the password in a host's etcd.pass, or "" if it has none. No View
// holds the content of that file.
func (s *Site) readPassFile(ctx context.Context, spec inventory.Host) (string, error) {
	h, err := s.host(spec)
	if err != nil {
		return "", err
	}
	ctx, stop := context.WithTimeout(ctx, s.Deadlines[Connecting]+s.Deadlines[Inspecting])
	defer stop()
	facts, err := h.Look(ctx, host.Question{Files: []string{config.PassPath}})
	f := facts.Files[config.PassPath]
	switch {
	case err != nil:
		return "", fmt.Errorf("%s on %s cannot be read: %s", config.PassPath, spec.Name, short(err.Error()))
	case lacksRights(f.Problem):
		return "", fmt.Errorf("%s on %s cannot be read without root", config.PassPath, spec.Name)
	case f.Problem != "":
		return "", fmt.Errorf("%s on %s cannot be read: %s", config.PassPath, spec.Name, f.Problem)
	}
	return passwordIn(f.Content), nil
}

// passwordIn reads a password file as the shell's $(cat FILE) does.
func passwordIn(content []byte) string { return strings.TrimRight(string(content), "\n") }

// credentialsHint says how to provide root's password.
func (v View) credentialsHint() string {
	hint := "set ETCDCTL_USER=root and ETCDCTL_PASSWORD, or etcd_root_password in the inventory"
	if v.passwordProblem != "" {
		hint += " (" + v.passwordProblem + ")"
	}
	return hint
}
