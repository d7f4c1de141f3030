package rig

import (
	"context"
	"crypto/rand"
	"os"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/lab/etcdutl"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

// An Operator runs procedures on a rig within this process, using the network of the lab's
// admin host.
type Operator struct {
	Site    *observe.Site
	Runner  *engine.Runner
	Records []journal.Record // all records of its journal
}

// Operator returns a new Operator. Close its Site when done.
func (r *Rig) Operator(run string) *Operator {
	o := &Operator{}
	dial := r.Connector(embedded.Admin)
	o.Site = &observe.Site{
		Etcdutl:   etcdutl.Run,
		Inventory: r.Inventory(), Group: r.Group, Edit: "edit",
		State: r.State(), PKI: r.PKI().Root,
		Hosts: func(spec inventory.Host) (host.Host, error) {
			return r.Backend.HostFromAdmin(r.Address(spec.Name)), nil
		},
		Dial: func(_ context.Context, endpoint string) (observe.Etcd, error) {
			config, err := r.TLS()
			if err != nil {
				return nil, err
			}
			return observe.DialMember(clientv3.Config{TLS: config, DialTimeout: 2 * time.Second}, endpoint, dial)
		},
		Now: time.Now, Random: rand.Reader, Deadlines: plan.StandardDeadlines(),
		Self: observe.Holder{User: "operator", Host: "admin", BootID: "lab", PID: os.Getpid(), Run: run},
	}
	o.Runner = &engine.Runner{Site: o.Site, Run: run, Poll: 50 * time.Millisecond,
		Journal: journal.JournalFunc(func(rec journal.Record) error { o.Records = append(o.Records, rec); return nil })}
	return o
}
