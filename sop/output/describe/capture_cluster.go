package describe

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/capture"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/copies"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/status/diagnose"
	"github.com/etcdrill/etcdrill/sop/status/report"
	"github.com/etcdrill/etcdrill/sop/view"
)

// ErrNothingToCapture means that neither a host nor a member can be reached.
var ErrNothingToCapture = errors.New("no host and no member can be reached")

// Capture describes the cluster as it is now, and the subjects: hosts that may be added to it.
// It changes nothing. What only root can read is unknown unless the hosts are read as root.
func Capture(ctx context.Context, s *observe.Observer, subjects ...string) (*capture.Capture, error) {
	c, err := observeForCapture(ctx, s, subjects)
	if err != nil {
		return nil, err
	}
	if err := c.describeInventory(ctx, subjects); err != nil {
		return nil, err
	}
	c.describeDiagnoses()
	c.describeLeader()
	c.describeData()
	c.describeAuth()
	c.describeHosts()
	c.describeFiles()
	c.describeLags()
	c.describeAdmin(s.StateDir().History())
	c.assignAddresses()
	return c.finish()
}

// A capturer fills a capture from observations.
type capturer struct {
	*capture.Capture
	v view.View // as status sees the cluster
	// outsiders are the subjects and the stray hosts that are not in the inventory.
	outsiders []string
	// withOutsiders is a second observation. It has those hosts, and the number of keys.
	withOutsiders view.View
}

// observeForCapture makes both observations, and returns a capturer that has described nothing yet.
func observeForCapture(ctx context.Context, s *observe.Observer, subjects []string) (*capturer, error) {
	last := s.LastObservation()
	loaded, err := s.CurrentInventory(ctx, last.Inventory.LoadedInventory)
	if err == nil { // otherwise the observation reports it
		if err := capture.CheckSize(loaded.Group); err != nil {
			return nil, err
		}
	}
	v, err := diagnose.Examine(ctx, s)
	if err != nil {
		return nil, err
	}
	if !reachesAnything(v) {
		return nil, fmt.Errorf("%w; status says why", ErrNothingToCapture)
	}
	outsiders := outsideInventory(v, slices.Concat(subjects, health.StrayHosts(v)))
	withOutsiders, err := s.Observe(ctx, view.Scope{AllHosts: true, Dependents: true, Subjects: outsiders})
	if err != nil {
		return nil, err
	}
	empty := &capture.Capture{Version: capture.Version, Taken: wholeSeconds(v.Taken), Group: v.Wanted.Name}
	return &capturer{Capture: empty, v: v, outsiders: outsiders, withOutsiders: withOutsiders}, nil
}

func reachesAnything(v view.View) bool {
	memberAnswers := v.Exists() || v.FirstAuthRejection() != nil
	return memberAnswers || slices.ContainsFunc(v.Hosts, view.HostView.Reachable)
}

func outsideInventory(v view.View, names []string) []string {
	return slices.DeleteFunc(uniqueInOrder(names), func(name string) bool {
		_, isInInventory := v.Wanted.Host(name)
		return isInInventory
	})
}

func (c *capturer) describeInventory(ctx context.Context, subjects []string) error {
	loaded := c.v.Inventory.LoadedInventory
	twin, err := loaded.Inventory.Twin(ctx, c.v.Wanted.Name, subjects...)
	if err != nil {
		return err
	}
	return c.SetInventory(twin)
}

func (c *capturer) describeDiagnoses() {
	for _, d := range report.Diagnose(c.v, advice.Caller{}) {
		c.Diagnoses = append(c.Diagnoses, capture.Diagnosis{ID: d.ID, Host: d.Host})
	}
	c.Diagnoses = uniqueInOrder(c.Diagnoses)
}

// describeLeader prefers the host on which the leader answers to the one in its peer URL.
func (c *capturer) describeLeader() {
	if leader, hasLeader := c.v.Leader(); hasLeader {
		c.Leader = cmp.Or(c.v.LookOf(leader.ID).Host, c.v.HostOf(leader))
	}
}

