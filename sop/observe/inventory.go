package observe

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/view"
)

type newMemberKey struct {
	name string
	seq  int
}

// A newMemberEntry is the entry that the inventory would have for a host that it does not list yet.
type newMemberEntry struct {
	inventory.Host
	errors []inventory.Finding // errors that adding the host would introduce
}

func addInventoryFindings(f *view.InventoryFile, findings []inventory.Finding) {
	for _, finding := range findings {
		if finding.Level != inventory.Fault {
			f.Warnings = append(f.Warnings, finding)
			continue
		}
		if f.Faults = append(f.Faults, finding.String()); finding.Unresolved {
			f.UnresolvedValues = append(f.UnresolvedValues, finding.String())
		}
	}
}

// readInventory checks the inventory's files at every observation, and reads them
// again when they have changed. A running plan keeps the inventory that it was made from.
func (s *Observer) readInventory(ctx context.Context, v *view.View, scope view.Scope) error {
	err := s.fillInventory(ctx, v, scope)
	if err != nil && ctx.Err() == nil {
		return fmt.Errorf("%w: %w", view.ErrInventory, err)
	}
	return err
}

func (s *Observer) fillInventory(ctx context.Context, v *view.View, scope view.Scope) error {
	last := s.LastObservation()
	known := last.Inventory.LoadedInventory
	loaded := s.run.Inventory.Load()
	if loaded == nil {
		var err error
		if loaded, err = s.CurrentInventory(ctx, cmp.Or(known, s.preloaded)); err != nil {
			return err
		}
	}
	if !scope.AllHosts && last.HasSubjects(scope.Subjects) && loaded == known {
		v.Wanted, v.Newcomers, v.Inventory = last.Wanted, last.Newcomers, last.Inventory
		return nil
	}
	v.Wanted = *loaded.Group
	v.Inventory = view.InventoryFile{Path: s.Inventory, Content: loaded.Inventory.Bytes(), Edit: cmp.Or(s.Edit, "edit")}
	v.Inventory.LoadedInventory = loaded
	addInventoryFindings(&v.Inventory, loaded.Findings)
	least := loaded.Group.NextSeq()
	for _, name := range scope.Subjects {
		h, err := s.entryForNewMember(ctx, loaded, name, least)
		if err != nil {
			return err
		}
		v.Newcomers, least = append(v.Newcomers, h.Host), max(least, h.Seq+1)
		addInventoryFindings(&v.Inventory, h.errors)
	}
	if scope.InventoryWritable && v.Inventory.Edit == "edit" {
		for _, path := range loaded.Inventory.FilesOf(s.Group) {
			if err := inventory.CheckWritable(path); err != nil {
				v.Inventory.Unwrites = err.Error()
			}
		}
	}
	return nil
}

// CurrentInventory returns known, or reloads the inventory if its files have changed.
func (s *Observer) CurrentInventory(ctx context.Context, known *view.ParsedInventory) (*view.ParsedInventory, error) {
	var inv *inventory.Inventory
	var err error
	switch {
	case known != nil && !known.Inventory.Changed():
		return known, nil
	case known != nil:
		inv, err = stableInventory(ctx, known.Inventory)
	case s.Loaded == nil:
		inv, err = new(inventory.Loader).Load(ctx, s.Inventory)
	case s.Loaded.Changed():
		inv, err = s.Loaded.Reload(ctx)
	default:
		inv = s.Loaded
	}
	if err != nil {
		return nil, err
	}
	return s.ResolveGroup(ctx, inv)
}

// ResolveGroup derives the values of the site's group from an inventory.
func (s *Observer) ResolveGroup(ctx context.Context, inv *inventory.Inventory) (*view.ParsedInventory, error) {
	g, err := inv.Group(s.Group)
	if err = cmp.Or(err, ctx.Err()); err != nil {
		return nil, err
	}
	return &view.ParsedInventory{Inventory: inv, Group: g, Findings: inv.Lint(s.Group)}, nil
}

