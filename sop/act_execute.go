package sop

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/clients"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/pki"
)

// do executes one action. The answer describes its result. An error carries the outcome that
// Judge or the host determined.
func (s *Site) do(ctx context.Context, a Act, v View) (answer string, err error) {
	defer s.changed()
	switch a := a.(type) {
	case AddLearner:
		return s.addLearner(ctx, a, v)
	case Promote:
		return s.promote(ctx, a, v)
	case Expel:
		return s.removeMember(ctx, a, v)
	case updatePeerURL:
		return "", s.updatePeerURL(ctx, a, v)
	case MoveLeader:
		return s.moveLeader(ctx, a, v)
	case Downgrade:
		return "", s.downgrade(ctx, a.To, v)
	case CancelDowngrade:
		return "", s.downgrade(ctx, "", v)
	case ChangeAuth:
		return s.changeAuth(ctx, a, v)
	case DefragMember:
		return s.defragment(ctx, a, v)
	case CompactTo:
		return s.compact(ctx, a, v)
	case ClearAlarm:
		return s.clearAlarm(ctx, a, v)
	case SaveSnapshot:
		return s.saveSnapshot(ctx, a, v)
	case BringSnapshot:
		return s.bringSnapshot(ctx, a, v)
	case EditInventory:
		return s.editInventory(a, v)
	case MakeCA:
		ca, err := pki.NewCA(s.Random, s.Now())
		if err != nil {
			return "", err
		}
		return "", s.PKI.Save(ca)
	case IssueCert:
		return s.issue(a, v)
	case RenewCert:
		return s.renewCert(a, v)
	case ChangeCA:
		return s.changeCA(a)
	case Remember:
		if a.Forget {
			return "", s.forget()
		}
		return ID(v.ClusterID()), s.remember(v.ClusterID())
	case NoteRestore:
		return a.lost(), s.noteRestoring(a.Restoring)
	case recordUsers:
		return "", s.recordUsers(a)
	case copyProgram:
		return "", a.run(ctx, s, v)
	case buildData:
		return "", a.run(ctx, s, v)
	case copyFile:
		return "", s.copyFile(ctx, a, v)
	case TellPatroni:
		return "", s.tellPatroni(ctx, a, v)
	}
	if traitsOf(a).onHost {
		w, err := s.hostAct(ctx, a, v)
		if put, sends := w.(host.PutFile); sends {
			w, err = s.plainSource(ctx, put)
		}
		if err != nil {
			return "", err
		}
		err = s.onHost(ctx, HostOfAct(a), w, v)
		if _, replays := w.(host.ReplayLog); replays && err != nil {
			err = donorError{HostOfAct(a), err}
		}
		return "", err
	}
	return "", fmt.Errorf("unknown action type %T", a)
}

// changed invalidates the cached state of the admin host, which an action may have changed.
func (s *Site) changed() {
	s.adminMu.Lock()
	defer s.adminMu.Unlock()
	s.adminKept = false
}

// onItsHost resolves an action to the host.Act that runs on its host. It records an edit of a
// client's file before the edit is made.
func (s *Site) onItsHost(a Act, v View) (host.Act, error) {
	switch a := a.(type) {
	case Install:
		if a.File.isTLS() {
			return s.renderTLS(a, v)
		}
		return s.render(a, v)
	case installRenewed:
		return a.file(v)
	case Refresh:
		w, err := refreshed(a, v)
		if err != nil {
			return nil, err
		}
		return w, s.noteEdit(a.Host, w.Path, v, w.Content, false)
	case PutBack:
		w, err := putBack(a, v)
		if err != nil {
			return nil, err
		}
		return w, s.noteEdit(a.Host, w.Path, v, w.Content, true)
	case writePassword:
		return a.file(v)
	case addLogin:
		return a.file(v)
	case editSettings:
		w, _, err := a.edited(v)
		return w, err
	case CopyTarget:
		return v.copied(a)
	case EditTrust:
		return v.edited(a)
	case Resign:
		return s.resigned(a, v)
	case restartClient:
		return a.Act, nil
	case On:
		return a.Act, nil
	}
	return nil, fmt.Errorf("action type %T does not run on a host", a)
}

