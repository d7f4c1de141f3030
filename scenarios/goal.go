package scenarios

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
)

// A goal is a condition that must hold when etcdrill reports success. Checkers and invariants
// show only that a run did no harm, which is also true of a run that did nothing.
//
// A goal is checked with the lab's own tools, because the procedure's conditions are under
// test. It is checked before any fault is healed, so hosts that are unreachable at that time
// are skipped.
type goal struct {
	name    string
	reached func(ctx context.Context, ev *evidence, p completedCommand) error
}

// A completedCommand is what a goal knows about the command that has succeeded.
type completedCommand struct {
	args          []string
	subject       string   // the host that it is about; empty for none
	named         []string // the words in its arguments, and in those of earlier commands
	before, after []string // the expected members
	unreachable   []string // hosts that a fault made unreachable for the process
}

// reached checks the goals of a run that succeeded.
func (ev *evidence) reached(ctx context.Context, p completedCommand, goals []goal) error {
	for _, g := range goals {
		if err := g.reached(ctx, ev, p); err != nil {
			return fmt.Errorf("etcdrill reported success, but goal %s was not reached: %w", g.name, err)
		}
	}
	return nil
}

// answersFor returns those of the hosts that the process could reach during the whole run. It
// uses the faults that the lab injected, never the output of the process.
func (p completedCommand) answersFor(hosts []string) []string {
	return slices.DeleteFunc(slices.Clone(hosts), func(h string) bool { return slices.Contains(p.unreachable, h) })
}

// everyHost calls look with the state of etcd's unit, data and files on each of the hosts. It
// skips unreachable hosts.
func (ev *evidence) everyHost(ctx context.Context, hosts []string, look func(name string, f host.Facts) error) error {
	for _, h := range hosts {
		q := host.Question{Units: []string{config.UnitName}, Dirs: append(ev.rig.keyDirs(h), ev.rig.dataDir(h)), Files: []string{ev.rig.confPath()}}
		if !ev.rig.plainHTTP() {
			q.Files = append(q.Files, ev.rig.paths(h).CA, ev.rig.paths(h).Cert)
		}
		f, err := ev.rig.backend.Host(h).Look(ctx, q)
		if errors.Is(err, host.ErrUnreachable) {
			continue
		}
		if err != nil {
			return fmt.Errorf("%w: inspect %s: %w", errLab, h, err)
		}
		if err := look(h, f); err != nil {
			return err
		}
	}
	return nil
}

// clientsTold checks that the endpoint lists on each member's host have all reachable
// members, and no host that is not a member.
func clientsTold(ctx context.Context, ev *evidence, p completedCommand) error {
	hosts := p.after
	if ev.rig.layout != nil { // Patroni stays on the host of a former member
		hosts = slices.Concat(p.after, ev.former(p))
	}
	return ev.everyHost(ctx, p.answersFor(hosts), func(name string, _ host.Facts) error {
		lists, err := ev.rig.endpointLists(ctx, name)
		if err == nil && len(lists) == 0 && ev.rig.layout == nil {
			err = fs.ErrNotExist
		}
		if err != nil {
			return fmt.Errorf("%s on %s: %w", config.EnvPath, name, err)
		}
		for _, list := range lists {
			named := 0
			for _, h := range p.after {
				switch url, err := ev.rig.clientURL(h); {
				case err != nil:
					return err
				case slices.Contains(list.urls, url):
					named++
				case !list.single && !slices.Contains(p.unreachable, h):
					return fmt.Errorf("%s on %s lists %v, which lacks the member on %s", list.path, name, list.urls, h)
				}
			}
			if named == 0 || named != len(list.urls) {
				return fmt.Errorf("%s on %s lists %v, but the members are on %v", list.path, name, list.urls, p.after)
			}
		}
		return nil
	})
}

// former returns the hosts that have no member after a run, and that had one before or were
// named in a command. The latter covers an abandoned learner, which is never among the
// expected members.
func (ev *evidence) former(p completedCommand) []string {
	concerned := slices.Concat(p.before, p.named)
	return slices.DeleteFunc(p.answersFor(ev.rig.backend.Hosts()), func(h string) bool {
		return slices.Contains(p.after, h) || !slices.Contains(concerned, h)
	})
}

// formerRetired checks that no former member is running or would start at the next boot.
func formerRetired(ctx context.Context, ev *evidence, p completedCommand) error {
	return ev.everyHost(ctx, ev.former(p), func(name string, f host.Facts) error {
		switch unit := f.Units[config.UnitName]; {
		case f.Dirs[ev.rig.dataDir(name)].WAL:
			return fmt.Errorf("the data of the former member on %s is still in %s", name, ev.rig.dataDir(name))
		case unit.Runs() || unit.Enabled == "enabled":
			return fmt.Errorf("%s of the former member on %s is %s and %s", config.UnitName, name, unit.Active, unit.Enabled)
		}
		return nil
	})
}

