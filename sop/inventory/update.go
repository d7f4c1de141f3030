package inventory

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
)

// A Change is an edit of one inventory file, for Write or Diff.
type Change struct {
	Path          string
	Before, After []byte
}

// Add gives the inventory as it is with one more host in a group. It writes
// nothing: see Changes. The host goes into the last file that lists hosts of the
// group, as AddHost puts it there, and has its host_vars. If only other hosts of the group
// have etcd_safeguard: true or etcd_clean: false, the new entry gets that too. Errors are ErrNoGroup,
// and ErrByHand with what to add where the source cannot be edited.
func (v *Inventory) Add(ctx context.Context, group, host string, seq int) (*Inventory, error) {
	return v.AddNamed(ctx, group, host, seq, "")
}

// AddNamed is Add for a host whose member name is known. If the group's hosts have
// etcd_member_name instead of etcd_seq, the new host gets that variable too.
func (v *Inventory) AddNamed(ctx context.Context, group, host string, seq int, member string) (*Inventory, error) {
	a := v.addition(group, host, seq, member)
	after, err := v.withEntry(ctx, a)
	if err != nil || after == v {
		return after, err
	}
	a.protections = after.missingProtections(group, host)
	if len(a.protections) == 0 {
		return after, nil
	}
	return v.withEntry(ctx, a)
}

func (v *Inventory) withEntry(ctx context.Context, a addition) (*Inventory, error) {
	files, err := v.filesWith(a)
	if err != nil {
		return nil, fmt.Errorf("add host %s to group %s: %w", a.host, a.group, err)
	}
	if files == nil {
		return v, nil
	}
	return v.with(ctx, files, append(slices.Clip(v.origin.planned), a))
}

// Plan is Add for finding out what applies to a host that is about to be added:
// it also works where no file can be edited.
func (v *Inventory) Plan(ctx context.Context, group, host string, seq int) (*Inventory, error) {
	a := v.addition(group, host, seq, "")
	files, _ := v.filesWith(a) // Add reports what is wrong
	return v.with(ctx, files, append(slices.Clip(v.origin.planned), a))
}

// Remove gives the inventory as it is without a host in a group, in whichever
// files list it there. It writes nothing: see Changes. Errors are ErrNoGroup,
// ErrLastHost and ErrByHand.
func (v *Inventory) Remove(ctx context.Context, group, host string) (*Inventory, error) {
	for { // again, since a key that stands twice hides its first mention
		files, err := v.filesWithout(group, host)
		if err != nil {
			return nil, fmt.Errorf("remove host %s from group %s: %w", host, group, err)
		}
		if len(files) == 0 {
			return v, nil
		}
		planned := slices.DeleteFunc(slices.Clone(v.origin.planned), func(p addition) bool { return p.host == host })
		if v, err = v.with(ctx, files, planned); err != nil {
			return nil, err
		}
	}
}

// Changes lists the files in which an inventory from Add or Remove differs from
// the one that it was made from.
func (v *Inventory) Changes(from *Inventory) []Change {
	var changes []Change
	for _, s := range v.sources {
		if before := from.origin.files[s.path]; !bytes.Equal(before, s.content) {
			changes = append(changes, Change{s.path, before, s.content})
		}
	}
	return changes
}

// FilesOf names the inventory files that list hosts of a group.
func (v *Inventory) FilesOf(group string) []string {
	var paths []string
	for _, e := range v.hostsOf(group) {
		paths = append(paths, e.source.path)
	}
	return slices.Compact(paths)
}

func (v *Inventory) with(ctx context.Context, files map[string][]byte, planned []addition) (*Inventory, error) {
	o := v.origin
	o.files, o.planned = maps.Clone(o.files), planned
	maps.Copy(o.files, files)
	return o.load(ctx)
}

// filesWith gives the file that changes when a host is added; nil where the group
// has it already.
func (v *Inventory) filesWith(a addition) (map[string][]byte, error) {
	name := a.group
	v.mu.Lock()
	defer v.mu.Unlock()
	g, ok := v.groups[name]
	if !ok {
		return nil, v.noGroup(name)
	}
	if there, err := v.checkAdd(a); there || err != nil {
		return nil, err
	}
	// The file with the group's last host, else one that declares the group.
	var s *source
	for _, candidate := range v.sources {
		if candidate.file == g.at.file {
			s = candidate
		}
	}
	for _, e := range g.entries {
		if e.source.format != formatPlanned && (s == nil || e.source.readOnly() == "" || len(v.hostsIn(g, s)) == 0) {
			s = e.source
		}
	}
	if s == nil {
		s = v.sources[0]
	}
	if why := s.readOnly(); why != "" {
		line := a.flow(true)
		if s.format == formatINI {
			line = a.ini()
		}
		return nil, fmt.Errorf("%w: %s %s; add to the hosts of group %s: %s", ErrByHand, s.path, why, name, line)
	}
	after, err := s.add(a)
	if err != nil {
		return nil, s.named(err)
	}
	return map[string][]byte{s.path: after}, nil
}

