package twin

import (
	"context"
	"fmt"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/sop/capture"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A Lab is where a twin is built. Hosts are known by their addresses in the lab.
type Lab struct {
	fault.Lab
	// Here replaces the addresses of the capture in a text with those of the lab.
	Here func(text string) string
	// Dial connects to one member, as root if login is set.
	Dial func(ctx context.Context, url string, login bool) (*clientv3.Client, error)
	// Backup saves a snapshot on the admin host, and dates it.
	Backup func(ctx context.Context, taken time.Time) error

	PKI      pki.Dir
	State    string // the admin host's state directory
	Password string // for root
	// Etcd is the version that the hosts have, and Packages are those that they can install.
	Etcd     string
	Packages []string
	// Snapshot is an unpacked snapshot without authentication. If it is empty, data is generated.
	Snapshot view.Saved
	Now      time.Time
}

// A builder builds one twin in one lab.
type builder struct {
	*Twin
	lab   Lab
	ca    *pki.CA
	login bool       // authentication is enabled by now
	mu    sync.Mutex // for Unlike, while hosts are handled in parallel
}

// Build brings the fresh hosts of a lab into the twin's state.
func (t *Twin) Build(ctx context.Context, lab Lab) error {
	b := &builder{Twin: t, lab: lab}
	for _, phase := range []struct {
		name string
		do   func(context.Context) error
	}{
		{"create the CA", b.createCA},
		{"install etcd", b.install},
		{"start the first members", b.bootstrap},
		{"remove the former members", b.removeFormer},
		{"generate the data", b.fill},
		{"cache the hashes", b.cacheHashes},
		{"add the learners", b.addLearners},
		{"enable authentication", b.enableAuth},
		{"write the admin host's records", b.record},
		{"corrupt the data", b.corrupt},
		{"transfer the leadership", b.moveLeader},
		{"write the final files", b.writeFinalFiles},
		{"add the unstarted members", b.addUnstarted},
		{"take the members down", b.takeDown},
		{"damage the hosts", b.damage},
		{"cut the connections", b.disconnect},
		{"wait for the members", b.waitForMembers},
	} {
		if err := phase.do(ctx); err != nil {
			return fmt.Errorf("build the twin: %s: %w", phase.name, err)
		}
	}
	return nil
}

func (b *builder) note(format string, args ...any) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.noteDifference(format, args...)
}

// labTime returns the time in the lab that corresponds to a time in the capture.
func (b *builder) labTime(captured time.Time) time.Time { return b.lab.Now.Add(captured.Sub(b.Taken)) }

func (b *builder) on(h capture.Host) host.Host { return b.lab.Host(b.lab.Here(h.Address)) }

func (b *builder) do(ctx context.Context, h capture.Host, acts ...host.Act) error {
	_, err := host.DoAll(ctx, b.on(h), acts)
	return err
}

func systemctl(verb host.Verb) host.Act { return host.Systemctl{Verb: verb, Unit: config.UnitName} }

// startInBackground does not wait until etcd is ready, which it may never be.
func startInBackground() host.Act {
	return host.Systemctl{Verb: host.Start, Unit: config.UnitName, NoBlock: true}
}
