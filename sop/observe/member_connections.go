package observe

import (
	"context"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// isAuthError reports whether err means that etcd requires a user, or a different user.
func isAuthError(err error) bool {
	return plan.IsEtcdError(err, rpctypes.ErrUserEmpty, rpctypes.ErrUserNotFound, rpctypes.ErrAuthFailed, rpctypes.ErrInvalidAuthToken, rpctypes.ErrPermissionDenied)
}

// Connect begins to connect to the hosts of the members and to further hosts, so that the first
// observation of each waits less. It does not wait, and leaves all errors to that observation.
// From then on until Close, a silent host costs one timeout, as it does in a run.
func (s *Observer) Connect(ctx context.Context, further ...string) {
	release := s.RememberSilence(ctx)
	s.mu.Lock()
	s.connectHolds = append(s.connectHolds, release)
	s.mu.Unlock()
	var v view.View
	if s.readInventory(ctx, &v, view.Scope{Subjects: further}) != nil {
		return
	}
	s.preloaded = v.Inventory.LoadedInventory
	specs := slices.Clone(v.Wanted.Hosts)
	for _, name := range further {
		if _, listed := v.Wanted.Host(name); !listed && view.CheckHostSpelling(v, name) == nil {
			specs = append(specs, v.Spec(name))
		}
	}
	for _, spec := range specs[:min(len(specs), ParallelHosts())] {
		h, _ := s.HostConn(spec)
		go s.connect(ctx, h)
	}
}

// LiveEndpoints returns the endpoints of the voters that responded in the last observation.
func (s *Observer) LiveEndpoints() []string {
	v := s.LastObservation()
	var all []string
	for _, m := range v.LivingVoters() {
		all = append(all, v.LookOf(m.ID).Endpoint)
	}
	return all
}

// AnyVoter returns a connection to a live voter. It prefers the leader, which does not have to
// forward requests.
func (s *Observer) AnyVoter(ctx context.Context) (Etcd, error) {
	return s.VoterFor(ctx, s.LastObservation(), 0)
}

// QueryHost sends a host one more question.
func (s *Observer) QueryHost(ctx context.Context, v view.View, name string, q host.Question) (host.Facts, error) {
	return s.queryInTurn(ctx, nil, v, name, q)
}

func (s *Observer) queryInTurn(ctx context.Context, during *turn, v view.View, name string, q host.Question) (host.Facts, error) {
	h, err := s.HostConn(v.Spec(name))
	if err != nil {
		return host.Facts{}, err
	}
	timeout := s.Deadlines[plan.Inspecting]
	for _, t := range q.Trials {
		timeout += time.Duration(t.Seconds*max(v.Wanted.TimeoutFactor, 1)) * time.Second
	}
	return s.askHost(ctx, name, s.inTurn(ctx, during, h), q, timeout)
}
