package sop

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/pki"
)

// An InventoryFile is the inventory as a file or directory.
type InventoryFile struct {
	Path     string
	Content  []byte // nil for a directory
	Edit     string // how to apply changes: edit, patch or none
	Unwrites string // why it is not writable; empty if it is
	Faults   []string
	Warnings []inventory.Finding // includes notes

	unresolved []string // those Faults that leave a value unknown
	loaded     *loadedInventory
}

// A loadedInventory is a parsed inventory, with the values derived from it.
type loadedInventory struct {
	inv      *inventory.Inventory
	group    *inventory.Group
	findings []inventory.Finding
	planned  sync.Map // newMember by newMemberKey
}

type newMemberKey struct {
	name string
	seq  int
}

// A newMember is the entry that the inventory would have for a host that it does not list yet.
type newMember struct {
	inventory.Host
	faults []inventory.Finding // errors that adding the host would introduce
}

// source returns the parsed inventory. A View that was not created by a Site has only Content.
func (f InventoryFile) source() (*inventory.Inventory, error) {
	if f.loaded != nil {
		return f.loaded.inv, nil
	}
	return inventory.Parse(f.Path, f.Content)
}

func (f *InventoryFile) add(findings []inventory.Finding) {
	for _, finding := range findings {
		if finding.Level != inventory.Fault {
			f.Warnings = append(f.Warnings, finding)
			continue
		}
		if f.Faults = append(f.Faults, finding.String()); finding.Unresolved {
			f.unresolved = append(f.unresolved, finding.String())
		}
	}
}

// readInventory checks the inventory's files at every observation, and reads them
// again when they have changed.
func (s *Site) readInventory(ctx context.Context, v *View, scope Scope) error {
	err := s.fillInventory(ctx, v, scope)
	if err != nil && ctx.Err() == nil {
		return fmt.Errorf("%w: %w", ErrInventory, err)
	}
	return err
}

func (s *Site) fillInventory(ctx context.Context, v *View, scope Scope) error {
	last := s.last()
	loaded, err := s.currentInventory(ctx, cmp.Or(last.Inventory.loaded, s.preloaded))
	if err != nil {
		return err
	}
	if !scope.AllHosts && last.knowsSubjects(scope.Subjects) && loaded == last.Inventory.loaded {
		v.Wanted, v.Newcomers, v.Inventory = last.Wanted, last.Newcomers, last.Inventory
		return nil
	}
	v.Wanted = *loaded.group
	v.Inventory = InventoryFile{Path: s.Inventory, Content: loaded.inv.Bytes(), Edit: cmp.Or(s.Edit, "edit"), loaded: loaded}
	v.Inventory.add(loaded.findings)
	if last.Inventory.loaded != nil && len(last.Inventory.unresolved) == 0 && len(v.Inventory.unresolved) > 0 {
		// A running plan must not continue with defaults in place of the unknown values.
		return fmt.Errorf("the inventory has changed and now has unknown values: %s", strings.Join(v.Inventory.unresolved, "; "))
	}
	least := loaded.group.NextSeq()
	for _, name := range scope.Subjects {
		h, err := s.newcomer(ctx, loaded, name, least)
		if err != nil {
			return err
		}
		v.Newcomers, least = append(v.Newcomers, h.Host), max(least, h.Seq+1)
		v.Inventory.add(h.faults)
	}
	if scope.Write && v.Inventory.Edit == "edit" {
		for _, path := range loaded.inv.FilesOf(s.Group) {
			if err := inventory.CheckWritable(path); err != nil {
				v.Inventory.Unwrites = err.Error()
			}
		}
	}
	return nil
}

