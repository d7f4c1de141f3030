package perform

import (
	"bytes"
	"context"
	"fmt"
	"path"
	"slices"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// renderTLS is render for a TLS file, with the default owner and mode.
func renderTLS(s *observe.Observer, a plan.Install, v view.View) (_ host.WriteFile, err error) {
	o := v.LayoutOn(a.Host).Place(view.DefaultOwnedFile(a.File))
	w := host.WriteFile{Path: plan.InstallPath(a), Owner: o.Owner, Group: o.Group, Mode: o.Mode, Secret: o.Secret}
	if a.File != view.ServerKey {
		w.Content, err = guard.WantedTLSContent(v, a)
		return w, err
	}
	pair, err := v.Admin.PKIDir.LoadPair(guard.InstalledPair(v, a).FileName(v))
	w.Content = pair.KeyPEM
	return w, err
}

// PrepareTLSWrite backs up the file that w replaces, unless etcdrill wrote it, and gives w the
// owner and mode of that file or of a sibling's.
func PrepareTLSWrite(ctx context.Context, s *observe.Observer, a plan.Act, w host.WriteFile, v view.View) (_ host.WriteFile, err error) {
	name := plan.HostOfAct(a)
	old, err := ReadTLSFile(ctx, s, v, name, w.Path)
	if err != nil {
		return w, err
	}
	isOurs := slices.Contains(v.Admin.RecordedCerts.Written, plan.Digest(string(old.Content)))
	if old.Exists && !bytes.Equal(old.Content, w.Content) && !isOurs {
		if err := ApplyOnHost(ctx, s, name, step.BackupAction(w.Path, old), v); err != nil {
			return w, fmt.Errorf("back up %s: %w", w.Path, err)
		}
	}
	like := old
	if install, ok := a.(plan.Install); ok && (!old.Exists || !w.KeepAccess) {
		if like, err = SiblingOwnership(ctx, s, v, install); err != nil {
			return w, err
		}
		if err := MakeTLSDir(ctx, s, v, install); err != nil {
			return w, err
		}
	}
	if like.Exists {
		w.Owner, w.Group, w.Mode = like.Owner, like.Group, like.Mode
	}
	w.Secret = w.Secret || bytes.Contains(w.Content, []byte("PRIVATE KEY"))
	return w, s.StateDir().UpdateCertRecord(func(r *view.CertRecord) {
		r.Written = textfmt.AppendNew(r.Written, plan.Digest(string(w.Content)))
	})
}

// ReadTLSFile returns a file from the View, or from its host if it is a key.
func ReadTLSFile(ctx context.Context, s *observe.Observer, v view.View, name, file string) (host.File, error) {
	h := v.HostOrZero(name)
	f, known := h.Facts.Files[file]
	if _, exists := h.Facts.Sums[file]; !known && (exists || !slices.Contains(h.LastQuestion.Sums, file)) {
		facts, err := s.QueryHost(ctx, v, name, host.Question{Files: []string{file}})
		if err != nil {
			return f, err
		}
		f = facts.Files[file]
	}
	if f.Problem != "" {
		return f, fmt.Errorf("%s on %s cannot be read: %s", file, name, f.Problem)
	}
	return f, nil
}

// SiblingOwnership returns the owner and mode of the same file on a sibling's host. The user that
// runs etcd takes the place of an owner or group that a's host may lack.
func SiblingOwnership(ctx context.Context, s *observe.Observer, v view.View, a plan.Install) (host.File, error) {
	for _, p := range guard.InstalledPair(v, a).Siblings(v) {
		f, err := ReadTLSFile(ctx, s, v, p.Host, map[view.File]string{
			view.CACert:     v.LayoutOn(p.Host).CA,
			view.ServerCert: p.Cert,
			view.ServerKey:  p.Key,
		}[a.File])
		if err != nil || !f.Exists {
			continue // another sibling will do
		}
		user := v.LayoutOn(a.Host).User
		if f, err = withLocalAccounts(ctx, s, v, a.Host, f); err != nil {
			return host.File{}, err
		}
		if !guard.UserCanRead(user, f) && !etcdReadsByGroup(ctx, s, v, a.Host, f) { // the sibling may rely on an ACL
			f.Owner = user
		}
		return f, nil
	}
	return host.File{}, nil
}

// withLocalAccounts puts etcd's user in place of an owner or a group that a host lacks.
func withLocalAccounts(ctx context.Context, s *observe.Observer, v view.View, name string, f host.File) (host.File, error) {
	user := v.LayoutOn(name).User
	isOnEveryHost := func(account string) bool { return account == "root" || account == user }
	if isOnEveryHost(f.Owner) && isOnEveryHost(f.Group) {
		return f, nil
	}
	facts, err := s.QueryHost(ctx, v, name, host.Question{Users: []string{f.Owner}, Groups: []string{f.Group}})
	if !isOnEveryHost(f.Owner) && !facts.Users[f.Owner] {
		f.Owner = user
	}
	if slices.Contains(facts.MissingGroups, f.Group) {
		f.Group = user
	}
	return f, err
}

// MakeTLSDir creates the directory of a separate pair, which the layout does not list.
func MakeTLSDir(ctx context.Context, s *observe.Observer, v view.View, a plan.Install) error {
	dir, l := path.Dir(plan.InstallPath(a)), v.LayoutOn(a.Host)
	if dir == l.OwnDir() || slices.Contains(l.Dirs(), dir) {
		return nil
	}
	facts, err := s.QueryHost(ctx, v, a.Host, host.Question{Dirs: []string{dir}})
	if err != nil || facts.Dirs[dir].Exists {
		return err
	}
	return ApplyOnHost(ctx, s, a.Host, host.MakeDir{Path: dir, Owner: "root", Group: l.User, Mode: 0o750}, v)
}