func (s *Site) onHost(ctx context.Context, name string, a host.Act, v View) error {
	h, err := s.host(v.Spec(name))
	if err != nil {
		return err
	}
	return h.Do(ctx, a)
}

// voterFor connects to the voter that a change is sent to. It prefers the leader, which does
// not need to forward the request. It never picks the member with the ID not, which is the
// subject of the change.
func (s *Site) voterFor(ctx context.Context, v View, not uint64) (Etcd, error) {
	if l, ok := v.Leader(); ok && l.ID != not && v.Alive(l) {
		return s.conn(ctx, v.LookOf(l.ID).Endpoint)
	}
	for _, m := range v.LivingVoters() {
		if m.ID != not {
			return s.conn(ctx, v.LookOf(m.ID).Endpoint)
		}
	}
	return nil, errors.New("no voter answers")
}

func (s *Site) addLearner(ctx context.Context, a AddLearner, v View) (string, error) {
	c, err := s.voterFor(ctx, v, 0)
	if err != nil {
		return "", err
	}
	r, err := c.AddLearner(ctx, v.PeerURL(a.Host))
	if err != nil {
		return "", err
	}
	return "member " + ID(r.Member.ID), nil
}

func (s *Site) promote(ctx context.Context, a Promote, v View) (string, error) {
	m, ok := v.At(a.Host)
	if !ok {
		return "", fmt.Errorf("%s is not on the member list", v.PeerURL(a.Host))
	}
	c, err := s.voterFor(ctx, v, m.ID)
	if err != nil {
		return "", err
	}
	return "member " + ID(m.ID), c.Promote(ctx, m.ID)
}

func (s *Site) removeMember(ctx context.Context, a Expel, v View) (string, error) {
	c, err := s.voterFor(ctx, v, a.ID)
	if err != nil {
		return "", err
	}
	return "member " + ID(a.ID), c.Remove(ctx, a.ID)
}

func (s *Site) moveLeader(ctx context.Context, a MoveLeader, v View) (string, error) {
	to, ok := v.heir(a.From, a.To...)
	if !ok {
		return "", errors.New("no other voter is in sync with the leader")
	}
	leader, ok := v.Leader()
	if !ok {
		return "", errors.New("the voters do not agree on a leader")
	}
	c, err := s.conn(ctx, v.LookOf(leader.ID).Endpoint)
	if err != nil {
		return "", err
	}
	err = c.MoveLeader(ctx, to.ID)
	s.forgetRecentViews() // this run changed the leader, so the change is expected
	return fmt.Sprintf("from %s to %s", ID(leader.ID), ID(to.ID)), err
}

func (s *Site) downgrade(ctx context.Context, to string, v View) error {
	c, err := s.voterFor(ctx, v, 0)
	if err != nil {
		return err
	}
	return c.Downgrade(ctx, to)
}

// render returns the file that an Install writes.
func (s *Site) render(a Install, v View) (host.WriteFile, error) {
	content, err := v.content(a)
	if err != nil {
		return host.WriteFile{}, err
	}
	return v.writeFile(a.Host, a.File, content), nil
}

func (v View) writeFile(name string, f File, content []byte) host.WriteFile {
	o := v.owned(name, f)
	return host.WriteFile{Path: o.Path, Content: content, Owner: o.Owner, Group: o.Group, Mode: o.Mode, Secret: o.Secret}
}

// content returns the desired content of a file other than a TLS file.
func (v View) content(a Install) ([]byte, error) {
	switch a.File {
	case UnitFile:
		return unitContent(v.installation(a.Host)), nil
	case JoinDropIn:
		return config.JoinDropIn(), nil
	case EnvFile:
		env := v.clientEnv(a.Host)
		if err := env.Check(); err != nil {
			return nil, fmt.Errorf("etcdctl.sh of %s: %w", a.Host, err)
		}
		return env.Render(), nil
	case Conf:
		m := v.memberConf(a)
		if err := m.Check(); err != nil {
			return nil, fmt.Errorf("etcd.conf of %s: %w", a.Host, err)
		}
		return renderConf(v, a.Host, m)
	}
	return nil, fmt.Errorf("unknown file %q", a.File)
}

