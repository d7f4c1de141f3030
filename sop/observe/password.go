package observe

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/etcdclient"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// adoptPassword switches to the password in the members' etcd.pass once a password is
// needed and none was given. It reports whether it did.
func (s *Observer) adoptPassword(ctx context.Context, v *view.View, scope view.Scope) bool {
	if !scope.Auth && !s.run.CreatesCluster && !s.run.Restores && !v.ObservedAuth.Enabled {
		return false
	}
	adopted := s.useMembersPassword(ctx, *v)
	s.mu.Lock()
	defer s.mu.Unlock()
	v.PasswordProblem = s.passwordProblem
	return adopted
}

func (s *Observer) useMembersPassword(ctx context.Context, v view.View) bool {
	s.mu.Lock()
	first := s.DialAs != nil && s.Password == "" && !s.passwordSearched
	s.passwordSearched = true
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
	s.logInAsRoot(password)
	s.InvalidateAdminState()
	return true
}

// membersPassword returns the password in the members' etcd.pass that the cluster
// accepts. If it cannot be tried, the files have to agree.
func (s *Observer) membersPassword(ctx context.Context, v view.View) (string, error) {
	found, problems := make([]string, len(v.Wanted.Hosts)), make([]error, len(v.Wanted.Hosts))
	var wg sync.WaitGroup
	for i, spec := range v.Wanted.Hosts {
		wg.Go(func() { found[i], problems[i] = s.readPasswordFile(ctx, spec) })
	}
	wg.Wait()
	slices.Sort(found)
	found = slices.DeleteFunc(slices.Compact(found), func(p string) bool { return p == "" })
	if len(found) == 0 {
		return "", cmp.Or(cmp.Or(problems...), errors.New("no member has "+config.PassPath))
	}
	rejected := 0
	for _, password := range found {
		switch err := s.tryRootLogin(ctx, v, password); {
		case err == nil:
			return password, nil
		case plan.IsEtcdError(err, rpctypes.ErrAuthFailed):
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

// tryRootLogin logs in at the first voter that has responded, even if it denied the request.
func (s *Observer) tryRootLogin(ctx context.Context, v view.View, password string) error {
	err := errors.New("no voter answers")
	for _, l := range v.Looks {
		if !inOwnGroup(v, l) || l.Learner || !l.Answers() && l.Denied == "" {
			continue
		}
		var c Etcd
		if c, err = s.DialAs("", "")(ctx, l.Endpoint); err != nil { // the configured login may be rejected
			continue
		}
		ctx, stop := context.WithTimeout(ctx, etcdclient.LoginTimeout)
		err = tryLogin(ctx, c, view.RootName, password)
		stop()
		_ = c.Close() // it has only logged in
		if !plan.IsEtcdError(err, rpctypes.ErrGRPCNotSupportedForLearner) {
			break
		}
	}
	return err
}

// readPasswordFile returns the password in a host's etcd.pass, or "" if it has none. No View
// holds the content of that file.
func (s *Observer) readPasswordFile(ctx context.Context, spec inventory.Host) (string, error) {
	h, err := s.HostConn(spec)
	if err != nil {
		return "", err
	}
	facts, err := s.askHost(ctx, spec.Name, h, host.Question{Files: []string{config.PassPath}}, s.Deadlines[plan.Inspecting])
	f := facts.Files[config.PassPath]
	switch {
	case err != nil:
		return "", fmt.Errorf("%s on %s cannot be read: %s", config.PassPath, spec.Name, textfmt.FirstLine(err.Error()))
	case view.IsPermissionProblem(f.Problem):
		return "", fmt.Errorf("%s on %s cannot be read without root", config.PassPath, spec.Name)
	case f.Problem != "":
		return "", fmt.Errorf("%s on %s cannot be read: %s", config.PassPath, spec.Name, f.Problem)
	}
	return ParsePassword(f.Content), nil
}

// ParsePassword reads a password file as the shell's $(cat FILE) does.
func ParsePassword(content []byte) string { return strings.TrimRight(string(content), "\n") }
