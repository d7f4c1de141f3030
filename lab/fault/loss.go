package fault

import (
	"context"
	"errors"
	"fmt"
	"path"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/internal/etcdunit"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
)

// Write, Rest, LoseData, Unwritten and Leave set up scenarios in which the quorum is
// permanently lost. They determine what the cluster contained and what remains of it.

// KeptPrefix is the prefix of the keys that Write creates.
const KeptPrefix = "/etcdrill/kept/"

// KeptValue is the value of those keys.
const KeptValue = "x"

// Write writes the given number of keys, and waits for each to be acknowledged. It is
// harmless.
func Write(n int) Fault { return write{n} }

type write struct{ n int }

func (w write) String() string        { return fmt.Sprintf("write %d keys", w.n) }
func (write) Kind() string            { return "writes" }
func (write) Band() Band              { return Harmless }
func (write) Roles() []Role           { return []Role{Voters} }
func (write) Probe(*Ground) error     { return nil }
func (w write) Source() string        { return fmt.Sprintf("fault.Write(%d)", w.n) }
func kept(at time.Time, i int) string { return fmt.Sprintf("%s%d-%03d", KeptPrefix, at.UnixNano(), i) }

func (w write) Plan(ctx context.Context, g *Ground) (Harm, error) {
	return onAll(ctx, g, Voters, time.Minute, func(ctx context.Context, voters []string) error {
		began, open := g.now(), map[string]workload.Etcd{}
		defer func() {
			for _, c := range open {
				c.Close()
			}
		}()
		for i := range w.n {
			if err := w.put(ctx, g, open, voters, kept(began, i)); err != nil {
				return err
			}
		}
		return nil
	})
}

// put writes one key, trying the voters in turn until one acknowledges it.
func (w write) put(ctx context.Context, g *Ground, open map[string]workload.Etcd, voters []string, key string) error {
	for {
		var last error
		for _, v := range voters {
			if last = putThrough(ctx, g, open, v, key); last == nil {
				return nil
			}
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("write %s: %w", key, errors.Join(ctx.Err(), last))
		case <-time.After(100 * time.Millisecond): // wait for a leader to be elected
		}
	}
}

// putThrough writes a key through a voter and caches the connection in open.
func putThrough(ctx context.Context, g *Ground, open map[string]workload.Etcd, voter, key string) error {
	c, ok := open[voter]
	if !ok {
		var err error
		if c, err = g.Cast.Etcd(ctx, voter); err != nil {
			return err
		}
		open[voter] = c
	}
	ctx, stop := context.WithTimeout(ctx, time.Second)
	defer stop()
	r, err := c.Put(ctx, key, KeptValue)
	if err == nil && g.Acked != nil {
		g.Acked(key, r.Header.Revision)
	}
	return err
}

// Rest waits, so that members can flush their data.
func Rest(d time.Duration) Fault { return rest{d} }

type rest struct{ d time.Duration }

func (r rest) String() string    { return fmt.Sprintf("wait for %v", r.d) }
func (rest) Kind() string        { return "rest" }
func (rest) Band() Band          { return Harmless }
func (rest) Roles() []Role       { return nil }
func (rest) Probe(*Ground) error { return nil }
func (r rest) Source() string    { return fmt.Sprintf("fault.Rest(%s)", DurationSource(r.d)) }