// currentInventory returns known, or reloads the inventory if its files have changed.
func (s *Site) currentInventory(ctx context.Context, known *loadedInventory) (*loadedInventory, error) {
	var inv *inventory.Inventory
	var err error
	switch {
	case known != nil && !known.inv.Changed():
		return known, nil
	case known != nil:
		inv, err = s.settledInventory(ctx, known.inv)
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
	g, err := inv.Group(s.Group)
	if err = cmp.Or(err, ctx.Err()); err != nil {
		return nil, err
	}
	return &loadedInventory{inv: inv, group: g, findings: inv.Lint(s.Group)}, nil
}

// settledInventory reloads an inventory that has changed. While an editor saves a file, the
// file may be missing or incomplete for a moment. So unless this run made the change, the
// inventory is reloaded until it is stable.
func (s *Site) settledInventory(ctx context.Context, known *inventory.Inventory) (*inventory.Inventory, error) {
	const pause, most = 50 * time.Millisecond, 40
	s.mu.Lock()
	edited := s.edited
	s.mu.Unlock()
	inv, err := known.Reload(ctx)
	if err == nil && edited != nil && len(inv.Changes(edited)) == 0 && len(inv.Changes(known)) > 0 {
		return inv, nil
	}
	for range most {
		if stopped := sleep(ctx, pause); stopped != nil {
			return nil, stopped
		}
		if err == nil && !inv.Changed() {
			break
		}
		inv, err = known.Reload(ctx)
	}
	return inv, err
}

// newcomer returns the entry that the inventory would have for a host if it were added. Unless
// its host_vars set etcd_seq, the host gets a number that is not used by the inventory, a
// member, a certificate, or an earlier host of the same command.
func (s *Site) newcomer(ctx context.Context, loaded *loadedInventory, name string, seq int) (newMember, error) {
	g := loaded.group
	if h, ok := g.Host(name); ok && (h.HasSeq || !g.IsSet("etcd_seq")) {
		return newMember{Host: h}, nil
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
	members := s.last().Members
	for _, m := range members {
		used(m.Name)
	}
	// If etcdrill edits the inventory, it records the number there before it issues a
	// certificate. A certificate with an unrecorded number then belongs to an earlier member
	// on that host.
	there, pending := memberAt(members, g.PeerURL(inventory.Host{Name: name, PeerPort: g.PeerPort}))
	pending = pending && s.Edit != "" && s.Edit != "edit"
	// A certificate that an external CA has signed for this host is meant for it, so its
	// number is reused. Otherwise each new certificate would raise the number, and require
	// another certificate.
	if _, err := s.PKI.Load(); errors.Is(err, pki.ErrHalfCA) {
		pending = true
	}
	for _, n := range s.certNames() {
		if own, ok := s.issuedTo(n, g.Cluster, name); ok && pending {
			seq = own // the host is being added, and already has this number
			break
		}
		used(n)
	}
	if own, ok := numbered(there.Name); ok {
		seq = own // added from another admin host; the member's name has the number
	}
	return loaded.plan(ctx, name, seq)
}

// plan resolves the inventory's settings for a host as a member with the etcd_seq seq.
func (l *loadedInventory) plan(ctx context.Context, name string, seq int) (newMember, error) {
	if m, ok := l.planned.Load(newMemberKey{name, seq}); ok {
		return m.(newMember), nil
	}
	inv, err := l.inv.Plan(ctx, l.group.Name, name, seq)
	if ctx.Err() != nil {
		return newMember{}, ctx.Err()
	} else if err != nil { // not a valid host name; the procedure refuses it
		inv = l.inv
	}
	m := newMember{Host: inv.Host(name)}
	if !m.HasSeq && l.group.IsSet("etcd_seq") {
		m.Seq, m.HasSeq = seq, true
	}
	for _, f := range inv.Lint(l.group.Name) {
		known := func(o inventory.Finding) bool { return o.File == f.File && o.Text == f.Text && o.Level == f.Level }
		if f.Level == inventory.Fault && validHost(name) == nil && !slices.ContainsFunc(l.findings, known) {
			m.faults = append(m.faults, f)
		}
	}
	l.planned.Store(newMemberKey{name, seq}, m)
	return m, nil
}

// issuedTo returns the etcd_seq in a member name, if that member's certificate was issued to
// host.
func (s *Site) issuedTo(member, cluster, host string) (int, bool) {
	p, err := s.PKI.LoadPair(member)
	if err != nil {
		return 0, false
	}
	rest, ok := strings.CutPrefix(member, cluster+"-")
	seq, err := strconv.Atoi(rest)
	return seq, ok && err == nil && pki.IssuedTo(p.CertPEM, host)
}
