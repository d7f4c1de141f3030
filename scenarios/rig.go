package scenarios

import (
	"cmp"
	"context"
	"crypto/tls"

	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/internal/moment"
	"github.com/etcdrill/etcdrill/scenarios/internal/rig"
)

// A Rig is a lab with an inventory, on which procedures can run: in this process with
// [Rig.Operator], or as etcdrill processes with [Rig.Command]. It starts without a cluster.
// Remove it with Lab.Down.
type Rig struct {
	Lab   *embedded.Lab // nil for a container lab
	Group string
	// Executable is the etcdrill binary that Command runs. It may be empty if procedures run
	// only in this process.
	Executable string
	// Password is the password of etcd's root user. It is empty if authentication is never
	// enabled.
	Password string

	built *rig.Rig
}

// Build starts a lab for an inventory. The lab has a host for each host of the group, each of
// the group's client hosts, and each spare.
func Build(ctx context.Context, spec RigSpec) (*Rig, error) {
	r, err := rig.Build(ctx, spec)
	if err != nil {
		return nil, err
	}
	return &Rig{Lab: r.Lab, Group: r.Group, Executable: r.Executable, Password: r.Password, built: r}, nil
}

// inner returns the internal rig, with the present values of the public fields.
func (r *Rig) inner() *rig.Rig {
	current := *cmp.Or(r.built, &rig.Rig{})
	current.Lab, current.Group, current.Executable, current.Password = r.Lab, r.Group, r.Executable, r.Password
	return &current
}

// A RigSpec configures a rig. Its main fields are:
//
//	Root        string    absolute path of the directory for labs
//	Inventory   []byte    the content of the lab's inventory; see BuiltIn
//	Group       string    the inventory's group; empty is etcd
//	Spares      []string  lab hosts that are not in the inventory
//	Executable  string    the etcdrill binary; needed only for Rig.Command
//	Seed        int64
//	Disks       bool      data directories support disk faults
//	Loopback    bool      a lab without namespaces, whose hosts have other addresses
//	Version     string    the etcd version on the hosts; empty for the built-in one
//	Versions    map[string]string  the etcd binaries that hosts can install; see Etcds
type RigSpec = rig.Spec

// Operator returns a new Operator. Close its Site when done.
func (r *Rig) Operator(run string) *Operator { return r.inner().Operator(run) }

// An Operator runs procedures on a rig within this process. Its fields are:
//
//	Runner  *sop.Runner   its method Do runs a procedure
//	Site    *sop.Site     close it when done
//	Told    []sop.Record  all records of its journal
type Operator = rig.Operator

// Command runs a process to its end. When ctx ends, the process is interrupted, as by
// Ctrl-C, and killed if it does not stop. The error is an infrastructure error; the
// Outcome says how the process ended.
func (r *Rig) Command(ctx context.Context, c Command) (Outcome, error) {
	return r.inner().Command(ctx, c)
}

// A Command is an etcdrill process on the rig's admin host. Its main fields are:
//
//	Args     []string           the target, its arguments and its flags
//	Out      string             base path of the output files, Out.out and Out.err
//	Env      map[string]string  added to the standard environment
//	Kill     *Kill              when to kill the process; nil for never
//	Moments  func(ctx context.Context, o *Held, m Moment)  called at each moment, while the process waits
type Command = rig.Command

// A Kill says when to send SIGKILL to a Command: at the kill point with the number Point or, if
// that is 0, as soon as its journal has the step StepID in the state State.
type Kill = rig.Kill

// Held is an etcdrill process that waits at a gate. It implements fault.Handle.
type Held = rig.Held

// A Moment is a point that a run has reached: the state State of the step StepID on the host Host.
type Moment = moment.Moment

// ErrNoExecutable reports that a rig has no etcdrill binary.
var ErrNoExecutable = rig.ErrNoExecutable

// Inventory returns the path of the lab's inventory.
func (r *Rig) Inventory() string { return r.inner().Inventory() }

// State returns the directory of journals and snapshots.
func (r *Rig) State() string { return r.inner().State() }

// Hosts returns the hosts that the rig's inventory currently lists.
func (r *Rig) Hosts() ([]string, error) { return r.inner().Hosts() }

// TLS returns a client TLS configuration with a certificate from the lab's CA. It fails before
// a cluster has been created. It is nil for a layout without TLS.
func (r *Rig) TLS() (*tls.Config, error) { return r.inner().TLS() }

// Dial connects to one member from a host of the lab, for loads and checkers. It logs in
// as root if authentication is enabled.
func (r *Rig) Dial(at string) (workload.Dial, error) { return r.inner().Dial(at) }

// Fingerprint hashes every file of every host, except the logs, which an idle member also
// writes.
func (r *Rig) Fingerprint(ctx context.Context) (map[string]string, error) {
	return r.inner().Fingerprint(ctx)
}

// Remains returns the final state after a procedure, without what varies between runs: IDs,
// keys, times and the leader. Two runs that reached the same goal have equal Remains.
func (r *Rig) Remains(ctx context.Context) (map[string]string, error) { return r.inner().Remains(ctx) }
