package observe

import (
	"context"
	"slices"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// mayChangePasswords reports whether an observation is for a plan that compares etcd's passwords with the wanted ones.
func (s *Observer) mayChangePasswords(scope view.Scope) bool {
	return scope.Auth && !s.run.CreatesCluster && !s.run.Restores
}

// adoptFormerPassword switches to the password in the members' etcd.pass if etcd rejects the inventory's, and
// reports whether it did. A password from the environment is never replaced: it may be mistyped, or from an old shell.
func (s *Observer) adoptFormerPassword(ctx context.Context, v *view.View, scope view.Scope) bool {
	isFromInventory := s.User == view.RootName && s.Password != "" && s.Password == v.Wanted.RootPassword
	isDenied := slices.ContainsFunc(v.Looks, func(l view.Look) bool { return l.Denied != "" && inOwnGroup(*v, l) })
	if !s.mayChangePasswords(scope) || s.DialAs == nil || !isFromInventory || !isDenied {
		return false
	}
	if s.Login().IsFormer { // a request with an unknown outcome may have changed the password since
		if s.tryRootLogin(ctx, *v, s.Password) != nil {
			return false
		}
		s.DropFormerPassword()
		return true
	}
	if !plan.IsEtcdError(s.tryRootLogin(ctx, *v, s.Password), rpctypes.ErrAuthFailed) {
		return false
	}
	password, err := s.membersPassword(ctx, *v)
	if err != nil {
		v.PasswordProblem = "to change root's password, its present one is needed, but " + err.Error()
		return false
	}
	if password == s.Password {
		return false
	}
	s.logInAsRoot(password)
	s.InvalidateAdminState()
	return true
}

// DropFormerPassword returns to the configured password, once root may have got it.
func (s *Observer) DropFormerPassword() {
	s.lock.Lock()
	if s.Password != "" {
		s.found = nil
	}
	s.lock.Unlock()
	_ = s.closeMembers() // their tokens are revoked
	s.InvalidateAdminState()
}

// A passwordTest is a login that was tried.
type passwordTest struct{ user, password string }

// testWantedPasswords fills AuthState.WantedPasswords. A login costs a member 50 ms, so polls reuse the answers.
func (s *Observer) testWantedPasswords(ctx context.Context, v view.View, scope view.Scope) {
	auth := view.ReportedAuth(v)
	if auth == nil || !auth.On || !s.mayChangePasswords(scope) {
		return
	}
	if scope.AllHosts {
		s.ForgetPasswordTests()
	}
	auth.WantedPasswords = map[string]bool{}
	for _, a := range plan.Accounts(v) {
		if a.Password == "" {
			continue
		}
		for _, user := range append(a.TemporaryUsers(v), a.User) {
			if isAccepted, isTested := s.testPassword(ctx, v, passwordTest{user, a.Password}); isTested {
				auth.WantedPasswords[user] = isAccepted
			}
		}
	}
}

func (s *Observer) testPassword(ctx context.Context, v view.View, t passwordTest) (isAccepted, isTested bool) {
	if known, ok := s.passwordTests.Load(t); ok {
		return known.(bool), true
	}
	ctx, stop := context.WithTimeout(ctx, s.Deadlines[plan.Looking])
	defer stop()
	c, err := s.VoterFor(ctx, v, 0)
	if err == nil {
		err = tryLogin(ctx, c, t.user, t.password)
	}
	if err != nil && !plan.IsEtcdError(err, rpctypes.ErrAuthFailed) {
		return false, false
	}
	s.passwordTests.Store(t, err == nil)
	return err == nil, true
}

// ForgetPasswordTests makes the next observation test the wanted passwords again.
func (s *Connections) ForgetPasswordTests() { s.passwordTests.Clear() }