// formerCannotStart checks that a former member has no configuration to start with. It also
// checks that the unit is not masked, so that other tools can add the host again.
func formerCannotStart(ctx context.Context, ev *evidence, p completedCommand) error {
	return ev.everyHost(ctx, ev.former(p), func(name string, f host.Facts) error {
		switch {
		case f.Files[ev.rig.confPath()].Exists:
			return fmt.Errorf("the former member on %s still has %s", name, ev.rig.confPath())
		case f.Units[config.UnitName].Load == "masked":
			return fmt.Errorf("%s of the former member on %s is masked", config.UnitName, name)
		}
		return nil
	})
}

// nothingLeft checks that a purged host has no data and no private key.
func nothingLeft(ctx context.Context, ev *evidence, p completedCommand) error {
	purged := p.before
	if p.subject != "" {
		purged = []string{p.subject}
	}
	return ev.everyHost(ctx, p.answersFor(purged), func(name string, f host.Facts) error {
		for _, path := range append(ev.rig.keyDirs(name), ev.rig.dataDir(name)) {
			if d := f.Dirs[path]; len(d.Entries)+len(d.Aside) > 0 {
				return fmt.Errorf("%s on %s still contains %v, and %d set-aside directories", path, name, d.Entries, len(d.Aside))
			}
		}
		return nil
	})
}

// formerDataKept returns the goal that the data which a new cluster replaces is set aside.
func formerDataKept(ctx context.Context, ev *evidence, _ []string) ([]goal, error) {
	var had []string
	err := ev.everyHost(ctx, ev.intended, func(name string, f host.Facts) error {
		if f.Dirs[ev.rig.dataDir(name)].WAL {
			had = append(had, name)
		}
		return nil
	})
	return []goal{{"former-data-kept", func(ctx context.Context, ev *evidence, p completedCommand) error {
		return ev.keptAside(ctx, p.answersFor(had))
	}}}, err
}

// renewed returns the goal that a property of every member, as computed by of, differs from
// its current value.
func (ev *evidence) renewed(ctx context.Context, what string, of func(name string, f host.Facts) string) ([]goal, error) {
	had := map[string]string{}
	err := ev.everyHost(ctx, ev.intended, func(name string, f host.Facts) error {
		had[name] = of(name, f)
		return nil
	})
	return []goal{{"new-" + what, func(ctx context.Context, ev *evidence, p completedCommand) error {
		return ev.everyHost(ctx, p.after, func(name string, f host.Facts) error {
			if of(name, f) == had[name] {
				return fmt.Errorf("the member on %s still has its previous %s", name, what)
			}
			return nil
		})
	}}}, err
}

// restartedGoal returns the goal that every member runs a new process.
func (ev *evidence) restartedGoal(ctx context.Context) ([]goal, error) {
	return ev.renewed(ctx, "process", func(_ string, f host.Facts) string {
		return fmt.Sprint(f.Units[config.UnitName].PID, f.Units[config.UnitName].Since) // PIDs are reused after a boot
	})
}

// electedAfter returns the goal that an election has taken place since the given raft term.
func electedAfter(term uint64) goal {
	return goal{"leader-moved", func(ctx context.Context, ev *evidence, _ completedCommand) error {
		if term != 0 && ev.raftTerm(ctx) == term {
			return fmt.Errorf("the raft term is still %d", term)
		}
		return nil
	}}
}

// wastesLess returns the goal that every member's database has fewer unused bytes than the
// given number.
func wastesLess(bytes int64) goal {
	return goal{"space-given-back", func(ctx context.Context, ev *evidence, p completedCommand) error {
		dial, err := ev.rig.Dial(embedded.Client)
		if err != nil {
			return err
		}
		for _, h := range p.after {
			if r, err := ev.rig.status(ctx, dial, h); err == nil && r.DbSize-r.DbSizeInUse >= bytes {
				return fmt.Errorf("the database on %s has %d bytes, %d of which are in use", h, r.DbSize, r.DbSizeInUse)
			}
		}
		return nil
	}}
}

// pastDiscarded checks that revision 1 can no longer be read.
func pastDiscarded(ctx context.Context, ev *evidence, p completedCommand) error {
	ctx, stop := context.WithTimeout(ctx, 2*time.Second)
	defer stop()
	etcd, err := ev.rig.member(ctx, p.after[0])
	if err != nil {
		return err
	}
	defer etcd.Close()
	if _, err := etcd.Get(ctx, loadPrefix, clientv3.WithRev(1)); err == nil {
		return fmt.Errorf("the member on %s still has revision 1", p.after[0])
	}
	return nil
}
