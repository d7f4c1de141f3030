package perform

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/internal/version"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/datadir"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/logins"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/probe"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

func recordSeed(s *observe.Observer, a plan.RecordSeed, v view.View) error {
	seed := recovery.NewSeed(v, a.Snapshot)
	seed.Token, seed.Stamp = a.Token, a.Stamp
	auth, err := logins.WithPasswords(v, a.Auth)
	if err != nil {
		return err
	}
	seed.Auth = &auth
	seed.ClearsAlarms = a.Snapshot.HasAlarms
	if a.Snapshot.SHA256 == "" {
		seed.Empty = emptyCluster(v, a.Token)
	}
	if a.RaisesRaftIndex {
		// No log grows by an entry each microsecond, so this is above every earlier index, even a raised one.
		seed.RaftIndex = uint64(s.Now().UnixMicro())
	}
	return s.StateDir().WriteSeed(seed)
}

func emptyCluster(v view.View, token string) *datadir.EmptyCluster {
	var empty datadir.EmptyCluster
	for _, h := range v.Wanted.Hosts {
		empty.Voters = append(empty.Voters, view.ExpectedMemberID(v.PeerURL(h.Name), token))
	}
	slices.Sort(empty.Voters)
	var releases []version.Version
	for _, h := range guard.ReachableHostNames(v) {
		if r, ok := version.ParseRelease(v.HostOrZero(h).Facts.Etcd.Version); ok {
			releases = append(releases, r)
		}
	}
	if len(releases) == 0 {
		return &empty
	}
	oldest := slices.MinFunc(releases, version.Version.Compare)
	if oldest.Has(version.RecordsStorageVersion) {
		empty.Storage = oldest.Line() + ".0"
	}
	return &empty
}

// RecordedSeed returns the keys that the new cluster with a token starts with.
func RecordedSeed(v view.View, token string) (*view.Seed, error) {
	seed := v.SeedOf(token)
	if token != "" && seed == nil {
		return nil, errors.New("the keys of the new cluster are not recorded on this admin host")
	}
	return seed, nil
}

func sendSeededSnapshot(ctx context.Context, s *observe.Observer, a plan.SendSeededSnapshot, v view.View) error {
	seed, err := RecordedSeed(v, a.Token)
	if err != nil {
		return err
	}
	put, err := s.WithPlainSnapshot(ctx, a.Snapshot, seed)
	if err != nil {
		return err
	}
	return ApplyOnHost(ctx, s, a.Host, put, v)
}

func pausePatroni(ctx context.Context, s *observe.Observer, a plan.PausePatroni, v view.View) error {
	scope, found := recovery.LiveScope(v, a.Prefix)
	if !found {
		return fmt.Errorf("%s: %w", a.Prefix, plan.ErrKeysChanged)
	}
	return editScope(ctx, s, v, scope.Scope, scope.ConfigRevision, scope.PauseEdits(v, a))
}

func tagPatroni(ctx context.Context, s *observe.Observer, a plan.TagPatroni, v view.View) error {
	acts, err := a.HostActs(v)
	if err != nil {
		return err
	}
	h, err := s.HostConn(v.Spec(a.Host))
	if err != nil {
		return err
	}
	_, err = host.DoAll(ctx, h, acts)
	return err
}

var errNotPaused = errors.New("the scope is no longer paused")

func recordDivergence(ctx context.Context, s *observe.Observer, a plan.RecordDivergence, v view.View) error {
	scope, paused := recovery.PausedScope(v, a.Prefix)
	if !paused {
		return errNotPaused
	}
	return editScope(ctx, s, v, scope.Scope, scope.ConfigRevision, scope.DivergenceEdits())
}

func startPostgres(ctx context.Context, s *observe.Observer, a plan.StartPostgres, v view.View) (string, error) {
	scope, _ := recovery.PausedScope(v, a.Prefix)
	instance, found := scope.Instance(a.Host, a.File)
	if !found {
		return "", errNotPaused
	}
	h, err := s.HostConn(v.Spec(a.Host))
	if err != nil {
		return "", err
	}
	if edits := scope.StartEdits(); len(edits) > 0 {
		if err := editScope(ctx, s, v, scope.Scope, scope.ConfigRevision, edits); err != nil {
			return "", err
		}
	}
	url := view.InstanceURL(v, v.HostOrZero(a.Host), instance.Config, "restart")
	err = probe.Post(ctx, h, url, "", instance.Config.REST.Credentials)
	if errors.Is(err, probe.ErrUnavailable) && strings.Contains(err.Error(), "already in progress") {
		return "", fmt.Errorf("%w: %w", plan.ErrPatroniBusy, err)
	}
	mayHaveTried := ctx.Err() != nil || errors.Is(err, probe.ErrUnavailable) || errors.Is(err, host.ErrUnknown)
	if err == nil || mayHaveTried {
		return instance.Describe(), err
	}
	answer := fmt.Sprintf("%s; systemd starts it, because Patroni's REST API cannot be used (%v)", instance.Describe(), err)
	_, err = host.DoAll(ctx, h, instance.StartBySystemd(v))
	return answer, err
}

