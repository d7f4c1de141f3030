package diagnose

import (
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/facts"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/copies"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/status/diagnose/clientadvice"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Unchecked says what the rules could not check.
type Unchecked struct {
	NeedRoot      []advice.Note // root could check these
	Others        []advice.Note
	HiddenClients bool // NeedRoot includes clients
}

// UncheckedIn returns what could not be checked in a View.
func UncheckedIn(v view.View) Unchecked {
	hiddenClients, otherClients := uncheckedClients(v)
	hiddenAPIs, otherAPIs := uncheckedRESTAPIs(v)
	return Unchecked{
		NeedRoot: slices.Concat(facts.MissingWithoutRoot(v), hiddenData(v), hiddenClients, hiddenAPIs),
		Others: slices.Concat(otherClients, otherAPIs, unfollowedSettings(v),
			uncheckedScopes(v), uncheckedPostgres(v), uncheckedData(v), uncheckedHealth(v), uncheckedLostHosts(v)),
		HiddenClients: len(hiddenClients) > 0,
	}
}

// uncheckedData says what could not be checked about the data.
func uncheckedData(v view.View) (all []advice.Note) {
	all = advice.NewNotes(v.Admin.JournalDamage...)
	if v.Survey == nil {
		return all
	}
	voters := slices.DeleteFunc(view.RunningCopies(v), func(c copies.Copy) bool { return !c.Voter })
	var unhashed []string
	for _, c := range voters {
		if len(voters) > 1 && !slices.ContainsFunc(voters, func(o copies.Copy) bool {
			return o.Host != c.Host && (copies.Compare(c, o).Conflict() || sharesHash(c, o))
		}) {
			unhashed = append(unhashed, c.Host)
		}
	}
	if len(unhashed) > 0 {
		all = append(all, advice.Notef("the data on %s was compared only by revision: "+
			"there is no comparable hash until the next compaction", strings.Join(unhashed, ", ")))
	}
	for _, h := range v.Wanted.Hosts {
		if unchecked := v.WritesCheckOf(h.Name).Unchecked; unchecked != "" {
			all = append(all, advice.Note{Host: h.Name, Details: unchecked})
		}
	}
	return slices.Concat(all, v.Survey.Unchecked, facts.UncheckedRestarts(v))
}

// hiddenData says for which running voters only root can see the data.
func hiddenData(v view.View) []advice.Note {
	if v.Survey == nil {
		return nil
	}
	var hidden []string
	for _, c := range view.RunningCopies(v) {
		if c.Voter && health.DataNeedsRoot(v, c.Host) {
			hidden = append(hidden, c.Host)
		}
	}
	if len(hidden) == 0 {
		return nil
	}
	return advice.NewNotes("not known without root: whether " + strings.Join(hidden, ", ") + " would restart with the data")
}

func sharesHash(a, b copies.Copy) bool {
	return slices.ContainsFunc(a.Hashes, func(h copies.Hash) bool { return slices.Contains(b.Hashes, h) })
}

// uncheckedHealth says what healthRules could not check.
func uncheckedHealth(v view.View) (all []advice.Note) {
	var noMetrics, noSpace []string
	for _, s := range v.MemberStatesWhere(func(s view.MemberState) bool { return v.Examined && s.Alive && !s.Member.Learner }) {
		all = append(all, guard.UnknownDependencies(v, s.Host)...)
		if s.Report.ReportedHealth == nil {
			noMetrics = append(noMetrics, s.Host)
		}
		if slices.ContainsFunc(view.DataDirs(v.Spec(s.Host)), func(dir string) bool { _, known := freeSpace(v, s.Host, dir); return !known }) {
			noSpace = append(noSpace, s.Host)
		}
	}
	var untried []string
	for _, l := range view.VoterLinks(v) {
		for end, from := range l {
			if _, tried := l.DialResult(v, end); !tried && !slices.Contains(untried, from) {
				untried = append(untried, from)
			}
		}
	}
	if len(untried) > 0 {
		all = append(all, advice.Notef("connections from %s to the peer ports were not tested: "+
			"that needs SSH, and bash or curl", strings.Join(untried, ", ")))
	}
	if len(noMetrics) > 0 {
		all = append(all, advice.Notef("the active peers and the disk latency of %s were not checked: "+
			"/metrics could not be read on the client port", strings.Join(noMetrics, ", ")))
	}
	if len(noSpace) > 0 {
		all = append(all, advice.Notef("the free disk space on %s is not known", strings.Join(noSpace, ", ")))
	}
	return all
}

// uncheckedClients says which clients could not be probed, apart from those that root could probe.
func uncheckedClients(v view.View) (needRoot, others []advice.Note) {
	for _, r := range clientadvice.ProbesByClient(v) {
		unchecked := r.Unchecked(v)
		if len(unchecked) == 0 || r[0].Idle {
			continue
		}
		note := advice.NoteOn(r[0].Host, "%s was not checked: %s", r[0].Client(), unchecked[0].Reason)
		if unchecked[0].NeedsRoot {
			needRoot = append(needRoot, note)
		} else {
			others = append(others, note)
		}
	}
	return needRoot, others
}
