package describe

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/etcdclient"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/status/diagnose"
	"github.com/etcdrill/etcdrill/sop/view"
)

// ReadableClient picks client TLS files that the current user can read: those that the
// user specified, the inventory's, an infra host's, a member's, or those of the admin host
// that issued them. The files of this machine count only if own is set; a lab's files are
// never there. The notes report files that exist or were specified but cannot be read. If
// none can be read, the first is returned.
func ReadableClient(s *observe.Observer, v view.View, own bool) (files view.ClientFiles, notes []string) {
	if !v.LayoutOn(view.AnyHost).TLS {
		return files, nil
	}
	for _, f := range []view.ClientFiles{s.Named, s.InventoryClient(&v.Wanted)} {
		if f.Cert == "" || f.Key == "" {
			continue
		}
		if err := view.CheckKeyReadable(f); err != nil {
			notes = []string{err.Error()}
		}
		return f, notes
	}
	for _, f := range clientFileCandidates(s, v, own) {
		err := view.CheckKeyReadable(f)
		switch {
		case err == nil:
			return f, notes
		case errors.Is(err, fs.ErrNotExist):
			continue
		}
		notes = append(notes, err.Error())
		if files == (view.ClientFiles{}) {
			files = f
		}
	}
	if len(notes) == 0 {
		notes = []string{"no client certificate was found on this machine: set ETCDCTL_CACERT, ETCDCTL_CERT and ETCDCTL_KEY"}
	}
	return files, notes
}

// clientFileCandidates lists the possible locations of a client's TLS files, in order of preference.
func clientFileCandidates(s *observe.Observer, v view.View, own bool) []view.ClientFiles {
	var all []view.ClientFiles
	if own {
		all = []view.ClientFiles{
			{CA: config.InfraCAPath, Cert: config.InfraCertPath, Key: config.InfraKeyPath},
			{CA: config.CAPath, Cert: config.ServerCertPath, Key: config.ServerKeyPath},
		}
	}
	for _, m := range v.LivingVoters() {
		all = append(all, view.ClientFiles{CA: v.Admin.PKIDir.CACertPath(), Cert: v.Admin.PKIDir.CertPath(m.Name), Key: v.Admin.PKIDir.KeyPath(m.Name)})
	}
	for _, h := range v.Wanted.Hosts {
		n := v.MemberName(h.Name)
		all = append(all, view.ClientFiles{CA: v.Admin.PKIDir.CACertPath(), Cert: v.Admin.PKIDir.CertPath(n), Key: v.Admin.PKIDir.KeyPath(n)})
	}
	return all
}

// ClientEnv returns the environment for etcdctl, with the endpoints of the available
// voters and never a learner. If no member answers, it uses the inventory's endpoints and
// returns a warning.
func ClientEnv(v view.View, f view.ClientFiles) (env config.ClientEnv, warning string) {
	env = config.ClientEnv{Endpoints: v.Endpoints(), CAFile: f.CA, CertFile: f.Cert, KeyFile: f.Key}
	if len(env.Endpoints) > 0 {
		return env, ""
	}
	for _, h := range v.Wanted.Hosts {
		env.Endpoints = append(env.Endpoints, v.ClientURL(h.Name))
	}
	slices.Sort(env.Endpoints)
	return env, cmp.Or(diagnose.WhyRejected(v), "no voter answers") + "; these endpoints come from the inventory and are not verified"
}

// CheckClient puts, gets and deletes a test key through each available voter, and returns
// what it did.
func CheckClient(ctx context.Context, s *observe.Observer, v view.View) ([]string, error) {
	voters := v.LivingVoters()
	if len(voters) == 0 {
		return nil, fmt.Errorf("no voter answers%s", guard.ColonSuffix(guard.FirstMemberError(v)))
	}
	key := view.LockKey + ".check." + s.Self.Run
	var told []string
	for _, m := range voters {
		endpoint := v.LookOf(m.ID).Endpoint
		c, err := s.MemberConn(ctx, endpoint)
		if err != nil {
			return told, err
		}
		ctx, stop := context.WithTimeout(etcdclient.AllowChanges(ctx), s.Deadlines[plan.Calling])
		_, err = c.KV().Put(ctx, key, "check")
		if err == nil {
			var r *clientv3.GetResponse
			if r, err = c.KV().Get(ctx, key); err == nil && (len(r.Kvs) != 1 || string(r.Kvs[0].Value) != "check") {
				err = errors.New("the key that was written could not be read back")
			}
		}
		if err == nil {
			_, err = c.KV().Delete(ctx, key)
		}
		stop()
		if err != nil {
			return told, fmt.Errorf("%s: %s", endpoint, observe.Explain(err))
		}
		told = append(told, endpoint+": put, get and delete of "+key)
	}
	return told, nil
}
