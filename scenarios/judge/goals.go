package judge

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/judge/rules"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A Goal is a condition that must hold when etcdrill reports success. Checkers and invariants
// show only that a run did no harm, which is also true of a run that did nothing.
//
// A goal is checked with the lab's own tools, because the procedure's conditions are under
// test. It is checked before any fault is healed, so hosts that a fault has made unreachable are
// skipped. Any other host or member that does not answer leaves the goal undecided.
type Goal struct {
	Name  string
	Check func(ctx context.Context, ev *Evidence, p CompletedCommand) error
}

// A CompletedCommand is what a goal knows about the command that has succeeded.
type CompletedCommand struct {
	Args          []string
	Subject       string   // the host that it is about; empty for none
	Named         []string // the words in its arguments, and in those of earlier commands
	Before, After []string // the expected members
	Unreachable   []string // hosts that a fault made unreachable for the process
}

// CheckGoals checks the goals of a run that succeeded.
func (ev *Evidence) CheckGoals(ctx context.Context, p CompletedCommand, goals []Goal) error {
	for _, g := range goals {
		if err := g.Check(ctx, ev, p); err != nil {
			return fmt.Errorf("etcdrill reported success, but goal %s was not reached: %w", g.Name, err)
		}
	}
	return nil
}

// Reachable returns those of the hosts that the process could reach during the whole run. It
// uses the faults that the lab injected, never the output of the process.
func (p CompletedCommand) Reachable(hosts []string) []string {
	return slices.DeleteFunc(slices.Clone(hosts), func(h string) bool { return slices.Contains(p.Unreachable, h) })
}

// EndpointsListMembers checks the endpoint lists on each member's host with rules.ListMembers.
func EndpointsListMembers(ctx context.Context, ev *Evidence, p CompletedCommand) error {
	hosts := p.After
	if ev.Rig.Layout != nil { // Patroni stays on the host of a former member
		hosts = slices.Concat(p.After, ev.formerHosts(p))
	}
	members, err := memberURLs(ev.Rig, p.After, p.Unreachable)
	if err != nil {
		return err
	}
	for _, name := range p.Reachable(hosts) {
		lists, err := readEndpointLists(ctx, ev.Rig, name)
		if err == nil && len(lists) == 0 && ev.Rig.Layout == nil {
			err = fs.ErrNotExist
		}
		if err != nil {
			return fmt.Errorf("%s on %s: %w", config.EnvPath, name, err)
		}
		if err := rules.ListMembers(lists, members); err != nil {
			return err
		}
	}
	return nil
}

// formerHosts returns the hosts that have no member after a run, and that had one before or were
// named in a command. The latter covers an abandoned learner, which is never among the
// expected members.
func (ev *Evidence) formerHosts(p CompletedCommand) []string {
	concerned := slices.Concat(p.Before, p.Named)
	return slices.DeleteFunc(p.Reachable(ev.Rig.Backend.Hosts()), func(h string) bool {
		return slices.Contains(p.After, h) || !slices.Contains(concerned, h)
	})
}

// FormerRetired checks the hosts of the former members with rules.FormerRetired.
func FormerRetired(ctx context.Context, ev *Evidence, p CompletedCommand) error {
	hosts, err := readHosts(ctx, ev.Rig, ev.formerHosts(p), nil)
	return cmp.Or(rules.FormerRetired(hosts), err)
}

// FormerCannotStart checks the hosts of the former members with rules.FormerCannotStart.
func FormerCannotStart(ctx context.Context, ev *Evidence, p CompletedCommand) error {
	hosts, err := readHosts(ctx, ev.Rig, ev.formerHosts(p), nil)
	return cmp.Or(rules.FormerCannotStart(hosts), err)
}

// NothingLeft checks the purged hosts with rules.NothingLeft.
func NothingLeft(ctx context.Context, ev *Evidence, p CompletedCommand) error {
	purged := p.Before
	if p.Subject != "" {
		purged = []string{p.Subject}
	}
	hosts, err := readHosts(ctx, ev.Rig, p.Reachable(purged), nil)
	return cmp.Or(rules.NothingLeft(hosts), err)
}

