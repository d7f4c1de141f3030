package sop

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/pki"
)

// readInventory reads the file at every look, and thinks about it anew when it
// has changed.
func (s *Site) readInventory(ctx context.Context, v *View, scope Scope) error {
	last := s.last()
	content, err := s.inventoryText(ctx, last.Inventory.Content)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrInventory, err)
	}
	if !scope.AllHosts && last.knowsSubjects(scope.Subjects) && bytes.Equal(last.Inventory.Content, content) {
		v.Wanted, v.Newcomers, v.Inventory = last.Wanted, last.Newcomers, last.Inventory
		return nil
	}
	inv, err := inventory.Parse(s.Inventory, content)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrInventory, err)
	}
	g, err := inv.Group(s.Group)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrInventory, err)
	}
	v.Wanted = *g
	if v.Newcomers, err = s.newcomers(content, g, scope.Subjects); err != nil {
		return fmt.Errorf("%w: %w", ErrInventory, err)
	}
	v.Inventory = InventoryFile{Path: s.Inventory, Content: content, Edit: s.Edit}
	if v.Inventory.Edit == "" {
		v.Inventory.Edit = "edit"
	}
	for _, f := range append(inv.Lint(s.Group), inv.Beside(s.Group)...) {
		if f.Level == inventory.Fault {
			v.Inventory.Faults = append(v.Inventory.Faults, f.String())
		} else {
			v.Inventory.Warnings = append(v.Inventory.Warnings, f)
		}
	}
	if scope.Write && v.Inventory.Edit == "edit" {
		if err := inventory.CheckWritable(s.Inventory); err != nil {
			v.Inventory.Unwrites = err.Error()
		}
	}
	return nil
}

// inventoryText reads the file. Who saves it in an editor takes it away for a moment,
// or has written a part of it: what is neither as it was known nor as this run left it is
// read until it stays.
func (s *Site) inventoryText(ctx context.Context, known []byte) ([]byte, error) {
	const pause, most = 50 * time.Millisecond, 40
	s.mu.Lock()
	edited := s.edited
	s.mu.Unlock()
	as := func(content, was []byte) bool { return was != nil && bytes.Equal(content, was) }
	content, err := os.ReadFile(s.Inventory)
	for try := 0; known != nil && (err != nil || !as(content, known) && !as(content, edited)) && try < most; try++ {
		if stopped := sleep(ctx, pause); stopped != nil {
			return nil, stopped
		}
		before := content
		if content, err = os.ReadFile(s.Inventory); err == nil && as(content, before) {
			break
		}
	}
	return content, err
}

// newcomers tells what the inventory would say of hosts that it does not have
// yet, were they added in this order.
func (s *Site) newcomers(content []byte, g *inventory.Group, names []string) ([]inventory.Host, error) {
	var all []inventory.Host
	least := g.NextSeq()
	for _, name := range names {
		h, err := s.newcomer(content, g, name, least)
		if err != nil {
			return nil, err
		}
		all, least = append(all, h), max(least, h.Seq+1)
	}
	return all, nil
}

// newcomer tells it of one. Its etcd_seq is one that nobody had: neither the
// inventory, nor a member, nor a certificate, nor who is named before it.
func (s *Site) newcomer(content []byte, g *inventory.Group, name string, seq int) (inventory.Host, error) {
	if h, ok := g.Host(name); ok && h.HasSeq {
		return h, nil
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
	edited, err := inventory.AddHost(content, g.Name, name, seq)
	if err != nil {
		// It cannot be added to this file; what is common to all hosts still
		// holds for it, and the edit itself will say what is wrong.
		inv, err := inventory.Parse(s.Inventory, content)
		if err != nil {
			return inventory.Host{}, err
		}
		h := inv.Host(name)
		h.Seq, h.HasSeq, h.ClientPort, h.PeerPort, h.DataDir, h.WALDir = seq, true, g.ClientPort, g.PeerPort, g.DataDir, g.WALDir
		return h, nil
	}
	inv, err := inventory.Parse(s.Inventory, edited)
	if err != nil {
		return inventory.Host{}, err
	}
	return inv.Host(name), nil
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