// clientEnv returns etcdctl's environment for a host. An infra host that is not a member uses
// its own certificate.
func (v View) clientEnv(name string) config.ClientEnv {
	l := v.layout(name)
	env := config.ClientEnv{Endpoints: v.VoterURLs(), CAFile: l.CA, CertFile: l.Cert, KeyFile: l.Key, UserFile: v.passFile(name)}
	if len(env.Endpoints) == 0 { // the cluster is still being created
		for _, h := range v.Wanted.Hosts {
			env.Endpoints = append(env.Endpoints, v.ClientURL(h.Name))
		}
		slices.Sort(env.Endpoints)
	}
	h, _ := v.Host(name)
	env.Admins = v.loginAdmins()
	env.API3 = olderThan36(h.Facts.Programs[config.EtcdctlPath].Version)
	_, wanted := v.Wanted.Host(name)
	if _, member := v.At(name); !member && !wanted && (name == v.Wanted.AdminHost || slices.Contains(v.Wanted.InfraHosts, name)) {
		env.CAFile, env.CertFile, env.KeyFile = config.InfraCAPath, config.InfraCertPath, config.InfraKeyPath
	}
	if !l.TLS {
		env.CAFile, env.CertFile, env.KeyFile = "", "", ""
	}
	return env
}

// passFile returns the path of the file with the password of etcd's root user on a host, or ""
// if there is none.
func (v View) passFile(name string) string {
	h, _ := v.Host(name)
	if slices.Contains(h.Facts.Dirs[config.ConfDir].Entries, "etcd.pass") {
		return config.PassPath
	}
	return ""
}

// logDir returns a member's wal-dir: the configured directory if it already holds the WAL, and
// otherwise a subdirectory of it. Without its WAL, a member would restart with no state, under
// the ID of a member that has already voted.
func (v View) logDir(spec inventory.Host) string {
	hv, _ := v.Host(spec.Name)
	isLog := func(name string) bool { return path.Ext(name) == ".wal" }
	if spec.WALDir != "" && slices.ContainsFunc(hv.Facts.Dirs[spec.WALDir].Entries, isLog) {
		return spec.WALDir
	}
	if spec.WALDir == "" && slices.Contains(hv.Facts.Dirs[spec.DataDir].Entries, "wal") {
		return config.LogIn(spec.DataDir)
	}
	return config.LogIn(spec.WALDir)
}

// quotaOr2GiB returns n, or etcd's default quota of 2 GiB if n is 0.
func quotaOr2GiB(n int64) int64 {
	if n == 0 {
		return 2 << 30
	}
	return n
}

// refreshed returns a file with updated endpoints and the same owner and mode.
func refreshed(a Refresh, v View) (host.WriteFile, error) {
	facts, err := v.facts(a.Host)
	if err != nil {
		return host.WriteFile{}, err
	}
	f := facts.Files[a.path()]
	content, err := v.refresh(f.Content, a)
	if err != nil {
		return host.WriteFile{}, err
	}
	return host.WriteFile{Path: a.path(), Content: content, Owner: f.Owner, Group: f.Group, Mode: f.Mode, Secret: a.File != EnvFile}, nil
}

func (v View) refresh(content []byte, a Refresh) ([]byte, error) {
	switch a.File {
	case EnvFile:
		return config.EditClientEnv(content, a.endpoints(v))
	case PatroniConf, PatronictlConf:
		return v.editPatroni(content, a)
	case otherClientConf:
		return clients.EditLists(content, v.knownURLs(a.Host), a.endpoints(v))
	case VIPConf:
		return config.EditVIPManager(content, a.endpoints(v))
	}
	return editPeers(v.installation(a.Host), content, a.peers(v))
}
