package report

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// An outage of a large site gives many PostgreSQL clusters the same trouble. The text shows the first cluster of
// each kind in full, and counts the others. The zero alikeClusters counts none.
type alikeClusters struct {
	clusterOn map[string]string   // by host
	isMember  map[string]bool     // by host
	others    map[string][]string // by the cluster that is shown, those that are like it
	isCounted map[string]bool
}

// A condition is the state of a PostgreSQL cluster, without its names and addresses.
type condition struct {
	primaries                             int
	hasPrimary, mayHavePrimary, hasHolder bool
	hasVIP, isVIPOnPrimary                bool
	vipHosts                              int
	isPaused                              bool
	failsafe                              string
	activities                            string // sorted
	// Each of these is set if a Patroni is in that state.
	lacksEtcd, isSilent, isUnread, lacksKey bool
}

func (s PostgresStatus) condition() condition {
	return condition{
		primaries:      len(s.primaries),
		hasPrimary:     s.Primary != "",
		mayHavePrimary: s.mayHavePrimary,
		hasHolder:      s.keyHolder != "",
		hasVIP:         s.VIP != "",
		isVIPOnPrimary: slices.Contains(s.VIPHosts, s.Primary),
		vipHosts:       len(s.VIPHosts),
		isPaused:       s.Paused,
		failsafe:       s.Failsafe,
		activities:     strings.Join(slices.Compact(slices.Sorted(maps.Values(s.Activities))), ", "),
		lacksEtcd:      len(s.WithoutEtcd)+len(s.unconfirmed) > 0,
		isSilent:       len(s.Unanswered) > 0,
		isUnread:       len(s.unread) > 0,
		lacksKey:       len(s.keyless) > 0,
	}
}

// A findingKind is what the equal findings of different clusters have in common.
type findingKind struct {
	id, client, cause, dependsOn string
	severity                     advice.Severity
	choices                      int
	losesData                    bool
}

// kindIn returns the kind of an entry about a cluster. A cause may name that cluster and its hosts.
func (e entry) kindIn(cluster PostgresStatus) findingKind {
	cause := strings.ReplaceAll(e.Cause, cluster.Name, "")
	for _, h := range cluster.Hosts {
		cause = strings.Join(textfmt.SplitAtHost(cause, h), "HOST")
	}
	return findingKind{
		id:        e.ID,
		client:    e.client,
		cause:     cause,
		dependsOn: e.depends.On,
		severity:  e.Severity,
		choices:   len(e.Choices),
		losesData: e.Loses != "",
	}
}

// A trouble is all that is wrong with a cluster.
type trouble struct {
	condition condition
	findings  map[findingKind]bool
}

func (t trouble) equals(other trouble) bool {
	return t.condition == other.condition && maps.Equal(t.findings, other.findings)
}

// findAlikeClusters counts none unless more than view.ManyClusters have some trouble.
func (s Report) findAlikeClusters(entries []entry) alikeClusters {
	a := alikeClusters{
		clusterOn: map[string]string{},
		isMember:  map[string]bool{},
		others:    map[string][]string{},
		isCounted: map[string]bool{},
	}
	clusters := slices.Concat(s.Postgres, s.uninspected)
	for _, p := range clusters {
		for _, h := range p.Hosts {
			a.clusterOn[h] = p.Name
		}
	}
	for _, m := range s.Members {
		a.isMember[m.Host] = true
	}
	about := map[string][]entry{}
	for _, e := range entries {
		for _, n := range e.subjects() {
			cluster := a.clusterOf(n)
			about[cluster] = append(about[cluster], e)
		}
	}
	var shown []string
	troubles := map[string]trouble{}
	for i, p := range clusters {
		isUnusual := i < len(s.Postgres) && !p.isNormal()
		if !isUnusual && len(about[p.Name]) == 0 {
			continue
		}
		t := trouble{condition: p.condition(), findings: map[findingKind]bool{}}
		for _, e := range about[p.Name] {
			t.findings[e.kindIn(p)] = true
		}
		troubles[p.Name] = t
		if at := slices.IndexFunc(shown, func(name string) bool { return troubles[name].equals(t) }); at >= 0 {
			a.others[shown[at]] = append(a.others[shown[at]], p.Name)
			a.isCounted[p.Name] = true
		} else {
			shown = append(shown, p.Name)
		}
	}
	if len(troubles) <= view.ManyClusters {
		return alikeClusters{}
	}
	return a
}

// clusterOf returns the cluster that a note is about, or "". On the host of a member, only a client belongs to one.
func (a alikeClusters) clusterOf(n advice.Note) string {
	switch {
	case n.PostgresCluster != "":
		return n.PostgresCluster
	case a.isMember[n.Host] && n.Client == "":
		return ""
	}
	return a.clusterOn[n.Host]
}

// shownNotes leaves out the notes about the clusters that are only counted.
func (a alikeClusters) shownNotes(notes []advice.Note) []advice.Note {
	return slices.DeleteFunc(slices.Clone(notes), func(n advice.Note) bool { return a.isCounted[a.clusterOf(n)] })
}

// shownEntries is shownNotes for entries, and for the parts of their messages.
func (a alikeClusters) shownEntries(entries []entry) (shown []entry) {
	for _, e := range entries {
		subjects := a.shownNotes(e.subjects())
		if len(subjects) == 0 {
			continue
		}
		if len(subjects) < len(e.parts) {
			e.Message = advice.JoinParts(subjects)
		}
		shown = append(shown, e)
	}
	return shown
}

// othersText names the clusters that are like one that is shown.
func (a alikeClusters) othersText(shown string) string {
	others := a.others[shown]
	if len(others) == 0 {
		return ""
	}
	return statusLine("  ", fmt.Sprintf("%s in the same state, with the same diagnoses: %s",
		textfmt.Pluralize(len(others), "more cluster"), plan.JoinFirstFew(others)))
}

// closingText keeps the reader from taking the commands above for all that is needed.
func (a alikeClusters) closingText() string {
	if len(a.isCounted) == 0 {
		return ""
	}
	return statusLine("", "-verbose adds the lines and the commands for "+textfmt.Pluralize(len(a.isCounted), "more PostgreSQL cluster")+".")
}