// hostsIn lists the hosts that one source puts into a group.
func (v *Inventory) hostsIn(g *group, s *source) []entry {
	return slices.DeleteFunc(slices.Clone(g.entries), func(e entry) bool { return e.source != s })
}

// checkAdd reports whether the group has the host already, or why it cannot get it.
func (v *Inventory) checkAdd(a addition) (there bool, err error) {
	group, host, seq := a.group, a.host, a.seq
	if !isIP(host) && !namePattern.MatchString(host) {
		return false, fmt.Errorf("%q is neither an IP nor a host name", host)
	}
	if seq < 0 || seq > maxSeq {
		return false, fmt.Errorf("etcd_seq %d is out of range", seq)
	}
	for _, e := range v.hostsOf(group) {
		n, has := v.hostVars(e.host).seq()
		switch same := sameHost(e.host, host); {
		case same && (has || !a.numbered):
			return true, nil
		case same:
			return false, e.source.named(byHand(e.key.Line, "it is in the inventory without a valid etcd_seq; set its etcd_seq: %d", seq))
		case has && n == seq:
			return false, fmt.Errorf("etcd_seq %d is taken by host %s on %s", seq, e.host, e.at())
		}
	}
	return false, nil
}

// filesWithout gives the files that change when a host is removed.
func (v *Inventory) filesWithout(name, host string) (map[string][]byte, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if _, ok := v.groups[name]; !ok {
		return nil, v.noGroup(name)
	}
	var found []entry
	others := false
	for _, below := range v.below(name) {
		for _, e := range v.groups[below].entries {
			if sameHost(e.host, host) {
				found = append(found, e)
			} else {
				others = true
			}
		}
	}
	if len(found) > 0 && !others {
		return nil, fmt.Errorf("%s: %w", found[0].at(), ErrLastHost)
	}
	if advice := v.manualRemoval(name, host); advice != "" {
		return nil, fmt.Errorf("%w: %s", ErrByHand, advice)
	}
	files := map[string][]byte{}
	for _, e := range found {
		s := *e.source
		if why := s.readOnly(); why != "" {
			return nil, fmt.Errorf("%w: %s %s; remove %s from group %s", ErrByHand, s.path, why, e.host, e.group)
		}
		if e.ranged {
			return nil, s.named(byHand(e.key.Line, "it is part of the range %s; write the range without %s", e.key.Value, e.host))
		}
		if edited, ok := files[s.path]; ok {
			s.content = edited
		}
		g := v.groups[e.group]
		after, err := s.remove(e.group, e.host, len(v.hostsIn(g, e.source)) < len(g.entries) || !v.numbered(name))
		if needed, _ := v.neededElsewhere(name, e); needed && err == nil {
			after, err = addToINI(after, "all", string(bytes.TrimSpace(splitLines(e.source.content).text(e.key.Line))), true)
		}
		if err != nil {
			return nil, s.named(err)
		}
		if bytes.Equal(after, e.source.content) {
			return nil, s.named(byHand(e.key.Line, "etcdrill cannot edit the way the host is written; remove %s", e.host))
		}
		files[s.path] = after
	}
	return files, nil
}

// readOnly says why a source cannot be edited; "" where it can.
func (s *source) readOnly() string {
	switch {
	case s.format == formatDynamic:
		return "is a dynamic inventory"
	case s.format == formatPlanned:
		return "does not list the host yet"
	case isEncrypted(s.content):
		return "is encrypted with Ansible Vault"
	}
	return ""
}

// named puts the file into an error about one of its lines.
func (s *source) named(err error) error {
	if s.file == "" {
		return err
	}
	return fmt.Errorf("%s: %w", s.file, err)
}

func (s *source) add(a addition) ([]byte, error) {
	if s.format == formatINI {
		return addToINI(s.content, a.group, a.ini(), !a.numbered)
	}
	e, err := newEditor(s.content, a.group)
	if err == nil && !a.numbered {
		e, err = newEditor(e.withHostsKey(), a.group)
	}
	if err != nil {
		return nil, err
	}
	return e.add(a)
}

// remove takes out one mention of a host. With elsewhere, the group has
// hosts in other places too, so this one may be left without any.
func (s *source) remove(group, host string, elsewhere bool) ([]byte, error) {
	if s.format == formatINI {
		return removeFromINI(s.content, group, host)
	}
	e, err := newEditor(s.content, group)
	if err != nil {
		return nil, err
	}
	return e.remove(host, elsewhere)
}
