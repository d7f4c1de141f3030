package sop

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/capture"
	"github.com/etcdrill/etcdrill/sop/pki"
)

// ErrNothingToCapture means that neither a host nor a member can be reached.
var ErrNothingToCapture = errors.New("no host and no member can be reached")

// Capture describes the cluster as it is now, and the subjects: hosts that may be added to it.
// It changes nothing. What only root can read is unknown unless the hosts are read as root.
func (s *Site) Capture(ctx context.Context, subjects ...string) (*capture.Capture, error) {
	v, err := s.Examine(ctx)
	if err != nil {
		return nil, err
	}
	if !v.Exists() && v.denied() == nil && !slices.ContainsFunc(v.Hosts, HostView.Reachable) {
		return nil, fmt.Errorf("%w; status says why", ErrNothingToCapture)
	}
	c := &capturer{v: v, Capture: &capture.Capture{Version: capture.Version, Taken: toSecond(v.Taken), Group: v.Wanted.Name, Revision: v.Revision()}}
	for _, d := range Diagnose(v, Caller{}) {
		if found := (capture.Diagnosis{ID: d.ID, Host: d.Host}); !slices.Contains(c.Diagnoses, found) {
			c.Diagnoses = append(c.Diagnoses, found)
		}
	}
	// A second observation has the hosts that are not in the inventory, and the number of keys.
	outside := slices.DeleteFunc(slices.Concat(subjects, v.strayHosts()), func(h string) bool { _, listed := v.Wanted.Host(h); return listed })
	outside = uniqueInOrder(outside)
	if c.wide, err = s.Observe(ctx, Scope{AllHosts: true, Who: true, Subjects: outside}); err != nil {
		return nil, err
	}
	twin, err := v.Inventory.loaded.inv.Twin(ctx, v.Wanted.Name, subjects...)
	if err == nil {
		err = c.SetInventory(twin)
	}
	if err != nil {
		return nil, err
	}
	c.describeCluster()
	for _, h := range v.Wanted.Hosts {
		c.addEtcdHost(v, h.Name)
	}
	for _, name := range outside {
		c.addEtcdHost(c.wide, name)
	}
	for _, m := range v.Members { // one that was removed from here before is no stray host
		if !slices.ContainsFunc(c.Hosts, func(h capture.Host) bool { on, _ := v.memberOn(h.Name); return on.ID == m.ID }) {
			c.addEtcdHost(v, v.HostOf(m))
		}
	}
	for _, name := range v.Wanted.Clients() {
		c.addHost(v, name)
	}
	c.describeFiles()
	c.describeLags()
	c.describeAdmin(s)
	c.assignAddresses()
	c.Restrict()
	c.Unknown = uniqueInOrder(c.Unknown)
	c.Unknown = c.Unknown[:min(len(c.Unknown), capture.MaxHosts)]
	text, err := c.Marshal()
	if err != nil {
		return nil, err
	}
	checked, err := capture.Parse("capture", text)
	if err != nil {
		return nil, fmt.Errorf("this cluster does not fit into a capture: %w", err)
	}
	return checked, nil
}

// A capturer fills a capture from observations.
type capturer struct {
	*capture.Capture
	v    View
	wide View // with the hosts outside the inventory
}

func (c *capturer) unknown(format string, args ...any) {
	c.Unknown = append(c.Unknown, fmt.Sprintf(format, args...))
}

func uniqueInOrder(all []string) (unique []string) {
	for _, s := range all {
		if !slices.Contains(unique, s) {
			unique = append(unique, s)
		}
	}
	return unique
}

func toSecond(t time.Time) time.Time { return t.UTC().Truncate(time.Second) }

func (c *capturer) describeCluster() {
	v := c.v
	if leader, ok := v.Leader(); ok {
		c.Leader = v.HostOf(leader)
		if on := v.LookOf(leader.ID).Host; on != "" {
			c.Leader = on
		}
	}
	for _, l := range c.wide.Looks {
		if l.Dependents != nil {
			c.Keys = max(c.Keys, l.Dependents.Keys)
		}
		if l.Downgrading {
			c.unknown("the downgrade that is in progress")
		}
	}
	for _, copied := range hostCopies(v) {
		c.Keys, c.Revision = cmp.Or(c.Keys, int64(copied.Keys)), cmp.Or(c.Revision, copied.Revision)
	}
	on, known := v.authEnabled()
	if c.Auth = on; on {
		c.unknown("etcd's users and roles: a twin has only root")
	} else if !known && len(hostCopies(v)) > 0 {
		c.unknown("whether authentication is enabled")
	}
}