// describeData takes the revision and the number of keys from the members, or else from their files.
func (c *capturer) describeData() {
	c.Revision = c.v.Revision()
	for _, l := range c.withOutsiders.Looks {
		if l.Dependents != nil {
			c.Keys = max(c.Keys, l.Dependents.Keys)
		}
		if l.Downgrading {
			c.noteUnknown("the downgrade that is in progress")
		}
	}
	for _, onHost := range view.HostCopies(c.v) {
		c.Keys = cmp.Or(c.Keys, int64(onHost.Keys))
		c.Revision = cmp.Or(c.Revision, onHost.Revision)
	}
}

func (c *capturer) describeAuth() {
	isEnabled, isKnown := c.v.AuthEnabled()
	c.Auth = isEnabled
	switch {
	case isEnabled:
		c.noteUnknown("etcd's users and roles: a twin has only root")
	case !isKnown && len(view.HostCopies(c.v)) > 0:
		c.noteUnknown("whether authentication is enabled")
	}
}

// describeHosts adds the hosts of the inventory, the outsiders, the hosts of all other members, and the clients.
func (c *capturer) describeHosts() {
	for _, h := range c.v.Wanted.Hosts {
		c.addEtcdHost(c.v, h.Name)
	}
	for _, name := range c.outsiders {
		c.addEtcdHost(c.withOutsiders, name)
	}
	for _, m := range c.v.Members {
		if !c.hasHostOf(m) { // a host that was removed from here before is no stray host
			c.addEtcdHost(c.v, c.v.HostOf(m))
		}
	}
	for _, name := range c.v.Wanted.Clients() {
		c.addHost(c.v, name)
	}
}

func (c *capturer) hasHostOf(m view.Member) bool {
	return slices.ContainsFunc(c.Hosts, func(h capture.Host) bool {
		onHost, _ := view.MemberOnHost(c.v, h.Name)
		return onHost.ID == m.ID
	})
}

// describeLags says how far each member is behind the most advanced one.
func (c *capturer) describeLags() {
	all := view.HostCopies(c.v)
	last := lastIndexOf(c.v.OwnClusterID(), all)
	for _, onHost := range all {
		if h := c.Host(onHost.Host); h != nil && h.Member != nil {
			h.Member.Behind = lagOf(c.v, onHost, last)
		}
	}
}

// lastIndexOf returns the highest raft index in the copies of a cluster, or in all copies if its ID is zero.
func lastIndexOf(cluster uint64, all []copies.Copy) (last uint64) {
	for _, c := range all {
		if cluster == 0 || c.Cluster == cluster {
			last = max(last, c.Last)
		}
	}
	return last
}

// lagOf returns how many entries a copy is behind an index. It is zero if that is not known, and for a
// working member that lacks only the entries that are on their way.
func lagOf(v view.View, c copies.Copy, last uint64) int64 {
	const inFlight = 100 // entries by which working members differ under load
	if c.Last == 0 || c.Last >= last {
		return 0
	}
	m, _ := view.MemberOnHost(v, c.Host)
	works := v.Linear && v.CountsForQuorum(m)
	lag := int64(last - c.Last)
	if works && lag <= inFlight {
		return 0
	}
	return lag
}

// finish leaves out what a capture may not hold, and returns it as a reader of its file would get it.
func (c *capturer) finish() (*capture.Capture, error) {
	c.Restrict()
	c.Unknown = uniqueInOrder(c.Unknown)
	const mostUnknown = 200
	c.Unknown = c.Unknown[:min(len(c.Unknown), mostUnknown)]
	c.Diagnoses = c.Diagnoses[:min(len(c.Diagnoses), capture.MaxSiteHosts)]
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

func (c *capturer) noteUnknown(format string, args ...any) {
	c.Unknown = append(c.Unknown, fmt.Sprintf(format, args...))
}

func uniqueInOrder[T comparable](all []T) (unique []T) {
	isListed := map[T]bool{}
	for _, one := range all {
		if !isListed[one] {
			isListed[one] = true
			unique = append(unique, one)
		}
	}
	return unique
}

func wholeSeconds(t time.Time) time.Time { return t.UTC().Truncate(time.Second) }
