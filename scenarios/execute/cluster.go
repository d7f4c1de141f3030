package execute

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/scenarios/moment"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/target"
)

// A Cluster is a running etcd cluster in a lab. It comes from StartCluster, or is passed
// to a check that NewInspection made. In a test, use package cmd/etcdtest.
//
// Call its methods from one goroutine at a time. Its clients are safe for concurrent use,
// also while Run is in progress.
type Cluster struct {
	Executor *Executor
	// Notices, if not nil, is told when Run waits for something that only the caller can do.
	Notices io.Writer

	forwarders map[string]*rig.Forwarder   // by host
	client     *clientv3.Client            // nil until there are members
	injected   []*Injector                 // one for each call of Inject since the last Heal
	runs       int                         // names the output files and varies the seed
	disks      bool                        // the lab supports disk faults
	down       func(context.Context) error // the end of Close; nil once it is closed
}

// NewInspection makes a check for Scenario.Inspections. It runs after the scenario's
// commands, when all faults are removed and the cluster has recovered. An error is a
// violation. The cluster is valid until check returns.
func NewInspection(name string, check func(ctx context.Context, c *Cluster) error) judge.Inspection {
	return judge.NewInspection(name, func(ctx context.Context, ev *judge.Evidence) error {
		c, err := ev.Executor.(*Executor).cluster() // a Cluster runs commands too
		if err != nil {
			return err
		}
		return errors.Join(check(ctx, c), c.Close(ctx))
	})
}

// cluster connects to the cluster of an executor.
func (ex *Executor) cluster() (*Cluster, error) {
	c := &Cluster{Executor: ex, forwarders: map[string]*rig.Forwarder{}}
	for _, name := range ex.Rig.Backend.Hosts() {
		f, err := ex.Rig.ForwardClientPort(name)
		if err != nil {
			return nil, errors.Join(fmt.Errorf("%w: %w", rig.ErrInfrastructure, err), c.disconnect())
		}
		c.forwarders[name] = f
	}
	if err := c.connect(); err != nil {
		return nil, errors.Join(fmt.Errorf("%w: %w", rig.ErrInfrastructure, err), c.disconnect())
	}
	c.down = c.Heal
	return c, nil
}

// Close closes the client and the endpoints. For a cluster from StartCluster, it also saves
// the members' logs and removes the lab. A second call does nothing.
func (c *Cluster) Close(ctx context.Context) error {
	down := c.down
	if down == nil {
		return nil
	}
	c.down = nil
	return errors.Join(c.disconnect(), down(ctx))
}

// Members returns the hosts that are members according to the procedures that have succeeded.
func (c *Cluster) Members() []string { return slices.Clone(c.Executor.Members) }

// Spares returns the lab's other hosts, which can be added. Hosts that are clients in the
// inventory are not among them.
func (c *Cluster) Spares() []string {
	taken := c.Members()
	if g, err := c.Executor.Rig.InventoryGroup(); err == nil {
		taken = append(taken, g.Clients()...)
	}
	return slices.DeleteFunc(slices.Clone(c.Executor.Rig.Backend.Hosts()), func(h string) bool { return slices.Contains(taken, h) })
}

// Leader returns the host of the leader. It waits up to 10 s for an election.
func (c *Cluster) Leader(ctx context.Context) (string, error) { return c.Executor.leader(ctx) }

// Run runs etcdrill on the lab's admin host and waits for it, as in
//
//	c.Run(ctx, "addMember", c.Spares()[0], "-fault=isolate:leader@promote+3s")
//
// The target must be one that connects to a cluster. LEADER and FOLLOWER stand for such a
// host, and -confirm=CONSENT gives consent. Paths must be absolute. The faults of -fault
// apply to this cluster, and are removed before Run returns.
//
// It returns an error if the exit status is not 0, or if a fault did not take effect. The
// outcome has the status and the output in either case.
func (c *Cluster) Run(ctx context.Context, args ...string) (rig.Outcome, error) {
	o, err := c.run(ctx, args)
	if err = errors.Join(err, c.connect()); err != nil {
		return o, fmt.Errorf("etcdrill %s: %w", command.Quoted(args...), err)
	}
	return o, nil
}

func (c *Cluster) run(ctx context.Context, words []string) (rig.Outcome, error) {
	ex := c.Executor
	args, strikes, err := splitFaults(words)
	if err != nil {
		return rig.Outcome{}, err
	}
	if args, err = ex.Fill(ctx, args); err != nil {
		return rig.Outcome{}, err
	}
	request, err := command.Read(args, target.All())
	if err != nil {
		return rig.Outcome{}, err
	}
	if request.Calls[0].Target != args[0] {
		return rig.Outcome{}, errors.New("help cannot be run here")
	}
	args = request.Words // procedure descriptions expect arguments before flags
	if needsPassword(args) && ex.Rig.Password == "" {
		ex.logIn(rig.RootUser)
	}
	k, err := c.newInjector(strikes, scenario.SubjectOf(args))
	if err != nil {
		return rig.Outcome{}, err
	}
	defer k.Close()
	cmd := rig.Command{Args: args, Env: ex.Env, Fill: ex.Fill, Out: ex.Dir.Path(filepath.Join("operators", result.PortableName(fmt.Sprintf("run-%02d-%s", c.runs, args[0]))))}
	cmd.Moments = func(ctx context.Context, process *rig.Held, m moment.Moment) {
		c.followMembers(ctx, m)
		k.atMoment(ctx, process, m)
	}
	var o rig.Outcome
	if err = k.begin(ctx); err == nil {
		o, err = ex.Rig.Command(ctx, cmd)
		if !command.Set(args, "plan") {
			ex.updateMembers(invocationResult{args: args, Outcome: o}, err)
		}
		err = errors.Join(err, ex.Dir.AppendJournal(o.Journal))
	}
	if err = errors.Join(err, c.heal(ctx, k), k.violation()); err != nil {
		return o, err
	}
	if o.Status != output.ExitOK {
		return o, fmt.Errorf("exit status %d: %s", o.Status, rig.ErrorMessage(o.Stderr))
	}
	if verdict, why := k.verdictOnFaults(); verdict != result.Pass {
		return o, errors.New(why)
	}
	return o, nil
}

// splitFaults takes -fault out of a command line, and spells the target as its record does.
func splitFaults(words []string) (args []string, strikes []scenario.Strike, err error) {
	if len(words) == 0 {
		return nil, nil, errors.New("no target was given")
	}
	t, err := command.Find(words[0], target.All())
	switch {
	case strings.Contains(words[0], " "):
		return nil, nil, errors.New("pass the target and each argument as a separate string")
	case err != nil:
		return nil, nil, err
	case !t.Site || command.Set(words, "rehearse"):
		return nil, nil, errors.New("only targets that connect to the cluster can be run here, without -rehearse")
	}
	args = []string{t.Name}
	for _, w := range words[1:] {
		specs, ok := strings.CutPrefix(strings.TrimLeft(w, "-"), "fault=")
		if !ok || w[0] != '-' {
			args = append(args, w)
			continue
		}
		more, err := scenario.ParseFaults(specs, t.Name)
		if err != nil {
			return nil, nil, err
		}
		strikes = append(strikes, more...)
	}
	return args, strikes, nil
}

// needsPassword reports whether a command line enables authentication.
func needsPassword(args []string) bool { return args[0] == "enableAuth" || command.Set(args, "auth") }
