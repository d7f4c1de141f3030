package rules

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/scenarios/result/wording"
)

// A client that no member has rejected need not have got in. This file decides what follows then.

// withUnreadableFiles returns the later trials, with a lockout for each service that can no longer read its files.
func withUnreadableFiles(before, after SiteAccess) []ClientTrial {
	trials := slices.Clone(after.Trials)
	for i, t := range trials {
		b, _ := before.TrialOf(t.File)
		if why := cmp.Or(newDenial(b.Files.Config, t.Files.Config), newDenial(b.Files.TLS, t.Files.TLS)); why != "" {
			trials[i].GetsIn = false
			trials[i].Lockout = why
			trials[i].Files = FileAccess{}
		}
	}
	return trials
}

func newDenial(before, after Denial) string {
	if after.IsCertain && before.Reason == "" {
		return after.Reason
	}
	return ""
}

// isOpen reports whether the client has neither got in nor been rejected.
func (t ClientTrial) isOpen() bool { return !t.GetsIn && t.Lockout == "" }

// isOwedAnAnswer reports whether an open trial leaves the whole check undecided. A list without any
// member is left to endpoints-current.
func (t ClientTrial) isOwedAnAnswer(before ClientTrial) bool {
	return t.IsService && !before.IsUnparsed && (t.IsUnparsed || t.ListsMember)
}

// UndecidedClient returns an error if a service has neither got in nor been rejected.
func UndecidedClient(before, after SiteAccess) error {
	for _, t := range after.Trials {
		if b, _ := before.TrialOf(t.File); t.isOpen() && t.isOwedAnAnswer(b) {
			return Undecided("%s could not be tried: %v", t.name(), t.Failure)
		}
	}
	return nil
}

// ServiceWithoutAccess returns the path of the file of a service that gets in on none of its hosts, or "".
// The trials then do not show that the site's clients work.
func ServiceWithoutAccess(a SiteAccess) string {
	for _, t := range a.Trials {
		getsIn := func(other ClientTrial) bool { return other.Path == t.Path && other.GetsIn }
		if t.IsService && !slices.ContainsFunc(a.Trials, getsIn) {
			return t.Path
		}
	}
	return ""
}

// untestedClients says what the trials do not show.
func untestedClients(before, after SiteAccess) []string {
	var texts []wording.HostText
	for _, name := range after.UnreadHosts {
		texts = append(texts, wording.HostText{Host: name, Text: "the clients on " + name + ": their files cannot be read"})
	}
	for _, t := range after.Trials {
		b, _ := before.TrialOf(t.File)
		if what := t.untested(b); what != "" && t.Path != AdminCA {
			texts = append(texts, wording.HostText{Host: t.Host, Text: what})
		}
	}
	return wording.FoldHosts(texts)
}

func (t ClientTrial) untested(before ClientTrial) string {
	switch denial := cmp.Or(t.Files.Config, t.Files.TLS); {
	case before.isLockedOut() && !t.GetsIn:
		return t.name() + ": it was locked out before the command: " + before.Lockout
	case t.isOpen() && !t.isOwedAnAnswer(before):
		return fmt.Sprintf("%s: %v", t.name(), t.Failure)
	case denial.IsCertain:
		return "whether " + t.name() + " may read all its files: in this lab, it could not before the command"
	case denial.Reason != "":
		return fmt.Sprintf("whether %s may read its files: %v", t.name(), denial.Reason)
	}
	return ""
}
