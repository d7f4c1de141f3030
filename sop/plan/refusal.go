package plan

import (
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A Refusal is the error of a safeguard that does not hold.
type Refusal struct {
	// Safeguard is the name that -waive takes. A Condition leaves it empty, and gets that of its safeguard.
	Safeguard string
	Host      string         // the host that was checked; empty for the cluster
	Found     string         // what was found
	Needed    string         // what is required
	Show      advice.Command // shows the problem; the default is the safeguard's
	Risk      string         // the risk of waiving it; empty if it cannot be waived
	Hint      advice.Text    // what to do instead
	Permanent bool           // waiting will not fix it

	HintCommands    []advice.Command // they carry out the Hint
	SigningRequests []SigningRequest // certificates that an external CA has to sign

	Changed      bool // the run had already made changes before it was refused
	IsFailedStep bool // a step has failed, and the member that the run had stopped was started again

	waivers    []neededWaiver // all that the check needs, this refusal's first
	hasWaivers bool           // the run was given others
}

// For returns the refusal for the error of a condition, whose text comes before Found. It returns nil,
// or an error that only needs root privileges, unchanged.
func (r Refusal) For(err error) error {
	if err == nil || IsHiddenError(err) {
		return err
	}
	r.Found = err.Error() + r.Found
	return &r
}

// OnEach returns the refusal once for each host.
func (r Refusal) OnEach(hosts []string) (all RefusalList) {
	for _, r.Host = range hosts {
		all = append(all, new(r))
	}
	return all
}

// ShowCommand returns Show, or else the command that the safeguard declares for the refusals of a Plan method.
func (r *Refusal) ShowCommand() advice.Command {
	if r.Show.IsEmpty() {
		return safeguard.Named(r.Safeguard).Show
	}
	return r.Show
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
	if r.Show = r.ShowCommand(); r.Show.IsEmpty() {
		r.Show = s.byHand().On(v, r.Host)
	}
	r.Safeguard = s.Name
	r.Risk = s.Risk
	return &r
}

// describeError words an error of a safeguard that is not a Refusal.
func describeError(s Safeguard, why error) *Refusal {
	if h, isHidden := errors.AsType[*view.Hidden](why); isHidden {
		return &Refusal{
			Host:   h.Host,
			Found:  h.Path + " cannot be read by the current user on this host",
			Needed: "root privileges, for a run that makes changes",
			Hint:   advice.Say("use sudo (ansible_become: true), or log in as root"),
		}
	}
	hint := "to diagnose the cluster: %s"
	if s.WaitsUpTo != Brief {
		hint = "the wait for this condition timed out; check it with %s, then run the same command again"
	}
	return &Refusal{Found: fmt.Sprint(why), Hint: advice.Say(hint, advice.Status())}
}

// RefusalReason is the text of an error without the name of its safeguard.
func RefusalReason(err error) string {
	if r, ok := errors.AsType[*Refusal](err); ok {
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
