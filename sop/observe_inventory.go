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
	Edit     string // edit, patch or none: what to do with it
	Unwrites string // why it cannot be written; empty when it can
	Faults   []string
	Warnings []inventory.Finding // notes too

	unresolved []string // those Faults that leave a value unknown
	loaded     *loadedInventory
}

// A loadedInventory is one reading of the inventory, with what follows from it.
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

// newMember is what the inventory would say of a host that it does not have yet.
type newMember struct {
	inventory.Host
	faults []inventory.Finding // that it would add
}

// source is the inventory itself. A View that no Site has made has only Content.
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
	loaded, err := s.currentInventory(ctx, last.Inventory.loaded)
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
		// A plan that is under way must not go on with defaults in their place.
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

// currentInventory gives the known inventory, unless its files have changed.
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

// settledInventory reads an inventory that has changed. An editor that saves a file
// takes it away for a moment, or has written a part of it, so a change that is not
// this run's own is read until it stays.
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

// newcomer gives what the inventory would say of a host if it were added. Unless its
// host_vars give it an etcd_seq, it gets one that nobody had: neither the inventory,
// nor a member, nor a certificate, nor a host that is named before it.
func (s *Site) newcomer(ctx context.Context, loaded *loadedInventory, name string, seq int) (newMember, error) {
	g := loaded.group
	if h, ok := g.Host(name); ok && h.HasSeq {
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
	// Where the inventory is ours to edit, it has the number before a certificate
	// does; a certificate without it is of an earlier member on that host.
	there, pending := memberAt(members, g.PeerURL(inventory.Host{Name: name, PeerPort: g.PeerPort}))
	pending = pending && s.Edit != "" && s.Edit != "edit"
	// What somebody else has signed for this host is meant for it, and the number
	// with it; else each certificate that comes would ask for another.
	if _, err := s.PKI.Load(); errors.Is(err, pki.ErrHalfCA) {
		pending = true
	}
	for _, n := range s.certNames() {
		if own, ok := s.issuedTo(n, g.Cluster, name); ok && pending {
			seq = own // it is being added, and the number is its own
			break
		}
		used(n)
	}
	if own, ok := numbered(there.Name); ok {
		seq = own // it was added from another admin host, and bears its number
	}
	return loaded.plan(ctx, name, seq)
}

// plan resolves a host as a member with a number.
func (l *loadedInventory) plan(ctx context.Context, name string, seq int) (newMember, error) {
	if m, ok := l.planned.Load(newMemberKey{name, seq}); ok {
		return m.(newMember), nil
	}
	inv, err := l.inv.Plan(ctx, l.group.Name, name, seq)
	if ctx.Err() != nil {
		return newMember{}, ctx.Err()
	} else if err != nil { // it is no name of a host, which the procedure refuses
		inv = l.inv
	}
	m := newMember{Host: inv.Host(name)}
	if !m.HasSeq {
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

// issuedTo gives the etcd_seq under which a certificate was issued to a host.
func (s *Site) issuedTo(member, cluster, host string) (int, bool) {
	p, err := s.PKI.LoadPair(member)
	if err != nil {
		return 0, false
	}
	rest, ok := strings.CutPrefix(member, cluster+"-")
	seq, err := strconv.Atoi(rest)
	return seq, ok && err == nil && pki.IssuedTo(p.CertPEM, host)
}