// stableInventory reloads an inventory that has changed. While an editor saves a file, the
// file may be missing or incomplete for a moment. So the inventory is reloaded until it is stable.
func stableInventory(ctx context.Context, known *inventory.Inventory) (*inventory.Inventory, error) {
	const pause, most = 50 * time.Millisecond, 40
	inv, err := known.Reload(ctx)
	for range most {
		if stopped := wait.Sleep(ctx, pause); stopped != nil {
			return nil, stopped
		}
		if err == nil && !inv.Changed() {
			break
		}
		inv, err = known.Reload(ctx)
	}
	return inv, err
}

// entryForNewMember returns the entry that the inventory would have for a host if it were added. Unless
// its host_vars set etcd_seq, the host gets a number that is not used by the inventory, a
// member, a certificate, or an earlier host of the same command.
func (s *Observer) entryForNewMember(ctx context.Context, loaded *view.ParsedInventory, name string, seq int) (newMemberEntry, error) {
	g := loaded.Group
	if h, ok := g.Host(name); ok && (h.HasSeq || !g.IsSet(varname.Seq)) {
		return newMemberEntry{Host: h}, nil
	}
	numbered := func(member string) (int, bool) {
		rest, ok := strings.CutPrefix(member, g.Cluster+"-")
		n, err := strconv.Atoi(rest)
		return n, ok && err == nil
	}
	used := func(member string) {
		if n, ok := numbered(member); ok {
			seq = max(seq, n+1)
		}
	}
	members := s.LastObservation().Members
	for _, m := range members {
		used(m.Name)
	}
	// If etcdrill edits the inventory, it records the number there before it issues a
	// certificate. A certificate with an unrecorded number then belongs to an earlier member
	// on that host.
	there, pending := view.MemberByPeerURL(members, g.PeerURL(inventory.Host{Name: name, PeerPort: g.PeerPort}))
	pending = pending && s.Edit != "" && s.Edit != "edit"
	// A certificate that an external CA has signed for this host is meant for it, so its
	// number is reused. Otherwise each new certificate would raise the number, and require
	// another certificate.
	if _, err := s.Keys(g).Load(); errors.Is(err, pki.ErrHalfCA) {
		pending = true
	}
	for _, n := range s.issuedCertNames() {
		if own, ok := s.issuedSeq(n, g.Cluster, name); ok && pending {
			seq = own // the host is being added, and already has this number
			break
		}
		used(n)
	}
	if own, ok := numbered(there.Name); ok {
		seq = own // added from another admin host; the member's name has the number
	}
	return resolveNewMember(ctx, loaded, name, seq)
}

// resolveNewMember resolves the inventory's settings for a host as a member with the etcd_seq seq.
func resolveNewMember(ctx context.Context, l *view.ParsedInventory, name string, seq int) (newMemberEntry, error) {
	if m, ok := l.PlannedMembers.Load(newMemberKey{name, seq}); ok {
		return m.(newMemberEntry), nil
	}
	inv, err := l.Inventory.Plan(ctx, l.Group.Name, name, seq)
	if ctx.Err() != nil {
		return newMemberEntry{}, ctx.Err()
	} else if err != nil { // not a valid host name; the procedure refuses it
		inv = l.Inventory
	}
	m := newMemberEntry{Host: inv.Host(name)}
	if !m.HasSeq && l.Group.IsSet(varname.Seq) {
		m.Seq, m.HasSeq = seq, true
	}
	for _, f := range inv.Lint(l.Group.Name) {
		known := func(o inventory.Finding) bool { return o.File == f.File && o.Text == f.Text && o.Level == f.Level }
		if f.Level == inventory.Fault && view.CheckHostName(name) == nil && !slices.ContainsFunc(l.Findings, known) {
			m.errors = append(m.errors, f)
		}
	}
	l.PlannedMembers.Store(newMemberKey{name, seq}, m)
	return m, nil
}

// issuedSeq returns the etcd_seq in a member name, if that member's certificate was issued to
// host.
func (s *Observer) issuedSeq(member, cluster, host string) (int, bool) {
	p, err := pki.DirAt(s.PKI).LoadPair(member)
	if err != nil {
		return 0, false
	}
	rest, ok := strings.CutPrefix(member, cluster+"-")
	seq, err := strconv.Atoi(rest)
	return seq, ok && err == nil && pki.IssuedTo(p.CertPEM, host)
}