func (r rest) Plan(context.Context, *Ground) (Harm, error) {
	return Harm{Passing: true, Do: func(ctx context.Context) error {
		select {
		case <-time.After(r.d):
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}}, nil
}

// LoseData deletes the data of a role's stopped members, as the loss of a disk would.
func LoseData(who Role) Fault { return loss{who} }

type loss struct{ who Role }

func (l loss) String() string      { return fmt.Sprintf("delete the data of %s", l.who) }
func (l loss) Kind() string        { return "lost data" }
func (l loss) Band() Band          { return Disk }
func (l loss) Roles() []Role       { return []Role{l.who} }
func (l loss) Probe(*Ground) error { return l.who.Check() }
func (l loss) Source() string      { return fmt.Sprintf("fault.LoseData(%s)", l.who.source()) }

func (l loss) Plan(ctx context.Context, g *Ground) (Harm, error) {
	return onEach(ctx, g, l.who, func(ctx context.Context, h host.Host) error {
		return h.Do(ctx, host.Delete{Path: g.paths(h.Name()).DataDir})
	})
}

// Leave creates a stray file in the data directory of a role's hosts. The file is newer than
// all others there.
func Leave(who Role) Fault { return leave{who} }

type leave struct{ who Role }

func (l leave) String() string {
	return fmt.Sprintf("leave a stray file in the data directory of %s", l.who)
}
func (l leave) Kind() string        { return "newer file" }
func (l leave) Band() Band          { return Disk }
func (l leave) Roles() []Role       { return []Role{l.who} }
func (l leave) Probe(*Ground) error { return l.who.Check() }
func (l leave) Source() string      { return fmt.Sprintf("fault.Leave(%s)", l.who.source()) }

func (l leave) Plan(ctx context.Context, g *Ground) (Harm, error) {
	return onEach(ctx, g, l.who, func(ctx context.Context, h host.Host) error {
		return h.Do(ctx, host.WriteFile{Path: path.Join(g.paths(h.Name()).DataDir, "member", "README"), Content: []byte("do not touch\n"), Owner: "root", Group: "root", Mode: 0o644})
	})
}

// Unwritten restarts a role's members so that they commit their backend only when they
// must, until their next start. On disk, the backend then falls behind the WAL.
func Unwritten(who Role) Fault { return unwritten{who} }

type unwritten struct{ who Role }

func (u unwritten) String() string {
	return fmt.Sprintf("stop %s from committing its backend to disk", u.who)
}
func (u unwritten) Kind() string          { return "late backend" }
func (u unwritten) Band() Band            { return Disk }
func (u unwritten) Roles() []Role         { return []Role{u.who} }
func (u unwritten) Probe(g *Ground) error { return errors.Join(needsPigsty(g), u.who.Check()) }
func (u unwritten) Source() string        { return fmt.Sprintf("fault.Unwritten(%s)", u.who.source()) }

func (u unwritten) Plan(ctx context.Context, g *Ground) (Harm, error) {
	return onEach(ctx, g, u.who, func(ctx context.Context, h host.Host) error {
		line := fmt.Sprintf("backend-batch-interval: %d", time.Hour)
		if err := restartWith(ctx, g, h, line); err != nil {
			return err
		}
		// The process keeps the setting. In the file it would be a second fault: members that disagree.
		return editFile(ctx, g, h.Name(), config.ConfPath, func(text string) string { return strings.TrimSuffix(text, "\n"+line+"\n") })
	})
}

// restartWith appends a line to a host's etcd.conf, restarts the member, and waits until it
// responds.
func restartWith(ctx context.Context, g *Ground, h host.Host, line string) error {
	err := editFile(ctx, g, h.Name(), config.ConfPath, func(text string) string { return text + "\n" + line + "\n" })
	if err != nil {
		return err
	}
	if err := etcdunit.Do(ctx, h, host.Systemctl{Verb: host.Restart}); err != nil {
		return err
	}
	return awaitAnswer(ctx, g, h.Name())
}

// onEach returns a Harm that calls do for each host of a role. It is not undone.
func onEach(ctx context.Context, g *Ground, who Role, do func(ctx context.Context, h host.Host) error) (Harm, error) {
	return onAll(ctx, g, who, time.Minute, func(ctx context.Context, hosts []string) error {
		for _, name := range hosts {
			if err := do(ctx, hostIn(g.Lab, name)); err != nil {
				return err
			}
		}
		return nil
	})
}

// throughVoter returns a Harm that calls do once with a client of one voter.
func throughVoter(ctx context.Context, g *Ground, within time.Duration, do func(ctx context.Context, c workload.Etcd) error) (Harm, error) {
	return onAll(ctx, g, Voters, within, func(ctx context.Context, voters []string) error {
		return onMember(ctx, g, voters[0], func(c workload.Etcd) error { return do(ctx, c) })
	})
}

// onAll returns a Harm that calls do once with all hosts of a role, with the timeout within.
func onAll(ctx context.Context, g *Ground, who Role, within time.Duration, do func(ctx context.Context, hosts []string) error) (Harm, error) {
	hosts, err := g.Cast.Hosts(ctx, g, who)
	if err != nil {
		return Harm{}, err
	}
	return Harm{Hosts: hosts, Passing: true, Do: func(ctx context.Context) error {
		ctx, stop := context.WithTimeout(ctx, within)
		defer stop()
		return do(ctx, hosts)
	}}, nil
}
