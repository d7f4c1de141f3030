package remedy

import (
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/copies"
	"github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// This file has the situations and the abbreviations that several tables use.

const A, B, C, D, E = viewtest.A, viewtest.B, viewtest.C, viewtest.D, viewtest.E

type (
	site = viewtest.Site
	node = viewtest.Node
)

func healthy() *site { return viewtest.New() }
func stopped() *site { return viewtest.New().Stop() }
func wiped() *site   { return viewtest.New().Stop().Wipe() }

// replaced is a cluster on A and B that answers in place of the recorded one, whose data is on C.
func replaced() *site { return healthy().Stop(C).Foreign(C).Recorded(viewtest.OtherClusterID) }

func asIs(*copies.Copy)      {}
func noKeys(c *copies.Copy)  { c.Empty = true }
func damaged(c *copies.Copy) { c.Damage = "it is truncated" }

func namingD(s *site) *site { return s.Set("initial-cluster", viewtest.InitialCluster(A, B, C, D)) }

// setAsideOn is a database that an earlier run has moved away.
func setAsideOn(name string, cluster, index uint64) func(*view.CopySurvey) {
	return func(s *view.CopySurvey) {
		c := copies.Copy{Kind: copies.SetAside, Host: name, Path: "/aside/db", Cluster: cluster, Last: index}
		s.SetAside = append(s.SetAside, c)
	}
}

func ofOtherCluster(s *view.Saved) { s.ClusterID = viewtest.OtherClusterID }

// short abbreviates the hosts to their letters, and leaves the time out of the names of files.
func short(text string) string {
	stamp := "-" + plan.Stamp(viewtest.Now()) + ".db"
	return strings.NewReplacer(A, "A", B, "B", C, "C", D, "D", E, "E", stamp, "").Replace(text)
}

// outline has the target and the operand of each command, and the source of a snapshot.
func outline(commands []advice.Command) string {
	var lines []string
	for _, c := range commands {
		words := []string{string(c.Target)}
		if !c.IsCall() {
			words = strings.Fields(c.Shell)[:1]
		}
		if from, isGiven := c.Flag(advice.FlagFrom); isGiven {
			words = append(words, "from", from)
		} else if c.Operand() != "" {
			words = append(words, path.Base(c.Operand()))
		}
		lines = append(lines, strings.Join(words, " "))
	}
	return short(strings.Join(lines, "; "))
}

func outlineRows(t *testing.T, remedy func(view.View) []advice.Command) func(string, *site, string) {
	return viewtest.Rows(t, func(v view.View) string { return outline(remedy(v)) })
}

// waiverRows checks the waivers of one safeguard: their hosts, or "all" for one without a host.
func waiverRows(t *testing.T, safeguard string, remedy func(view.View) []advice.Command) func(string, *site, string) {
	return viewtest.Rows(t, func(v view.View) string {
		var hosts []string
		for _, c := range remedy(v) {
			for _, waiver := range c.WaiversOf {
				if name, host, hasHost := strings.Cut(waiver, ":"); name == safeguard {
					hosts = append(hosts, map[bool]string{true: host, false: "all"}[hasHost])
				}
			}
		}
		slices.Sort(hosts)
		return short(strings.Join(hosts, ","))
	})
}