func electPrimary(ctx context.Context, s *observe.Observer, a plan.ElectPrimary, v view.View) (string, error) {
	scope, paused := recovery.PausedScope(v, a.Prefix)
	if !paused {
		return "", errNotPaused
	}
	answer := strings.Join(scope.Describe(), "; ")
	return answer, editScope(ctx, s, v, scope.Scope, scope.ConfigRevision, scope.ElectionEdits())
}

func resumePatroni(ctx context.Context, s *observe.Observer, a plan.ResumePatroni, v view.View) (answer string, err error) {
	scope, paused := recovery.PausedScope(v, a.Prefix)
	if !paused {
		return "", errNotPaused
	}
	config, keptSlots := scope.ResumedConfig()
	var notes []string
	if len(keptSlots) > 0 {
		notes = append(notes, "added to ignore_slots, so that Patroni does not drop them: "+strings.Join(keptSlots, ", "))
	}
	request, outcome := scope.ResumedRequest(s.Now())
	if outcome != "" {
		notes = append(notes, outcome)
	}
	answer = strings.Join(notes, "; ")
	edits := []datadir.KeyEdit{
		{Key: a.Prefix + "config", Value: config},
		request,
		{Key: view.PauseKeys + a.Prefix, Delete: true},
	}
	var stillLeads []clientv3.Cmp
	if !scope.IsStandbyCluster() {
		stillLeads = append(stillLeads, clientv3.Compare(clientv3.Value(a.Prefix+"leader"), "=", scope.Primary.Name))
	}
	return answer, editScope(ctx, s, v, scope.Scope, scope.ConfigRevision, edits, stillLeads...)
}

// editScope changes keys in one transaction, unless the configuration has changed since it was read.
func editScope(ctx context.Context, s *observe.Observer, v view.View, scope recovery.Scope, configRevision int64,
	edits []datadir.KeyEdit, conditions ...clientv3.Cmp,
) error {
	voter, err := s.VoterFor(ctx, v, 0)
	if err != nil {
		return err
	}
	var ops []clientv3.Op
	for _, e := range edits {
		if e.Delete {
			ops = append(ops, clientv3.OpDelete(e.Key))
		} else {
			ops = append(ops, clientv3.OpPut(e.Key, e.Value))
		}
	}
	sameConfig := clientv3.Compare(clientv3.ModRevision(scope.Prefix+"config"), "=", configRevision)
	reply, err := voter.KV().Txn(ctx).If(append(conditions, sameConfig)...).Then(ops...).Commit()
	if err == nil && !reply.Succeeded {
		return fmt.Errorf("%s: %w", scope.Name(), plan.ErrKeysChanged)
	}
	return err
}

// addClientUser can be repeated: it leaves what already exists.
func addClientUser(ctx context.Context, s *observe.Observer, a plan.AddClientUser, v view.View) error {
	clients := slices.DeleteFunc(plan.PlannedLogins(v), func(c plan.ClientCredentials) bool { return c.User != a.User })
	if len(clients) == 0 {
		return fmt.Errorf("no client logs in as %s any more", a.User)
	}
	// Readers come first: a later grant for the same keys replaces an earlier one, and Patroni's password counts.
	slices.SortStableFunc(clients, func(a, b plan.ClientCredentials) int {
		return int(logins.PermissionOf(a).PermType) - int(logins.PermissionOf(b).PermType)
	})
	voter, err := s.VoterFor(ctx, v, 0)
	if err != nil {
		return err
	}
	auth := voter.Auth()
	_, err = auth.RoleAdd(ctx, &pb.AuthRoleAddRequest{Name: a.User})
	if FailedToAdd(err) {
		return rpctypes.Error(err)
	}
	for _, login := range clients {
		grant := &pb.AuthRoleGrantPermissionRequest{Name: a.User, Perm: logins.PermissionOf(login)}
		if _, err := auth.RoleGrantPermission(ctx, grant); err != nil {
			return rpctypes.Error(err)
		}
	}
	password := clients[len(clients)-1].Password
	_, err = auth.UserAdd(ctx, &pb.AuthUserAddRequest{
		Name:     a.User,
		Password: password,
		Options:  &authpb.UserAddOptions{},
	})
	if FailedToAdd(err) {
		return rpctypes.Error(err)
	}
	_, err = auth.UserGrantRole(ctx, &pb.AuthUserGrantRoleRequest{User: a.User, Role: a.User})
	return rpctypes.Error(err)
}

// FailedToAdd reports whether a role or a user may be missing after the request that adds it.
func FailedToAdd(err error) bool {
	return err != nil && !plan.IsEtcdError(err, rpctypes.ErrRoleAlreadyExist, rpctypes.ErrUserAlreadyExist)
}
