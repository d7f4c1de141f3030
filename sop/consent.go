package sop

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
)

// consentName is the safeguard that a human is.
const consentName = "consent"

// Agreement asks a human for consent.
type Agreement struct {
	// Given is the code that came with the command; empty when none did.
	Given string
	// In is the terminal to ask at; nil when there is none.
	In io.Reader
	// Out is where what is at stake is shown.
	Out io.Writer
}

// Ask shows what is at stake and takes the code. Anything but the right code is
// a refusal. It ends with ctx; a line that is typed after that goes unread.
func (a Agreement) Ask(ctx context.Context, c Consent) error {
	var b strings.Builder
	fmt.Fprintf(&b, "This will %s:\n", c.Verb)
	for _, s := range c.Shown {
		b.WriteString(wrap("  ", "    ", Plain(s, a.In == nil)))
	}
	if _, err := io.WriteString(a.Out, b.String()); err != nil {
		return fmt.Errorf("%w: nobody watches any more: %w", ErrInterrupted, err)
	}
	const needed = "the code of what is to be lost, which is the cluster's ID where it has one"
	no := func(found string) error {
		return &Refusal{Safeguard: consentName, Found: found, Needed: needed, Show: shows[consentName]}
	}
	switch {
	case c.Code == "":
		return no("there is no code, so nobody can agree")
	case a.Given == c.Code:
		return nil
	case a.Given != "":
		// The right code is not told to whoever came with a wrong one: that is
		// how the wrong cluster is destroyed.
		return &Refusal{Safeguard: consentName, Found: fmt.Sprintf("-confirm=%s is not the code of what is here", a.Given),
			Needed: needed, Show: shows[consentName], Hint: "is this the right inventory? -plan shows the code"}
	case a.In == nil:
		return no("nobody is at a terminal to agree")
	}
	fmt.Fprintf(a.Out, "To agree, type the code %s: ", c.Code)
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
			return no("nothing was typed")
		}
		if s := strings.TrimSpace(got.text); s != c.Code {
			return no(fmt.Sprintf("%q was typed", s))
		}
	}
	return nil
}

// ByHand tells the command that comes with consent.
func (c Consent) ByHand(command string) string {
	if c.Code == "" {
		return command + "   # it tells the code, which only root can see, and waits for it"
	}
	return command + " -confirm=" + c.Code
}

// Consent is what a human has to agree to before data is set aside or deleted.
type Consent struct {
	Verb string // "set aside", "delete"
	// Code is what has to be typed: the cluster ID in hex, or where none can be
	// had a code that the plan shows. It is empty where only root could tell it.
	Code string
	// Shown tells what is at stake, one line each.
	Shown []string
}

// consent tells a human what is at stake. The code to type is the ID of the
// cluster that is there, from its members or from the logs on disk.
func (v View) consent(verb, command string) *Consent {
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
		hidden = hidden || v.hiddenOn(h.Name, dataDirs(h)...) != nil
		if v.lacksData(h.Name) {
			lacking = append(lacking, fmt.Sprintf("NO DATA: a member has run on %s, and nothing of it is in %s: is the disk mounted?", h.Name, strings.Join(dataDirs(h), ", ")))
		}
		var used int64
		for _, path := range dataDirs(h) {
			d := hv.Facts.Dirs[path]
			used += d.UsedBytes
			if who, err := Identify(d.WALHead); err == nil {
				add(who.Cluster)
			}
		}
		size := Bytes(used)
		if !hv.Reachable() { // which is not to be taken for a host that has nothing
			size = "not reached: what it has stays"
		}
		where = append(where, fmt.Sprintf("%s (%s)", h.Name, size))
		names = append(names, h.Name)
	}
	add(v.Admin.ClusterID)
	c.Shown = append(c.Shown, "inventory: "+v.Inventory.Path, "hosts: "+strings.Join(where, ", "))
	c.Shown = append(c.Shown, lacking...)
	for _, m := range v.Members {
		c.Shown = append(c.Shown, fmt.Sprintf("member: %s %s %s", ID(m.ID), m.Name, strings.Join(m.PeerURLs, ",")))
	}
	for _, id := range ids {
		c.Shown = append(c.Shown, "cluster ID: "+ID(id))
	}
	for _, l := range v.Looks {
		if l.Dependents != nil {
			c.Shown = append(c.Shown, l.Dependents.Lines()...)
			break
		}
	}
	switch {
	case len(ids) == 1:
		c.Code = ID(ids[0])
	case !hidden: // else the data may tell an ID to those who can read it
		c.Code = Digest(command + v.Inventory.Path + fmt.Sprint(ids, names))
	}
	return c
}
