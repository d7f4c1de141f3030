package member

import (
	"cmp"
	"encoding/json"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
)

// A Rollout records on a member's host what the rollout of a change has to clean up, because nothing
// else distinguishes an old port from a second one that is meant to stay. It is written on all hosts
// before the first change and ended after the last, so any admin host can finish the rollout. An ended
// record has only OldCopies and EarlierData.
type Rollout struct {
	Member      uint64   `json:"member"`                 // zero once it has ended
	Names       []string `json:"names,omitempty"`        // the former ones
	ClientPorts []int    `json:"client_ports,omitempty"` // the former ones and the new one
	PeerPorts   []int    `json:"peer_ports,omitempty"`   // likewise
	Moves       []Move   `json:"moves,omitempty"`
	// Copied has, by the path of each copy, when its original was last written to. A copy with a later
	// write has been in use.
	Copied map[string]time.Time `json:"copied,omitempty"`
	// Before is what the member goes back to if the inventory is reverted. That needs a record on each
	// of Hosts. Otherwise the rollout has not changed anything yet, or is complete.
	Before Choice   `json:"before,omitzero"`
	Hosts  []string `json:"hosts,omitempty"`
	// OldCopies are the paths at which data is set aside in directories that the member has left. Each is
	// recorded before it exists.
	OldCopies []string `json:"old_copies,omitempty"`
	// EarlierData are those of OldCopies that no rollout has set aside. The member may lack what they have.
	EarlierData []string `json:"earlier_data,omitempty"`
	// Damage says why the file cannot be parsed.
	Damage error `json:"-"`
}

// RolloutPath returns where the Rollout of an installation is.
func RolloutPath(l config.Layout) string { return l.Conf + ".etcdrill-rollout" }

func readRollout(f host.File) (r Rollout) {
	if f.Exists && f.Problem == "" {
		r.Damage = json.Unmarshal(f.Content, &r)
	}
	r.OldCopies = slices.DeleteFunc(r.OldCopies, func(p string) bool { // a purge deletes them
		return !path.IsAbs(p) || p != path.Clean(p) || !strings.HasPrefix(path.Base(p), host.AsidePrefix)
	})
	if len(r.Hosts) == 0 {
		r.Before = r.Before.or(r.impliedBefore())
	}
	return r
}

// impliedBefore is for a record of a release that wrote no Before. Its ports are sorted, so the former
// one is known only if it is etcd's default.
func (r Rollout) impliedBefore() (c Choice) {
	const clientPort, peerPort = 2379, 2380
	if slices.Contains(r.ClientPorts, clientPort) {
		c.ClientPort = clientPort
	}
	if slices.Contains(r.PeerPorts, peerPort) {
		c.PeerPort = peerPort
	}
	c.Name = cmp.Or(r.Names...)
	for _, m := range r.Moves {
		switch {
		case m.From.HasDatabase():
			c.DataDir = cmp.Or(c.DataDir, m.From.Dir)
		case strings.HasSuffix(m.From.Path, "/"+walInDataDir):
			c.WALDir = cmp.Or(c.WALDir, walInDataDir)
		case m.From.Dir != c.DataDir:
			c.WALDir = cmp.Or(c.WALDir, m.From.Dir)
		}
	}
	return c
}

// HasChanges reports whether the record is about a rollout.
func (r Rollout) HasChanges() bool {
	return len(r.Names)+len(r.ClientPorts)+len(r.PeerPorts)+len(r.Moves) > 0
}

// Ended returns what is left of the record after the rollout.
func (r Rollout) Ended() Rollout { return Rollout{OldCopies: r.OldCopies, EarlierData: r.EarlierData} }

// IsEarlierData reports whether one of the old copies may have data that the member lacks.
func (r Rollout) IsEarlierData(aside string) bool { return slices.Contains(r.EarlierData, aside) }

// WithOldCopies returns the record with a new list of old copies, to which it adds some earlier data.
func (r Rollout) WithOldCopies(all []string, earlier ...string) Rollout {
	r.OldCopies = slices.Compact(slices.Sorted(slices.Values(slices.Concat(all, earlier))))
	r.EarlierData = slices.DeleteFunc(slices.Clone(r.OldCopies), func(p string) bool {
		return !r.IsEarlierData(p) && !slices.Contains(earlier, p)
	})
	return r
}

// Write returns the action that stores the record.
func (r Rollout) Write(l config.Layout) host.WriteFile {
	text, _ := json.Marshal(r) // it has only numbers, strings and times of files
	return host.WriteFile{Path: RolloutPath(l), Content: append(text, '\n'), Owner: "root", Group: "root", Mode: 0o644}
}

// readRecord ends a rollout that an earlier member has left on the host.
func (n *node) readRecord() {
	r := readRollout(n.Facts.Files[RolloutPath(n.in.Layout)])
	if r.Member != 0 && n.listed != nil && n.listed.ID != r.Member {
		r = r.Ended()
	}
	n.in.Rollout = r
}

// readRecords finds the values that the members go back to if the inventory no longer sets them.
func (c Cluster) readRecords(nodes []*node) {
	var without []string // the members that are known to have no rollout
	for _, n := range nodes {
		n.readRecord()
		f, read := n.Facts.Files[RolloutPath(n.in.Layout)]
		if n.present && read && f.Problem == "" && n.in.Rollout.Member == 0 {
			without = append(without, n.Spec.Name)
		}
	}
	hasNoRecord := func(name string) bool { return slices.Contains(without, name) }
	for _, n := range nodes {
		if r := n.in.Rollout; n.present && !slices.ContainsFunc(r.Hosts, hasNoRecord) {
			n.before = r.Before
		}
	}
	if c.Mode == Relocate {
		shareRecordedPorts(nodes)
	}
}

// shareRecordedPorts gives the ports of a rollout to the hosts that have lost their record, for a restore.
func shareRecordedPorts(nodes []*node) {
	at := slices.IndexFunc(nodes, func(n *node) bool { return len(n.in.Rollout.ClientPorts)+len(n.in.Rollout.PeerPorts) > 0 })
	if at < 0 {
		return
	}
	model := nodes[at].in.Rollout
	for _, n := range nodes {
		r := &n.in.Rollout
		takesPart := len(model.Hosts) == 0 || slices.Contains(model.Hosts, n.Spec.Name)
		if takesPart && !n.Outside && !r.HasChanges() {
			r.ClientPorts, r.PeerPorts, r.Hosts = model.ClientPorts, model.PeerPorts, model.Hosts
			r.Before = Choice{ClientPort: model.Before.ClientPort, PeerPort: model.Before.PeerPort}
		}
	}
}

// PortsInUse returns those of some ports that are in one of some lists of URLs.
func PortsInUse(ports []int, lists ...string) []int {
	urls := textfmt.Items(strings.Join(lists, ","))
	return slices.DeleteFunc(slices.Clone(ports), func(port int) bool {
		return !slices.ContainsFunc(urls, func(url string) bool { return PortOf(url) == port })
	})
}

// provenPort returns the port that a member advertises if it is restored in the middle of a rollout, or 0.
// That is the former port for as long as any member listens on it, because the new one may be blocked.
func provenPort(nodes []*node, listenKey string, recorded []int, former int) int {
	var lists []string
	for _, n := range nodes {
		lists = append(lists, n.Reading.Values[listenKey])
	}
	inUse := PortsInUse(recorded, lists...)
	if slices.Contains(inUse, former) {
		return former
	}
	return cmp.Or(inUse...)
}
