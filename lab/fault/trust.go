package fault

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/pki"
)

// Expired gives a role's hosts an expired certificate from the right CA. Members reload it
// for every new connection; existing connections stay open.
func Expired(who Role) Fault { return trust{who, "expired certificate"} }

// WrongCA makes a role's hosts trust another CA. Members read it only when they start, so
// a running member is unaffected until its next restart.
func WrongCA(who Role) Fault { return trust{who, "wrong CA"} }

type trust struct {
	who  Role
	kind string
}

func (t trust) String() string { return fmt.Sprintf("%s on %s", t.kind, t.who) }
func (t trust) Kind() string   { return t.kind }
func (t trust) Band() Band     { return Trust }
func (t trust) Roles() []Role  { return []Role{t.who} }

func (t trust) Probe(g *Ground) error {
	var err error
	if g.Images == "" || g.PKI.Root == "" {
		err = unsupported(g, "it has no CA of its own to issue certificates with")
	}
	return errors.Join(err, t.who.Check())
}

// files returns the contents to write on a host, by path.
func (t trust) files(g *Ground, name string) (map[string][]byte, error) {
	now := g.now()
	if t.kind == "wrong CA" {
		ca, err := pki.NewCA(rand.Reader, now)
		if err != nil {
			return nil, err
		}
		return map[string][]byte{g.paths(name).CA: ca.CertPEM}, nil
	}
	ca, err := g.PKI.Load()
	if err != nil {
		return nil, err
	}
	// Issue the certificate in the past, so that it has expired. Issue rejects a time before
	// the start of the CA's validity.
	pair, err := ca.Issue(rand.Reader, now.Add(-30*time.Minute), pki.Leaf{Name: "etcd-" + name, Host: name, Validity: 10 * time.Minute})
	if err != nil {
		return nil, err
	}
	return map[string][]byte{g.paths(name).Cert: pair.CertPEM, g.paths(name).Key: pair.KeyPEM}, nil
}

func (t trust) Plan(ctx context.Context, g *Ground) (Harm, error) {
	hosts, others, err := besides(ctx, g, t.who)
	if err != nil {
		return Harm{}, err
	}
	h := Harm{Hosts: hosts}
	var writes []func(ctx context.Context) error
	for _, name := range hosts {
		files, err := t.files(g, name)
		if err != nil {
			return Harm{}, err
		}
		for path, content := range files {
			if g.hasReplaced(name, path) {
				return Harm{}, fmt.Errorf("%s on %s is already replaced", path, name)
			}
			f, err := fileOf(ctx, g.Lab, name, path)
			if err != nil {
				return Harm{}, err
			}
			kept := filepath.Join(g.Images, "trust", name, filepath.Base(path))
			if err := errors.Join(os.MkdirAll(filepath.Dir(kept), 0o700), os.WriteFile(kept, f.Content, 0o600)); err != nil {
				return Harm{}, err
			}
			sum := sha256.Sum256(content)
			h.Remedy.Files = append(h.Remedy.Files, Kept{Host: name, Path: path, Copy: kept, Wrote: hex.EncodeToString(sum[:])})
			writes = append(writes, func(ctx context.Context) error {
				return hostIn(g.Lab, name).Do(ctx, host.WriteFile{Path: path, Content: content, Owner: f.Owner, Group: f.Group, Mode: f.Mode, Secret: path == g.paths(name).Key})
			})
		}
	}
	var felt error
	h.Do = func(ctx context.Context) error {
		for _, write := range writes {
			if err := write(ctx); err != nil {
				return err
			}
		}
		for _, name := range hosts {
			if mistrusts(ctx, g, name, name) == nil { // that needs no link, but a member that runs
				continue
			}
			if t.kind == "wrong CA" {
				felt = errors.Join(felt, mistrusts(ctx, g, name, others[0]))
			} else {
				felt = errors.Join(felt, mistrusts(ctx, g, others[0], name))
			}
		}
		return nil
	}
	h.Bit = func(context.Context) error { return felt }
	return h, nil
}

// mistrusts returns nil if a new connection from the named host, using its member's TLS files,
// rejects the other member's certificate. It checks on the rejecting side, because the
// rejected side may not receive the reason.
func mistrusts(ctx context.Context, g *Ground, name, other string) error {
	f, err := hostIn(g.Lab, name).Look(ctx, host.Question{TLS: []host.Handshake{
		{Address: net.JoinHostPort(other, "2379"), CA: g.paths(name).CA, Cert: g.paths(name).Cert, Key: g.paths(name).Key}}})
	if err != nil {
		return err
	}
	if said := strings.Join(f.Handshakes, ""); !strings.Contains(said, "certificate") {
		return fmt.Errorf("%s did not reject the certificate of %s: %q", name, other, said)
	}
	return nil
}

// ClockOff shifts the time that a role's hosts report. Their processes still use this
// machine's clock, because a lab cannot give a process its own wall clock.
func ClockOff(who Role, offset time.Duration) Fault { return clock{who, offset} }

type clock struct {
	who    Role
	offset time.Duration
}

func (c clock) String() string { return fmt.Sprintf("shift the clock of %s by %v", c.who, c.offset) }
func (c clock) Kind() string   { return "clock" }
func (c clock) Band() Band     { return Trust }
func (c clock) Roles() []Role  { return []Role{c.who} }

func (c clock) Probe(g *Ground) error {
	_, err := needs[Clocks](g, "set a host's clock")
	return errors.Join(err, c.who.Check())
}

func (c clock) Plan(ctx context.Context, g *Ground) (Harm, error) {
	hosts, err := g.Cast.Hosts(ctx, g, c.who)
	if err != nil {
		return Harm{}, err
	}
	lab := g.Lab.(Clocks)
	return Harm{Hosts: hosts, Remedy: Remedy{Clocks: hosts},
		Do: func(ctx context.Context) error {
			for _, name := range hosts {
				if err := lab.Clock(ctx, name, c.offset); err != nil {
					return err
				}
			}
			return nil
		}}, nil
}
