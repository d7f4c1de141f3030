package fault

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
)

// imagePaths returns the host paths that a disk image contains.
func imagePaths() []string {
	return []string{config.DefaultDataDir, config.ConfDir, "/etc/systemd/system"}
}

// TakeImage takes a disk image of a role's host, like a backup of a virtual machine. It is
// harmless until RestoreImage uses it.
func TakeImage(who Role) Fault { return image{who, false} }

// RestoreImage restores the image that TakeImage took and power-cycles the host, so that
// what ran at that time runs again.
func RestoreImage(who Role) Fault { return image{who, true} }

type image struct {
	who  Role
	back bool
}

func (i image) String() string {
	if i.back {
		return fmt.Sprintf("restore the host of %s from its disk image", i.who)
	}
	return fmt.Sprintf("take a disk image of the host of %s", i.who)
}

func (i image) Kind() string {
	if i.back {
		return "old image"
	}
	return "image"
}

func (i image) Roles() []Role { return []Role{i.who} }

func (i image) Band() Band {
	if i.back {
		return Disk
	}
	return Harmless
}

func (i image) Probe(g *Ground) error {
	_, files := needs[Files](g, "access a host's files directly")
	_, power := needs[Powered](g, "power hosts off")
	err := errors.Join(files, power, needsPigsty(g), i.who.Check())
	if g.Images == "" {
		err = errors.Join(err, errors.New("there is no directory for disk images"))
	}
	return err
}

func (i image) Plan(ctx context.Context, g *Ground) (Harm, error) {
	hosts, err := g.Cast.Hosts(ctx, g, i.who)
	if err != nil {
		return Harm{}, err
	}
	name := hosts[0]
	root, kept := g.Lab.(Files).Root(name), filepath.Join(g.Images, "image-"+name)
	if !i.back {
		return Harm{Hosts: hosts[:1], Passing: true, Do: func(ctx context.Context) error {
			if err := os.RemoveAll(kept); err != nil {
				return err
			}
			// Power off first, because an image of a running machine may be inconsistent.
			power := g.Lab.(Powered)
			if err := power.Power(ctx, name, false); err != nil {
				return err
			}
			for _, p := range imagePaths() {
				if err := copyTree(filepath.Join(root, p), filepath.Join(kept, p)); err != nil && !errors.Is(err, fs.ErrNotExist) {
					return err
				}
			}
			if err := power.Power(ctx, name, true); err != nil {
				return err
			}
			return awaitAnswer(ctx, g, name)
		}}, nil
	}
	if _, err := os.Stat(kept); err != nil { // a role may now be another host than at TakeImage
		return Harm{}, fmt.Errorf("no disk image of %s was taken: %w", name, err)
	}
	started := errors.New("the host was not powered on again")
	return Harm{Hosts: hosts[:1], Passing: true, Remedy: Remedy{Power: hosts[:1]},
		Do: func(ctx context.Context) error {
			power := g.Lab.(Powered)
			if err := power.Power(ctx, name, false); err != nil {
				return err
			}
			for _, p := range imagePaths() {
				at := filepath.Join(root, p)
				if err := os.RemoveAll(at); err != nil {
					return err
				}
				if err := copyTree(filepath.Join(kept, p), at); err != nil && !errors.Is(err, fs.ErrNotExist) {
					return err
				}
			}
			if err := power.Power(ctx, name, true); err != nil {
				return err
			}
			started = awaitProcess(ctx, g, name)
			return nil
		},
		Bit: func(context.Context) error { return started }}, nil
}

// awaitProcess waits until etcd has been started on a host. A member that was removed from its
// cluster then exits by itself.
func awaitProcess(ctx context.Context, g *Ground, name string) error {
	ctx, stop := context.WithTimeout(ctx, 20*time.Second)
	defer stop()
	return wait.Poll(ctx, 10*time.Millisecond, func() error {
		if !running(ctx, g.Lab, name) {
			return fmt.Errorf("etcd on %s was not started again", name)
		}
		return nil
	})
}

// awaitAnswer waits until the member on a host responds.
func awaitAnswer(ctx context.Context, g *Ground, name string) error {
	ctx, stop := context.WithTimeout(ctx, time.Minute)
	defer stop()
	if err := wait.Poll(ctx, 50*time.Millisecond, func() error { return g.Cast.Answers(ctx, name) }); err != nil {
		return fmt.Errorf("the member on %s did not come back: %w", name, err)
	}
	return nil
}

// Stale copies the data of another host's member, stopped or running, into the data
// directory of a role's host.
func Stale(who, from Role) Fault { return stale{who, from} }

type stale struct{ who, from Role }

func (s stale) String() string { return fmt.Sprintf("copy the data of %s to %s", s.from, s.who) }
func (s stale) Kind() string   { return "stale data" }
func (s stale) Band() Band     { return Disk }
func (s stale) Roles() []Role  { return []Role{s.who} }

