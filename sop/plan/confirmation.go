package plan

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Agreement asks the user for confirmation.
type Agreement struct {
	// Given is the confirmation code from the command line. It is empty if there was none.
	Given string
	// In is the terminal to read the code from. It is nil if there is none.
	In io.Reader
	// Out is where the affected data is listed.
	Out io.Writer
}

// Ask shows what would be lost and reads the confirmation code. Anything but the right
// code is a refusal. Ask returns when ctx ends, and ignores a line that is typed later.
func (a Agreement) Ask(ctx context.Context, c Consent) error {
	var b strings.Builder
	fmt.Fprintf(&b, "This will %s:\n", c.Verb)
	for _, s := range c.Lines() {
		b.WriteString(textfmt.WrapText("  ", "    ", textfmt.Plain(s, a.In == nil)))
	}
	if _, err := io.WriteString(a.Out, b.String()); err != nil {
		return fmt.Errorf("%w: the output cannot be written: %w", ErrInterrupted, err)
	}
	const needed = "the confirmation code, which is the cluster ID if there is one"
	no := func(found string) error {
		return &Refusal{Safeguard: safeguard.Consent, Found: found, Needed: needed}
	}
	switch {
	case c.Code == "":
		return no("no confirmation code could be determined")
	case a.Given == c.Code:
		return nil
	case a.Given != "":
		// Do not reveal the right code after a wrong one. The user might retry with it and
		// destroy the wrong cluster.
		return &Refusal{Safeguard: safeguard.Consent, Found: fmt.Sprintf("-confirm=%s does not match the confirmation code for this cluster", a.Given),
			Needed: needed, Hint: advice.Say("check that this is the right inventory; -plan -sudo shows the code")}
	case a.In == nil:
		return no("there is no terminal to ask for confirmation")
	}
	fmt.Fprintf(a.Out, "To confirm, type the code %s: ", c.Code)
	type answer struct {
		text string
		err  error
	}
	typed := make(chan answer, 1)
	go func() {
		s, err := bufio.NewReader(a.In).ReadString('\n')
		typed <- answer{s, err}
	}()
	select {
	case <-ctx.Done():
		fmt.Fprintln(a.Out)
		return ctx.Err()
	case got := <-typed:
		if got.err != nil && got.text == "" {
			fmt.Fprintln(a.Out)
			return no("no code was typed")
		}
		if s := strings.TrimSpace(got.text); s != c.Code {
			return no(fmt.Sprintf("%q was typed, which is not the code", s))
		}
	}
	return nil
}

// ByHand returns the command with the confirmation code.
func (c Consent) ByHand(command string) string {
	if c.Code == "" {
		return command + "   # prints the confirmation code (reading it needs root) and asks for it"
	}
	return command + " -confirm=" + c.Code
}

// Consent is what the user has to confirm before data is set aside or deleted.
type Consent struct {
	Verb string // "set aside" or "delete"
	// Code is the confirmation code: the cluster ID in hex or, if there is none, a code
	// that the plan shows. It is empty if only root could read it.
	Code string
	// Shown lists what is affected, one line each.
	Shown []advice.Note
}

// Show adds lines to what is shown.
func (c *Consent) Show(lines ...string) { c.Shown = slices.Concat(c.Shown, advice.NewNotes(lines...)) }

// Lines returns the text of what is shown.
func (c Consent) Lines() []string { return textfmt.Strings(c.Shown) }

// ConsentFor describes the affected data for the user to confirm. The confirmation code is the ID
// of the existing cluster, read from its members or from the WALs on disk.
func ConsentFor(v view.View, verb, command string) *Consent {
	c := &Consent{Verb: verb}
	var ids []uint64
	add := func(id uint64) {
		if id != 0 && !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	add(v.ClusterID())
	var where, names, lacking []string
	var hidden bool
	for _, h := range v.Wanted.Hosts {
		hv, _ := v.Host(h.Name)
		hidden = hidden || view.CheckReadableOn(v, h.Name, view.DataDirs(h)...) != nil
		if LacksData(v, h.Name) {
			lacking = append(lacking, fmt.Sprintf("NO DATA: %s is set up for a member, but %s contains no data; if that member has ever served, check that the disk is mounted", h.Name, strings.Join(view.DataDirs(h), ", ")))
		}
		var used int64
		for _, path := range view.DataDirs(h) {
			d := hv.Facts.Dirs[path]
			used += d.UsedBytes
			if who, err := view.Identify(d.WALHead); err == nil {
				add(who.Cluster)
			}
		}
		size := textfmt.Bytes(used)
		if !hv.Reachable() { // do not show it as a host without data
			size = "unreachable: its data is not touched"
		}
		where = append(where, fmt.Sprintf("%s (%s)", h.Name, size))
		names = append(names, h.Name)
	}
	add(v.Admin.ClusterID)
	c.Show("inventory: "+v.Inventory.Path, "hosts: "+strings.Join(where, ", "))
	c.Show(lacking...)
	for _, m := range v.Members {
		c.Show(fmt.Sprintf("member: %s %s %s", view.ID(m.ID), m.Name, strings.Join(m.PeerURLs, ",")))
	}
	for _, id := range ids {
		c.Show("cluster ID: " + view.ID(id))
	}
	for _, l := range v.Looks {
		if l.Dependents != nil {
			c.Show(l.Dependents.Lines()...)
			if len(view.RivalCopies(v)) > 0 {
				c.Show("counted on: " + l.Host + " only; other hosts have other data")
			}
			break
		}
	}
	switch {
	case len(ids) == 1:
		c.Code = view.ID(ids[0])
	case !hidden: // otherwise the unreadable data may contain an ID
		c.Code = Digest(command + v.Inventory.Path + fmt.Sprint(ids, names))
	}
	return c
}

// LacksData reports whether a host is set up to start a member but has none of its data. The
// disk may be lost or not mounted. The files that createCluster wrote for a member that has
// not started yet do not count.
func LacksData(v view.View, name string) bool {
	hv, _ := v.Host(name)
	c, err := view.InstallationOn(v, hv.Name).Configured()
	if err != nil || hv.Facts.Units[v.UnitName(name)].Enabled != "enabled" || len(view.WALHead(hv.Facts, v.Spec(name))) > 0 {
		return false
	}
	own := slices.ContainsFunc(c.Initial, func(p config.Peer) bool { return v.HostOf(view.Member{PeerURLs: []string{p.URL}}) == name })
	return own && (c.State == config.StateExisting || !config.IsToken(c.Token))
}
