package engine

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	. "github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/state/statedir"
	"github.com/etcdrill/etcdrill/sop/view"
)

var errStub = errors.New("the stub has failed")

// A stubHost answers every question with the same facts, and only notes its actions.
type stubHost struct {
	name           string
	facts          host.Facts
	lookErr, doErr error
	mu             sync.Mutex
	questions      int
	done           []host.Act
}

func (h *stubHost) Name() string { return h.name }

func (h *stubHost) Look(_ context.Context, q host.Question) (host.Facts, error) {
	if slices.Equal(q.Files, []string{host.LockPath}) {
		lock := host.File{Exists: true, Content: []byte(claimToken(observe.Holder{}) + "\n")}
		return host.Facts{Files: map[string]host.File{host.LockPath: lock}}, nil
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.questions++
	return h.facts, h.lookErr
}

func (h *stubHost) Do(_ context.Context, a host.Act) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if _, isNote := a.(host.Note); isNote {
		return nil
	}
	h.done = append(h.done, a)
	return h.doErr
}

func (h *stubHost) Fetch(context.Context, string, io.Writer) error { return nil }

// stubProcedure has a fixed plan.
type stubProcedure struct{ plan plan.Plan }

func (stubProcedure) String() string                      { return "restart" }
func (p stubProcedure) Plan(view.View) (plan.Plan, error) { return p.plan, nil }

// A stubRun is a run that holds the lock. Its hosts have the facts of its first View. No member can be
// dialed, the clock stands still, and every wait ends after one observation.
type stubRun struct {
	*run
	t       *testing.T
	hosts   map[string]*stubHost
	records []journal.Record
}

func newStubRun(t *testing.T, v view.View) *stubRun {
	r := &stubRun{t: t, hosts: map[string]*stubHost{}}
	text := "etcd:\n  vars: {etcd_cluster: etcd}\n  hosts:\n"
	for i, h := range v.Hosts {
		text += fmt.Sprintf("    %s: {etcd_seq: %d}\n", h.Name, i+1)
		r.hosts[h.Name] = &stubHost{name: h.Name, facts: h.Facts}
		if !h.Reachable() {
			r.hosts[h.Name].lookErr = host.ErrUnreachable
		}
	}
	dir := t.TempDir()
	site := (&observe.Site{
		Inventory: filepath.Join(dir, "pigsty.yml"), Group: "etcd", State: dir, PKI: filepath.Join(dir, "pki"),
		Now: Now, Random: rand.NewChaCha8([32]byte{}),
		Deadlines: plan.Deadlines{plan.Looking: time.Minute, plan.Connecting: time.Minute, plan.Inspecting: time.Minute},
		Dial:      func(context.Context, string) (observe.Etcd, error) { return nil, errStub },
		Hosts: func(spec inventory.Host) (host.Host, error) {
			if h, known := r.hosts[spec.Name]; known {
				return h, nil
			}
			return nil, errStub
		},
	}).Observer()
	require.NoError(t, os.WriteFile(site.Inventory, []byte(text), 0o600))
	record := func(rec journal.Record) error {
		r.records = append(r.records, rec)
		return nil
	}
	runner := &Runner{Site: site.Site, Journal: journal.JournalFunc(record), runState: newRunState()}
	r.run = runner.newRun(stubProcedure{})
	r.view = v
	lock := &observe.RunLock{}
	for name := range r.hosts {
		lock.Hosts.Add(name)
	}
	r.observer.Run().Lock.Store(lock)
	return r
}

func (r *stubRun) recorded(name string, c statedir.Change) *stubRun {
	require.NoError(r.t, r.observer.StateDir().RecordChange(name, &c))
	return r
}

func (r *stubRun) recordOf(name string) statedir.Change {
	c, err := changeOn(r.observer, name)
	require.NoError(r.t, err)
	return c
}

const damagedRecord = "cannot be rolled back; delete it to go on"

func (r *stubRun) withDamagedRecord() *stubRun {
	require.NoError(r.t, os.WriteFile(r.observer.StateDir().File("rollback")+".json", []byte("{"), 0o600))
	return r
}

// withoutObservations makes each new observation fail.
func (r *stubRun) withoutObservations() *stubRun {
	require.NoError(r.t, os.Remove(r.observer.Inventory))
	return r
}

func (r *stubRun) withFullJournal() *stubRun {
	r.Journal = journal.JournalFunc(func(journal.Record) error { return errStub })
	return r
}

func canceled() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}

func isDone(view.View) error  { return nil }
func notDone(view.View) error { return errors.New("not done") }

// planOf returns a plan whose steps are all still to be taken, unless they have an Until of their own.
func planOf(steps ...plan.Step) plan.Plan {
	for i, s := range steps {
		if s.Until == nil {
			steps[i].Until = notDone
		}
	}
	return plan.Plan{Stages: []plan.Stage{{Steps: steps}}}
}

func stepOf(a plan.Act) plan.Step { return plan.Step{Host: plan.HostOfAct(a), Act: a} }

func onC(a host.Act) plan.On { return plan.On{Host: C, Act: a} }

func etcdOnC(verb host.Verb) plan.On { return onC(host.Systemctl{Verb: verb, Unit: config.UnitName}) }

func haproxyOnC(verb host.Verb) plan.On {
	return onC(host.Systemctl{Verb: verb, Unit: "haproxy.service"})
}

// changeOnC returns a change of the stubProcedure on the process that runs on C of a healthy cluster.
func changeOnC(edits ...func(c *statedir.Change)) statedir.Change {
	c := statedir.Change{
		Procedure: "restart", Time: Now(), Cluster: ClusterID, Member: IDOf(C), Process: fmt.Sprint("boot of ", C, " ", EtcdPID),
	}
	for _, edit := range edits {
		edit(&c)
	}
	return c
}

func restarts(c *statedir.Change) { c.Restarts = true }

// editsConf replaces the configuration, which someone has edited again since.
func editsConf(c *statedir.Change) {
	c.Files = append(c.Files, statedir.ReplacedFile{Path: config.ConfPath, Old: TextFile("name: old\n"), Written: []string{"1"}})
}

func upgradesFrom(version string) func(c *statedir.Change) {
	return func(c *statedir.Change) { c.Version = version }
}

func newProcess(name string) Change { return UnitOn(name, func(u *host.Unit) { u.PID++ }) }

func binaryOnC(version string) Change {
	return FactsOf(C, func(f *host.Facts) { f.Etcd.Version = version })
}
