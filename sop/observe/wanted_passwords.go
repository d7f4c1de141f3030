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

// adoptWantedPassword switches to the inventory's password for root if the environment has another, and reports
// whether it did. The environment's may still be the former one.
func (s *Observer) adoptWantedPassword(v view.View, scope view.Scope) bool {
	wanted := v.Wanted.RootPassword
	isOverridden := s.User == view.RootName && s.Password != "" && wanted != "" && wanted != s.Password
	if !s.mayChangePasswords(scope) || s.DialAs == nil || !isOverridden {
		return false
	}
	s.lock.Lock()
	isNew := s.wanted == nil || s.wanted.Password != wanted
	if isNew {
		s.wanted = &Login{User: view.RootName, Password: wanted, Dial: s.DialAs(view.RootName, wanted)}
	}
	s.lock.Unlock()
	if isNew {
		s.DropFormerPassword()
	}
	return isNew
}

// adoptFormerPassword switches to the password in the environment, or else to that in the members' etcd.pass, if etcd
// rejects the inventory's. It reports whether it did.
func (s *Observer) adoptFormerPassword(ctx context.Context, v *view.View, scope view.Scope) bool {
	wanted := v.Wanted.RootPassword
	isDenied := slices.ContainsFunc(v.Looks, func(l view.Look) bool { return l.Denied != "" && inOwnGroup(*v, l) })
	if !s.mayChangePasswords(scope) || s.DialAs == nil || s.User != view.RootName || wanted == "" || !isDenied {
		return false
	}
	if s.Login().IsFormer { // a request with an unknown outcome may have changed the password since
		if s.tryRootLogin(ctx, *v, wanted) != nil {
			return false
		}
		s.DropFormerPassword()
		return true
	}
	if !plan.IsEtcdError(s.tryRootLogin(ctx, *v, wanted), rpctypes.ErrAuthFailed) {
		return false
	}
	former, err := s.formerPassword(ctx, *v)
	if err != nil {
		v.PasswordProblem = "to change root's password, its present one is needed in ETCDCTL_PASSWORD, because " + err.Error()
		return false
	}
	if former == wanted {
		return false
	}
	s.logInAsRoot(former)
	s.InvalidateAdminState()
	return true
}

func (s *Observer) formerPassword(ctx context.Context, v view.View) (string, error) {
	if s.Password != v.Wanted.RootPassword && s.tryRootLogin(ctx, v, s.Password) == nil {
		return s.Password, nil
	}
	return s.membersPassword(ctx, v)
}

// FollowRootPassword logs in with the password that root has just been given.
func (s *Observer) FollowRootPassword() {
	s.DropFormerPassword()
	if former := s.run.FormerPasswords[view.RootName]; former != "" {
		s.logInAsRoot(former)
	}
}

// DropFormerPassword returns to the wanted password, once root may have got it.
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
