package sop

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/sop/config"
)

// ClientFiles are a client's TLS files.
type ClientFiles struct{ CA, Cert, Key string }

// Chosen returns the files if the user may have chosen them. On members and infra hosts, a
// shell profile sets the host's own files for every user, including users who cannot read
// them.
func (f ClientFiles) Chosen() ClientFiles {
	if f.Key != config.ServerKeyPath && f.Key != config.InfraKeyPath {
		return f
	}
	if f.readable() != nil {
		return ClientFiles{}
	}
	return f
}

// readable returns nil if the current user can read the key. Otherwise the error says why not
// and, for a permission error, how to fix it.
func (f ClientFiles) readable() error {
	key, err := os.Open(f.Key)
	switch {
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("the current user cannot read %s: use sudo, or add the user to the file's group", f.Key)
	case err != nil:
		return err
	}
	return key.Close()
}

// ReadableClient picks client TLS files that the current user can read: those that the
// user specified, the inventory's, an infra host's, a member's, or those of the admin host
// that issued them. The files of this machine count only if own is set; a lab's files are
// never there. The notes report files that exist or were specified but cannot be read. If
// none can be read, the first is returned.
func (s *Site) ReadableClient(v View, own bool) (files ClientFiles, notes []string) {
	if !v.layout(anyHost).TLS {
		return files, nil
	}
	for _, f := range []ClientFiles{s.Named, s.InventoryClient(&v.Wanted)} {
		if f.Cert == "" || f.Key == "" {
			continue
		}
		if err := f.readable(); err != nil {
			notes = []string{err.Error()}
		}
		return f, notes
	}
	for _, f := range s.clientFilesOn(v, own) {
		err := f.readable()
		switch {
		case err == nil:
			return f, notes
		case errors.Is(err, fs.ErrNotExist):
			continue
		}
		notes = append(notes, err.Error())
		if files == (ClientFiles{}) {
			files = f
		}
	}
	if len(notes) == 0 {
		notes = []string{"no client certificate was found on this machine: set ETCDCTL_CACERT, ETCDCTL_CERT and ETCDCTL_KEY"}
	}
	return files, notes
}

// clientFilesOn lists the possible locations of a client's TLS files, in order of preference.
func (s *Site) clientFilesOn(v View, own bool) []ClientFiles {
	var all []ClientFiles
	if own {
		all = []ClientFiles{
			{config.InfraCAPath, config.InfraCertPath, config.InfraKeyPath},
			{config.CAPath, config.ServerCertPath, config.ServerKeyPath},
		}
	}
	for _, m := range v.LivingVoters() {
		all = append(all, ClientFiles{s.PKI.CACertPath(), s.PKI.CertPath(m.Name), s.PKI.KeyPath(m.Name)})
	}
	for _, h := range v.Wanted.Hosts {
		n := v.MemberName(h.Name)
		all = append(all, ClientFiles{s.PKI.CACertPath(), s.PKI.CertPath(n), s.PKI.KeyPath(n)})
	}
	return all
}

// ClientEnv returns the environment for etcdctl, with the endpoints of the available
// voters and never a learner. If no member answers, it uses the inventory's endpoints and
// returns a warning.
func ClientEnv(v View, f ClientFiles) (env config.ClientEnv, warning string) {
	env = config.ClientEnv{Endpoints: v.Endpoints(), CAFile: f.CA, CertFile: f.Cert, KeyFile: f.Key}
	if len(env.Endpoints) > 0 {
		return env, ""
	}
	for _, h := range v.Wanted.Hosts {
		env.Endpoints = append(env.Endpoints, v.ClientURL(h.Name))
	}
	slices.Sort(env.Endpoints)
	return env, cmp.Or(v.turnedAway(), "no voter answers") + "; these endpoints come from the inventory and are not verified"
}

// CheckClient puts, gets and deletes a test key through each available voter, and returns
// what it did.
func (s *Site) CheckClient(ctx context.Context, v View) ([]string, error) {
	voters := v.LivingVoters()
	if len(voters) == 0 {
		return nil, fmt.Errorf("no voter answers%s", because(v.silence()))
	}
	key := LockKey + ".check." + s.Self.Run
	var told []string
	for _, m := range voters {
		endpoint := v.LookOf(m.ID).Endpoint
		c, err := s.conn(ctx, endpoint)
		if err != nil {
			return told, err
		}
		ctx, stop := context.WithTimeout(ctx, s.Deadlines[Calling])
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
			return told, fmt.Errorf("%s: %s", endpoint, Explain(err))
		}
		told = append(told, endpoint+": put, get and delete of "+key)
	}
	return told, nil
}