// FormerDataKept returns the goal that the data which a new cluster replaces is set aside.
func FormerDataKept(ctx context.Context, ev *Evidence, _ []string) ([]Goal, error) {
	before, err := readHosts(ctx, ev.Rig, ev.Members, ev.Members)
	return []Goal{{"former-data-kept", func(ctx context.Context, ev *Evidence, p CompletedCommand) error {
		return ev.CheckDataSetAside(ctx, p.Reachable(rules.WithData(before)))
	}}}, err
}

// replacedGoal returns the goal that a property of every member differs from its current value.
func replacedGoal(ctx context.Context, ev *Evidence, property rules.Property) ([]Goal, error) {
	before, err := readHosts(ctx, ev.Rig, ev.Members, ev.Members)
	return []Goal{{"new-" + property.String(), func(ctx context.Context, ev *Evidence, p CompletedCommand) error {
		after, err := readHosts(ctx, ev.Rig, p.After, p.Unreachable)
		return cmp.Or(rules.Replaced(property, before, after, p.Unreachable), err)
	}}}, err
}

// RestartGoals returns the goal that every member runs a new process.
func (ev *Evidence) RestartGoals(ctx context.Context) ([]Goal, error) {
	return replacedGoal(ctx, ev, rules.Process())
}

// ElectedAfter returns the goal that an election has taken place since the given raft term.
func ElectedAfter(term uint64) Goal {
	return Goal{"leader-moved", func(ctx context.Context, ev *Evidence, _ CompletedCommand) error {
		return rules.Election(term, ev.RaftTerm(ctx))
	}}
}

// UnusedSpaceBelow returns the goal that every member's database has fewer unused bytes than the
// given number.
func UnusedSpaceBelow(bytes int64) Goal {
	return Goal{"space-given-back", func(ctx context.Context, ev *Evidence, p CompletedCommand) error {
		dial, err := ev.Rig.Dial(embedded.Client)
		if err != nil {
			return err
		}
		for _, h := range p.After {
			if err := ev.checkUnusedSpace(ctx, dial, h, bytes, p); err != nil {
				return err
			}
		}
		return nil
	}}
}

// checkUnusedSpace checks one member. It waits for a member that is restarting.
func (ev *Evidence) checkUnusedSpace(ctx context.Context, dial workload.Dial, name string, limit int64, p CompletedCommand) error {
	ctx, stop := ev.Meter.WithTimeout(ctx, rig.MaxOutage)
	defer stop()
	for {
		status := readStatus(ctx, ev.Rig, dial, name)
		err := rules.UnusedSpaceBelow(status, limit, slices.Contains(p.Unreachable, name))
		if !errors.Is(err, check.ErrUnknown) || rig.Pause(ctx, pollEvery) != nil {
			return err
		}
	}
}

// HistoryCompacted checks that etcd reports revision 1 as compacted.
func HistoryCompacted(ctx context.Context, ev *Evidence, p CompletedCommand) error {
	ctx, stop := ev.Meter.WithTimeout(ctx, rig.MaxOutage)
	defer stop()
	etcd, err := ev.Rig.Client(ctx, p.After[0])
	if err != nil {
		return err
	}
	defer etcd.Close()
	_, err = etcd.Get(ctx, LoadPrefix, clientv3.WithRev(1), clientv3.WithSerializable())
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("read revision 1 on %s: %w", p.After[0], context.Cause(ctx))
	}
	return rules.Compacted(p.After[0], err)
}

// RotationGoals requires that every member has other certificates than before. If the trusted CAs
// change, every member was restarted too, because etcd reads them only at its start.
func RotationGoals(ctx context.Context, ev *Evidence, args []string) ([]Goal, error) {
	// Certificates have times in whole seconds: one of this very second would count as new.
	if err := rig.Pause(ctx, time.Until(time.Now().Truncate(time.Second).Add(time.Second))); err != nil {
		return nil, err
	}
	if phase := CAPhase(args); phase == "" || phase == view.Sign {
		return replacedGoal(ctx, ev, rules.Certificate())
	}
	trusted, err := replacedGoal(ctx, ev, rules.TrustedCAs())
	if err != nil {
		return nil, err
	}
	restarted, err := ev.RestartGoals(ctx)
	return append(trusted, restarted...), err
}

// CAPhase returns the phase of a CA rotation, or "" if the command is not one.
func CAPhase(args []string) view.CAPhase {
	for _, w := range args[1:] {
		if name, value, _ := strings.Cut(strings.TrimLeft(w, "-"), "="); name == "ca" {
			return view.CAPhase(value)
		}
	}
	return ""
}
