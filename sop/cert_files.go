package sop

import (
	"bytes"
	"context"
	"fmt"
	"path"
	"slices"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/shell"
	"github.com/etcdrill/etcdrill/sop/pki"
)

// Every key, certificate and CA file reaches a host through Site.prepareTLSWrite.

func (f File) isTLS() bool { return f == CACert || f == ServerCert || f == ServerKey }

// writeTLS returns the step that writes one TLS file from files/pki.
func writeTLS(h string, f File, file string) Step {
	a := Install{Host: h, File: f}
	if file != f.Path() {
		a.At = file
	}
	return Step{ID: writeSteps[f], Title: "write " + string(f), Host: h, Act: a, Until: inPlace(a)}
}

// tlsInPlace is inPlace for a TLS file.
func tlsInPlace(v View, a Install, facts host.Facts) error {
	if a.File == ServerKey {
		if want := v.Admin.KeySums[pairOf(v, a).name(v)]; want == "" || facts.Sums[a.path()] != want {
			return fmt.Errorf("%s on %s is not the key that was issued", a.path(), a.Host)
		}
		return nil
	}
	f, user := facts.Files[a.path()], v.layout(a.Host).User
	switch want, err := tlsContent(v, a); {
	case !f.Exists:
		return fmt.Errorf("%s does not exist on %s", a.path(), a.Host)
	case err != nil:
		return err
	case !bytes.Equal(f.Content, want):
		return fmt.Errorf("%s on %s does not have the expected contents", a.path(), a.Host)
	case !keepsIdentity(v, a.Host) && !mayRead(user, f):
		return fmt.Errorf("%s on %s cannot be read by the user %s", a.path(), a.Host, user)
	}
	return nil
}

// mayRead assumes that a user other than root is in no group but its own.
func mayRead(user string, f host.File) bool {
	return user == "root" || f.Owner == user || f.Group == user && f.Mode&0o040 != 0 || f.Mode&0o004 != 0
}

// tlsContent returns the desired content of a certificate or CA file. A member keeps the CAs
// that it trusts besides those in files/pki.
func tlsContent(v View, a Install) ([]byte, error) {
	if a.File == ServerCert {
		if cert := pairOf(v, a).stored(v); cert != nil {
			return cert, nil
		}
		return nil, fmt.Errorf("no certificate was issued for %s yet", a.Host)
	}
	if len(v.Admin.CACert) == 0 {
		return nil, pki.ErrNoCA
	}
	if own := v.hostView(a.Host).Facts.Files[a.path()].Content; keepsIdentity(v, a.Host) && pki.HoldsCerts(own, v.Admin.Signer) {
		return pki.AddCerts(own, v.Admin.CACert)
	}
	return v.caFile(a.Host), nil
}

// renderTLS is render for a TLS file, with the default owner and mode.
func (s *Site) renderTLS(a Install, v View) (_ host.WriteFile, err error) {
	o := v.layout(a.Host).Place(a.File.owned())
	w := host.WriteFile{Path: a.path(), Owner: o.Owner, Group: o.Group, Mode: o.Mode, Secret: o.Secret}
	if a.File != ServerKey {
		w.Content, err = tlsContent(v, a)
		return w, err
	}
	pair, err := s.PKI.LoadPair(pairOf(v, a).name(v))
	w.Content = pair.KeyPEM
	return w, err
}

// installTLSByHand is Install.ByHand for a TLS file.
func installTLSByHand(v View, a Install) []string {
	facts, o := v.hostView(a.Host).Facts, v.layout(a.Host).Place(a.File.owned())
	if f := facts.Files[a.path()]; f.Exists && f.Problem == "" || facts.Sums[a.path()] != "" {
		return []string{v.onHost(a.Host, shell.Sprintf("cp -p --backup=numbered %s %s", a.path(), config.KeptPath(a.path()))), v.onHost(a.Host, shell.Sprintf("cp NEW %s", a.path()))}
	}
	return []string{v.onHost(a.Host, shell.Sprintf("install -o %s -g %s -m %04o NEW %s", o.Owner, o.Group, o.Mode, a.path()))}
}