// describeLags says how far each member is behind the most advanced one.
func (c *capturer) describeLags() {
	var head uint64
	all := hostCopies(c.v)
	for _, copied := range all {
		if copied.Cluster == cmp.Or(c.v.ownID(), copied.Cluster) {
			head = max(head, copied.Last)
		}
	}
	const inFlight = 100 // entries by which working members differ under load
	for _, copied := range all {
		h := c.Host(copied.Host)
		if h == nil || h.Member == nil || copied.Last == 0 || copied.Last >= head {
			continue
		}
		if m, _ := c.v.memberOn(h.Name); head-copied.Last > inFlight || !c.v.counts(m) || !c.v.Linear {
			h.Member.Behind = int64(head - copied.Last)
		}
	}
}

func (c *capturer) describeAdmin(s *Site) {
	from, a := c.v.Admin, &c.Admin
	if from.CA != "" {
		if a.CA, a.CAExpires = "key", toSecond(pki.NotAfter(from.Signer)); from.External {
			a.CA = "certificate"
		}
	}
	if from.ClusterID != 0 {
		if a.Recorded = "this"; c.v.Exists() && from.ClusterID != c.v.ClusterID() {
			a.Recorded = "other"
		}
	}
	a.Login, a.Pending = c.Auth && c.v.denied() == nil, slices.Clone(from.Debts)
	if from.Snapshot != nil {
		a.Snapshot, a.SnapshotRevision = toSecond(from.Snapshot.Taken), from.Snapshot.Revision
	}
	if r := from.Restoring; r != nil && !r.Done {
		c.unknown("the record and the work directories of the interrupted restore")
	}
	for _, name := range inside(s.RunsDir(), "*/journal.jsonl") {
		records := s.ownRun(name)
		if id := clusterOfRun(records); len(records) == 0 || id != 0 && from.ClusterID != 0 && id != from.ClusterID {
			continue
		}
		run := runOf(records)
		if run.Interrupted == "" { // it has finished what earlier runs began
			for i := range a.Runs {
				if a.Runs[i].Procedure == run.Procedure {
					a.Runs[i].Interrupted = ""
				}
			}
		}
		a.Runs = slices.DeleteFunc(append(a.Runs, run), func(r capture.Run) bool { return r.Interrupted == "" && len(r.Added)+len(r.Removed) == 0 })
	}
	const most = 30
	a.Runs = a.Runs[max(0, len(a.Runs)-most):]
}

func runOf(records []Record) capture.Run {
	run := capture.Run{Procedure: records[0].Procedure, Began: toSecond(records[0].Time)}
	if strings.ContainsFunc(run.Procedure, func(r rune) bool { return r > 'z' || strings.ContainsRune("/\\'\"()[]%+@*", r) }) { // it names a file
		run.Procedure, _, _ = strings.Cut(run.Procedure, " ")
	}
	for _, r := range records {
		switch {
		case r.State == Finished:
			run.Interrupted = ""
		case r.State != Recorded:
		case r.ActKind == ActAddLearner && r.ActHost != "":
			run.Interrupted, run.Added = cmp.Or(string(r.StepID), "unknown"), append(run.Added, r.ActHost)
		case r.ActKind == ActRemoveMember && r.ActHost != "":
			run.Interrupted, run.Removed = cmp.Or(string(r.StepID), "unknown"), append(run.Removed, r.ActHost)
		default:
			run.Interrupted = cmp.Or(string(r.StepID), "unknown")
		}
	}
	return run
}

// assignAddresses gives each host one address of its own, and puts it into its URLs.
func (c *capturer) assignAddresses() {
	taken := map[string]bool{}
	for _, h := range c.Hosts {
		taken[h.Name] = true
	}
	next := netip.MustParseAddr("198.18.0.10") // RFC 2544 reserves this network for tests
	for i := range c.Hosts {
		h := &c.Hosts[i]
		if h.Address == "" || h.Address != h.Name && taken[h.Address] {
			for taken[next.String()] {
				next = next.Next()
			}
			h.Address = next.String()
		}
		taken[h.Address] = true
		if in := h.Installation; in != nil {
			for _, u := range []*string{&in.PeerURL, &in.ClientURL} {
				if at := hostPart(*u); at != h.Address && (isAddress(at) || at == "localhost") {
					*u = strings.Replace(*u, at, h.Address, 1)
					c.unknown("the second address of %s in its URLs", h.Name)
				}
			}
		}
	}
}

func isAddress(name string) bool {
	_, err := netip.ParseAddr(name)
	return err == nil
}
