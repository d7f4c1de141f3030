package observe

import (
	"context"
	"errors"

	"github.com/etcdrill/etcdrill/sop/view"
)

// ForgetHistory makes the next observation read the journals again, including that of the present run.
func (s *Observer) ForgetHistory() {
	s.adminMu.Lock()
	defer s.adminMu.Unlock()
	s.admin.Removed = nil
	s.adminCached = false
}

// ReadAuth reads the users and the roles from a voter.
func (s *Observer) ReadAuth(ctx context.Context, v view.View) (*view.AuthState, error) {
	c, err := s.VoterFor(ctx, v, 0)
	if err != nil {
		return nil, err
	}
	if auth := s.readAuthState(ctx, c); auth != nil {
		return auth, nil
	}
	return nil, errors.New("the users and roles cannot be read")
}
