package plan

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A Refusal is the error of a safeguard that does not hold.
type Refusal struct {
	Safeguard string // the safeguard's name, as used with -waive
	Host      string // the host that was checked; empty for the cluster
	Found     string // what was found
	Needed    string // what is required
	Show      string // a command that shows the problem
	Risk      string // the risk of waiving it; empty if it cannot be waived
	Hint      string // what to do instead; commands of etcdrill are between backquotes
	Changed   bool   // the run had already made changes before it was refused

	waivers    []neededWaiver // all that the check needs, this refusal's first
	hasWaivers bool           // the run was given others

	show      advice.Command // see refusal_advice.go
	hint      advice.Text
	hintLines string // the hint as ForCaller has formatted it

	Permanent       bool             // waiting will not fix it
	SigningRequests []SigningRequest // certificates that an external CA has to sign
	IsFailedStep    bool             // a step has failed, and the member that the run had stopped was started again
	HintCommands    []string         // for Text: they carry out the Hint
}

// ErrRefused matches every Refusal in errors.Is.
var ErrRefused = errors.New("refused")

// Error returns the safeguard's name, the host and what was found.
func (r *Refusal) Error() string {
	var b strings.Builder
	if b.WriteString("refused"); r.Safeguard != "" { // a safeguard's own condition does not name it
		b.WriteString(" by safeguard " + r.Safeguard)
	}
	if r.Host != "" {
		b.WriteString(" on " + r.Host)
	}
	b.WriteString(": " + r.Found)
	return b.String()
}

// Is reports whether target is ErrRefused, for errors.Is.
func (r *Refusal) Is(target error) bool { return target == ErrRefused }

// RefusalList holds a safeguard's refusals for several hosts, so that each can be waived
// separately. As a single error, it acts as the first refusal.
type RefusalList []*Refusal

func (r RefusalList) Error() string { return r[0].Error() }
func (r RefusalList) Unwrap() error { return r[0] }

// OrElse returns r as an error, or err if r is empty.
func (r RefusalList) OrElse(err error) error {
	if len(r) == 0 {
		return err
	}
	return r
}

// RefusalsIn returns the refusals in a safeguard's error; none if it is another kind of error.
func RefusalsIn(why error) RefusalList {
	var all RefusalList
	var one *Refusal
	if !errors.As(why, &all) && errors.As(why, &one) {
		return RefusalList{one}
	}
	return all
}

// hostOfFailure returns the host that the error of a safeguard is about, or "".
func hostOfFailure(why error) string {
	if r, isRefusal := errors.AsType[*Refusal](why); isRefusal {
		return r.Host
	}
	if hidden, isHidden := errors.AsType[*view.Hidden](why); isHidden {
		return hidden.Host
	}
	return ""
}

// DescribeFound returns what a safeguard found on each host, without the wording of a refusal, for use
// in warnings and progress messages.
func DescribeFound(why error) string {
	all := RefusalsIn(why)
	if len(all) == 0 {
		return why.Error()
	}
	var texts []string
	for _, r := range all {
		text := r.Found
		if len(all) > 1 {
			text = textfmt.WithHost(r.Host, text)
		}
		if !slices.Contains(texts, text) {
			texts = append(texts, text)
		}
	}
	return strings.Join(texts, "; ")
}

// IsCertainRefusal reports whether an error is a Refusal that waiting will not fix.
func IsCertainRefusal(why error) bool {
	var ref *Refusal
	return errors.As(why, &ref) && ref.Permanent
}

// AsRefusal turns the error of a safeguard into a *Refusal that has the safeguard's name, command and
// risk.
func AsRefusal(v view.View, s Safeguard, why error) error { return refusalOf(v, s, why) }

func refusalOf(v view.View, s Safeguard, why error) *Refusal {
	r := firstRefusalOf(v, s, why)
	r.waivers = waiversOf(s, why)
	return r
}

func firstRefusalOf(v view.View, s Safeguard, why error) *Refusal {
	var r Refusal
	if own, isRefusal := errors.AsType[*Refusal](why); isRefusal {
		r = *own
	} else {
		r = *describeError(s, why)
	}
	r.Safeguard, r.Risk = s.Name, s.Risk
	if r.Show == "" {
		setSafeguardShow(&r, s, v)
	}
	return &r
}

// describeError words an error of a safeguard that is not a Refusal.
func describeError(s Safeguard, why error) *Refusal {
	if h, isHidden := errors.AsType[*view.Hidden](why); isHidden {
		return RefusalSpec{
			Host:   h.Host,
			Found:  h.Path + " cannot be read by the current user on this host",
			Needed: "root privileges, for a run that makes changes",
			Hint:   advice.Say("use sudo (ansible_become: true), or log in as root"),
		}.Build()
	}
	hint := "to diagnose the cluster: %s"
	if s.Passing != Brief {
		hint = "the wait for this condition timed out; check it with %s, then run the same command again"
	}
	return RefusalSpec{Found: fmt.Sprint(why), Hint: advice.Say(hint, advice.Status())}.Build()
}

// Text formats a refusal: the safeguard and the host, what was found and what is needed,
// the command that shows it, and the waivers that the check needs, with their risks.
func (r *Refusal) Text() string {
	var b strings.Builder
	head := "refused by safeguard " + r.Safeguard
	if r.Host != "" {
		head += " on " + r.Host
	}
	if r.Changed {
		head += ", after changes were made"
	}
	b.WriteString(head + "\n")
	row := func(name, s string) {
		if s != "" {
			b.WriteString(textfmt.WrapText(fmt.Sprintf("  %-8s ", name), strings.Repeat(" ", 11), s))
		}
	}
	row("found", r.Found)
	row("needed", r.Needed)
	if r.Show != "" {
		fmt.Fprintf(&b, "  %-8s %s\n", "see", r.Show)
	}
	row("instead", r.hintText())
	for _, line := range r.HintCommands {
		b.WriteString("  run      " + textfmt.Plain(line, false) + "\n")
	}
	if r.Risk != "" {
		for _, line := range r.otherFailures() {
			row("also", line)
		}
		row("waiving", r.waivingText())
	}
	return b.String()
}

func (r *Refusal) hintText() string {
	if r.Hint == "" {
		return ""
	}
	return cmp.Or(r.hintLines, HintOf(r).Lines(advice.Command.String))
}

// RefusalReason is the text of an error without the name of its safeguard.
func RefusalReason(err error) string {
	var r *Refusal
	if errors.As(err, &r) {
		return r.Found
	}
	return err.Error()
}

// A SigningRequest describes a certificate that an external CA has to sign.
type SigningRequest struct {
	Name     string
	Template *x509.Certificate
	// KeyHost and KeyFile say where the key is, if it is not the one in files/pki.
	KeyHost, KeyFile string
}

// IsHiddenError reports whether err means that a fact could not be observed without root privileges.
func IsHiddenError(err error) bool {
	var h *view.Hidden
	return errors.As(err, &h)
}