func (s stale) Probe(g *Ground) error {
	_, err := needs[Files](g, "access a host's files directly")
	return errors.Join(err, s.who.Check(), s.from.Check())
}

func (s stale) Plan(ctx context.Context, g *Ground) (Harm, error) {
	who, err := g.Cast.Hosts(ctx, g, s.who)
	if err != nil {
		return Harm{}, err
	}
	from, err := g.Cast.Hosts(ctx, g, s.from)
	if err != nil {
		return Harm{}, err
	}
	files := g.Lab.(Files)
	to := filepath.Join(files.Root(who[0]), g.paths(who[0]).DataDir)
	return Harm{Hosts: who[:1], Passing: true, Do: func(context.Context) error {
		if err := os.MkdirAll(to, 0o700); err != nil {
			return err
		}
		return copyTree(filepath.Join(files.Root(from[0]), g.paths(from[0]).DataDir), to)
	}}, nil
}

// Revive moves the data that was last set aside on a role's host back into its data
// directory, replacing what is there.
func Revive(who Role) Fault { return revive{who} }

type revive struct{ who Role }

func (r revive) String() string { return fmt.Sprintf("put the former data of %s back", r.who) }
func (r revive) Kind() string   { return "former data" }
func (r revive) Band() Band     { return Disk }
func (r revive) Roles() []Role  { return []Role{r.who} }

func (r revive) Probe(g *Ground) error {
	_, err := needs[Files](g, "access a host's files directly")
	return errors.Join(err, r.who.Check())
}

func (r revive) Plan(ctx context.Context, g *Ground) (Harm, error) {
	hosts, err := g.Cast.Hosts(ctx, g, r.who)
	if err != nil {
		return Harm{}, err
	}
	data := filepath.Join(g.Lab.(Files).Root(hosts[0]), g.paths(hosts[0]).DataDir)
	return Harm{Hosts: hosts[:1], Passing: true, Do: func(context.Context) error {
		aside, err := filepath.Glob(filepath.Join(data, host.AsidePrefix+"*"))
		if err != nil || len(aside) == 0 {
			return errors.Join(err, fmt.Errorf("nothing was set aside on %s", hosts[0]))
		}
		if err := os.RemoveAll(filepath.Join(data, "member")); err != nil {
			return err
		}
		slices.Sort(aside)
		latest := aside[len(aside)-1] // it belongs to root, unlike its contents
		entries, err := os.ReadDir(latest)
		for _, e := range entries {
			err = errors.Join(err, copyTree(filepath.Join(latest, e.Name()), filepath.Join(data, e.Name())))
		}
		return err
	}}, nil
}

// Foreign starts an unrelated single-member etcd cluster, without TLS, on a role's host.
func Foreign(who Role) Fault { return foreign{who} }

type foreign struct{ who Role }

func (f foreign) String() string        { return fmt.Sprintf("run another cluster on %s", f.who) }
func (f foreign) Kind() string          { return "foreign cluster" }
func (f foreign) Band() Band            { return Disk }
func (f foreign) Roles() []Role         { return []Role{f.who} }
func (f foreign) Probe(g *Ground) error { return errors.Join(needsPigsty(g), f.who.Check()) }

func (f foreign) Plan(ctx context.Context, g *Ground) (Harm, error) {
	hosts, err := g.Cast.Hosts(ctx, g, f.who)
	if err != nil {
		return Harm{}, err
	}
	name := hosts[0]
	conf := strings.ReplaceAll(`name: other
data-dir: /data/etcd
listen-peer-urls: http://HOST:2380
listen-client-urls: http://HOST:2379
initial-advertise-peer-urls: http://HOST:2380
advertise-client-urls: http://HOST:2379
initial-cluster: other=http://HOST:2380
initial-cluster-state: new
initial-cluster-token: other
`, "HOST", name)
	return Harm{Hosts: hosts[:1], Passing: true,
		Do: func(ctx context.Context) error {
			for _, a := range []host.Act{
				host.MakeDir{Path: config.ConfDir, Owner: config.User, Group: config.User, Mode: 0o750},
				host.MakeDir{Path: config.DefaultDataDir, Owner: config.User, Group: config.User, Mode: 0o700},
				host.WriteFile{Path: config.ConfPath, Content: []byte(conf), Owner: config.User, Group: config.User, Mode: 0o644},
				host.WriteFile{Path: config.UnitPath, Content: config.Unit(config.UnitSpec{DataDir: config.DefaultDataDir}), Owner: "root", Group: "root", Mode: 0o644},
				host.Systemctl{Verb: host.DaemonReload},
				host.Systemctl{Verb: host.Start, Unit: config.UnitName},
			} {
				if err := hostIn(g.Lab, name).Do(ctx, a); err != nil {
					return err
				}
			}
			return nil
		},
		Bit: func(ctx context.Context) error {
			if !running(ctx, g.Lab, name) {
				return errors.New("etcd is not running")
			}
			return nil
		}}, nil
}