// hostAct resolves an action like onItsHost, and prepares the host if it writes a TLS file.
func (s *Site) hostAct(ctx context.Context, a Act, v View) (host.Act, error) {
	resolved, err := s.onItsHost(a, v)
	if w, writes := resolved.(host.WriteFile); err == nil && writes && tlsFileOf(a) != "" {
		return s.prepareTLSWrite(ctx, a, w, v)
	}
	return resolved, err
}

// tlsFileOf returns the path of the TLS file that an action writes, or "".
func tlsFileOf(a Act) string {
	switch a := a.(type) {
	case Install:
		if a.File.isTLS() {
			return a.path()
		}
	case installRenewed:
		return a.path()
	case EditTrust:
		return a.Path
	case Resign:
		return a.Path
	}
	return ""
}

// prepareTLSWrite backs up the file that w replaces, unless etcdrill wrote it, and gives w the
// owner and mode of that file or of a sibling's.
func (s *Site) prepareTLSWrite(ctx context.Context, a Act, w host.WriteFile, v View) (_ host.WriteFile, err error) {
	name := HostOfAct(a)
	old, err := s.tlsFile(ctx, v, name, w.Path)
	if err != nil {
		return w, err
	}
	if old.Exists && !bytes.Equal(old.Content, w.Content) && !slices.Contains(v.Admin.certs.Written, Digest(string(old.Content))) {
		if err := s.onHost(ctx, name, backupOf(w.Path, old), v); err != nil {
			return w, fmt.Errorf("back up %s: %w", w.Path, err)
		}
	}
	like := old
	if install, ok := a.(Install); ok && (!old.Exists || !keepsIdentity(v, name)) {
		if like, err = s.siblingFile(ctx, v, install); err != nil {
			return w, err
		}
		if err := s.makeTLSDir(ctx, v, install); err != nil {
			return w, err
		}
	}
	if like.Exists {
		w.Owner, w.Group, w.Mode = like.Owner, like.Group, like.Mode
	}
	w.Secret = w.Secret || bytes.Contains(w.Content, []byte("PRIVATE KEY"))
	return w, s.updateCertRecord(func(r *certRecord) {
		if sum := Digest(string(w.Content)); !slices.Contains(r.Written, sum) {
			r.Written = append(r.Written, sum)
		}
	})
}

// tlsFile returns a file from the View, or from its host if it is a key.
func (s *Site) tlsFile(ctx context.Context, v View, name, file string) (host.File, error) {
	h := v.hostView(name)
	f, known := h.Facts.Files[file]
	if _, exists := h.Facts.Sums[file]; !known && (exists || !slices.Contains(h.asked.Sums, file)) {
		facts, err := s.askHost(ctx, v, name, host.Question{Files: []string{file}})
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

// siblingFile returns the owner and mode of the same file on a sibling's host. The user that
// runs etcd takes the place of an owner or group that a's host may lack.
func (s *Site) siblingFile(ctx context.Context, v View, a Install) (host.File, error) {
	for _, p := range pairOf(v, a).siblings(v) {
		f, err := s.tlsFile(ctx, v, p.host, map[File]string{CACert: v.layout(p.host).CA, ServerCert: p.cert, ServerKey: p.key}[a.File])
		if err != nil || !f.Exists {
			continue // another sibling will do
		}
		user := v.layout(a.Host).User
		for _, name := range []*string{&f.Owner, &f.Group} {
			if *name == "root" || *name == user {
				continue
			}
			facts, err := s.askHost(ctx, v, a.Host, host.Question{Users: []string{*name}})
			if err != nil {
				return host.File{}, err
			}
			if !facts.Users[*name] {
				*name = user
			}
		}
		if !mayRead(user, f) { // the sibling relies on an ACL or another group
			f.Owner = user
		}
		return f, nil
	}
	return host.File{}, nil
}

// makeTLSDir creates the directory of a separate pair, which the layout does not list.
func (s *Site) makeTLSDir(ctx context.Context, v View, a Install) error {
	dir, l := path.Dir(a.path()), v.layout(a.Host)
	if dir == l.OwnDir() || slices.Contains(l.Dirs(), dir) {
		return nil
	}
	facts, err := s.askHost(ctx, v, a.Host, host.Question{Dirs: []string{dir}})
	if err != nil || facts.Dirs[dir].Exists {
		return err
	}
	return s.onHost(ctx, a.Host, host.MakeDir{Path: dir, Owner: "root", Group: l.User, Mode: 0o750}, v)
}
