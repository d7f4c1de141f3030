package observe

import (
	"context"
	"crypto/tls"
	"io"
	"sync"
	"time"

	"github.com/etcdrill/etcdrill/sop/state/journal"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/snapshotfile"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A Site is what the user has configured: the inventory, the state next to it, and how hosts and members are reached.
// Observations and runs only read it. It does not know whether its hosts are real or belong to a lab.
//
// For real hosts, set Inventory, Group, Edit, State, PKI, Hosts (see package host/ssh), Dial, Now, Random, Deadlines
// and Self. With authentication, also set User and Password to what Dial logs in with.
type Site struct {
	Inventory string // path of the inventory file or directory
	Group     string // inventory group of the etcd hosts
	// Edit selects how the inventory is updated: edit, patch (only show the diff) or none.
	Edit string

	// Loaded is the inventory as the caller has read it with a Loader, which then reads
	// it again when it changes; nil to have a zero Loader read it.
	Loaded *inventory.Inventory

	State string // directory next to the inventory for journals, snapshots and recorded state
	PKI   string // files/pki

	Hosts func(spec inventory.Host) (host.Host, error)
	Dial  Dialer
	// Named are the TLS files that the user specified for Dial; empty if none.
	Named view.ClientFiles
	User  string // RBAC user that Dial logs in as; empty if none
	// Password is that user's password. It must never be printed.
	Password string
	// DialAs returns a Dialer that logs in. If it is set and Password is not, the password
	// in the members' etcd.pass is used when one is needed.
	DialAs func(user, password string) Dialer

	// Ask runs a program on the admin host and returns its version; nil if programs are not
	// run here.
	Ask func(ctx context.Context, program string) (string, error)

	// Etcdutl runs etcdutl with these arguments on the admin host, to restore the data for
	// hosts that have none. Package lab/etcdutl provides it. If it is nil, every host needs one.
	Etcdutl func(args []string) error

	// Throwaway restores a snapshot on the admin host, to prove it. Package lab/throwaway provides it.
	Throwaway snapshotfile.Throwaway

	// Free returns the free space for a path on the admin host; nil to skip that check.
	Free func(path string) int64

	// Resolve returns the addresses of a host that the inventory lists by name; nil if names
	// cannot be resolved.
	Resolve func(ctx context.Context, name string) ([]string, error)

	// Progress, if not nil, is called each time that an observation finishes a host.
	Progress func(done, total int)

	Now       func() time.Time
	Random    io.Reader
	Deadlines plan.Deadlines
	Self      Holder // identifies this process in locks
	Meter     *Meter // of Dial's connections; may be nil

	// Caller says how to write the commands in warnings and errors.
	Caller advice.Caller

	once     sync.Once
	observer *Observer
}

// Observer returns the site's Observer. It creates it at the first call.
func (c *Site) Observer() *Observer {
	c.once.Do(func() { c.observer = newObserver(c) })
	return c.observer
}

// Observe observes the site as its last run has.
func (c *Site) Observe(ctx context.Context, scope view.Scope) (view.View, error) {
	return c.Observer().AsLastRun().Observe(ctx, scope)
}

// ClientTLS is Observer.ClientTLS.
func (c *Site) ClientTLS(g *inventory.Group, named view.ClientFiles, own bool) (*tls.Config, string, error) {
	return c.Observer().ClientTLS(g, named, own)
}

// BeginRun creates the directory and the journal of a run.
func (c *Site) BeginRun(run string) (*journal.FileJournal, error) {
	return c.Observer().StateDir().BeginRun(run)
}

// Close closes the connections, and removes temporary files.
func (c *Site) Close() error { return c.Observer().Close() }
