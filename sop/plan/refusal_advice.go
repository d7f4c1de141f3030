package plan

import (
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/view"
)

// This file is the adapter between the forms that etcdrill writes, RefusalSpec and SafeguardSpec, and the public
// types Refusal and Safeguard. The public fields Show and Hint are strings. The adapter keeps their commands as
// values beside them, and fills the strings from those values. A user's own literals have only the strings.

// A RefusalSpec describes a Refusal. Its commands are values.
type RefusalSpec struct {
	// Safeguard is needed only in a refusal that a Plan method returns. That of a Condition gets its safeguard's name.
	Safeguard string

	Host, Found, Needed, Risk string

	Show      advice.Command // defaults to that of the safeguard
	Hint      advice.Text
	Permanent bool // waiting will not fix it

	SigningRequests []SigningRequest
}

// Build returns the Refusal.
func (s RefusalSpec) Build() *Refusal {
	r := &Refusal{Safeguard: s.Safeguard, Host: s.Host, Found: s.Found, Needed: s.Needed, Risk: s.Risk}
	r.Permanent = s.Permanent
	r.SigningRequests = s.SigningRequests
	if s.Show.String() == "" {
		s.Show = safeguard.Named(s.Safeguard).Show
	}
	SetShow(r, s.Show)
	SetHint(r, s.Hint)
	return r
}

// BuildFor returns the Refusal for the error of a condition, whose text comes before Found. It returns nil,
// or an error that only needs root privileges, unchanged.
func (s RefusalSpec) BuildFor(err error) error {
	if err == nil || IsHiddenError(err) {
		return err
	}
	s.Found = err.Error() + s.Found
	return s.Build()
}

// BuildForHosts returns the Refusal once for each host.
func (s RefusalSpec) BuildForHosts(hosts []string) (all RefusalList) {
	for _, s.Host = range hosts {
		all = append(all, s.Build())
	}
	return all
}

// SetShow sets the command that shows the problem of a refusal.
func SetShow(r *Refusal, c advice.Command) { r.Show, r.show = c.String(), c }

// ShowOf returns the command that SetShow has set. It reports false if the refusal has only text, as
// that of a user's own safeguard does.
func ShowOf(r *Refusal) (advice.Command, bool) {
	return r.show, r.Show != "" && r.Show == r.show.String()
}

// SetHint sets what to do instead.
func SetHint(r *Refusal, hint advice.Text) { r.Hint, r.hint = publicHint(hint), hint }

// HintOf returns the hint of a refusal. One that was set as a string is prose.
func HintOf(r *Refusal) advice.Text {
	if r.Hint != publicHint(r.hint) {
		return advice.Say(r.Hint)
	}
	return r.hint
}

// publicHint returns the value of Refusal.Hint, which has each call of etcdrill between backquotes.
func publicHint(hint advice.Text) string {
	return hint.Inline(func(c advice.Command) string {
		if c.Group != "" { // the call alone would act on the caller's own group
			return FormatCommand(advice.Caller{}, view.View{}, c)
		}
		if c.IsCall() {
			return "`" + c.String() + "`"
		}
		return c.String()
	})
}

// ForCaller returns a refusal whose Text has no raw gRPC errors, and commands that the caller can paste.
func ForCaller(r Refusal, v view.View, c advice.Caller) *Refusal {
	format := func(command advice.Command) string { return FormatCommand(c, v, command) }
	r.Found = ShortenRPCErrors(r.Found)
	r.hintLines = HintOf(&r).Lines(format)
	switch command, isValue := ShowOf(&r); {
	case isValue:
		r.Show = format(command)
	case v.Wanted.Name == "": // nothing was observed
	case c.Embedded: // from the user's shell, the host's address is production's
		r.Show = show.FillIn(r.Show, v, "")
	default:
		r.Show = show.FillIn(r.Show, v, r.Host)
	}
	return &r
}

// A SafeguardSpec describes a Safeguard. Its Show gets the values of the host that a refusal is about.
type SafeguardSpec struct {
	Name    string
	Holds   Condition
	Show    show.Line // defaults to the ByHand of its declaration
	Passing Patience
	Also    []string
	Ports   bool
}

// Check returns a safeguard that needs nothing but its declaration and a condition.
func Check(name string, holds Condition) Safeguard {
	return SafeguardSpec{Name: name, Holds: holds}.Build()
}

// Build returns the Safeguard.
func (s SafeguardSpec) Build() Safeguard {
	if s.Show.String() == "" {
		s.Show = safeguard.Named(s.Name).ByHand
	}
	return Safeguard{
		Name:    s.Name,
		Holds:   s.Holds,
		Show:    s.Show.String(),
		Passing: s.Passing,
		Also:    s.Also,
		Ports:   s.Ports,
		show:    &s.Show,
	}
}

// setSafeguardShow gives a refusal the command of its safeguard, with the values of the refusal's host.
func setSafeguardShow(r *Refusal, s Safeguard, v view.View) {
	r.Show = s.Show
	if s.show != nil && s.Show == s.show.String() { // a user may have replaced it
		SetShow(r, s.show.On(v, r.Host))
	}
}
