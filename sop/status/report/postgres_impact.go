package report

import (
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/view"
)

// postgresImpact says what an outage of etcd means for the databases, and what not to touch. It
// has one note for all clusters that are in the same state.
func postgresImpact(v view.View, clusters []PostgresStatus) (notes []advice.Note) {
	if v.Linear || len(clusters) == 0 {
		return nil
	}
	outage := health.ClassifyOutage(v).ID()
	var impacts []string
	names, hasVIP := map[string][]string{}, false
	for _, s := range clusters {
		noneAnswers := len(s.Unanswered) == len(s.Hosts)
		if outage == "" || outage == health.NoCluster && noneAnswers {
			continue // etcd rejects only the admin host, or Patroni is not installed yet
		}
		impact := s.impact()
		mayBeServed := s.reportsContact && len(s.WithoutEtcd) == 0 && s.Failsafe != failsafeActive
		if outage == health.ClusterUnreachable && mayBeServed {
			impact += " Patroni reached etcd within the last minute, so etcd may still serve it."
		}
		if names[impact] == nil {
			impacts = append(impacts, impact)
		}
		names[impact], hasVIP = append(names[impact], s.Name), hasVIP || len(s.VIPHosts) > 0
	}
	for _, impact := range impacts {
		note := advice.NewNote("PostgreSQL " + clusterList(names[impact]) + ": " + impact)
		if len(names[impact]) == 1 {
			note = note.In(names[impact][0])
		}
		notes = append(notes, note)
	}
	if len(impacts) > 0 {
		for _, warning := range step.VIPOutageWarnings(v) {
			notes = append(notes, advice.NewNote(advice.Say(warning.Details).AsSentence().String()))
		}
	}
	if hasVIP {
		notes = append(notes, advice.NewNote("Do not restart vip-manager while etcd is down: it removes the VIP until etcd answers."))
	}
	return notes
}

func clusterList(names []string) string {
	if len(names) > view.ManyClusters {
		return "(" + view.JoinClusters(names) + ")"
	}
	return view.JoinClusters(names)
}

func (s PostgresStatus) impact() string {
	const keepPatroni = "Do not stop or restart Patroni, and do not reboot a database host, not even a replica: "
	runs := slices.Contains(s.primaries, s.Primary)
	switch {
	case len(s.primaries) > 1:
		return "several instances run as the primary, and Patroni cannot resolve that without etcd. Stop the writes to all but one."
	case runs && s.Paused:
		return "the primary keeps running without etcd, because Patroni is paused. There is no failover. Do not resume Patroni until etcd is back."
	case runs && (s.Failsafe == failsafeActive || s.Failsafe == failsafeOn):
		return "the primary keeps running without etcd, in failsafe mode. There is no failover. " + keepPatroni + "the primary is demoted as soon as one Patroni does not answer."
	case runs:
		return "the primary still runs. Without etcd, Patroni demotes it within its ttl unless failsafe mode is on. " + keepPatroni + "failsafe mode needs every Patroni."
	case len(s.Unanswered) == 0:
		return "there is no primary, so writes fail until etcd is back. Patroni then promotes one by itself, unless it is paused. Do not promote an instance by hand."
	case !s.mayHavePrimary:
		return "there is no primary, so writes fail until etcd is back. Do not promote an instance by hand."
	}
	return "no running primary was found, so writes fail unless one runs on " + strings.Join(s.Unanswered, ", ") + ", where Patroni does not answer. " +
		"A silent Patroni also ends failsafe mode. There is no failover without etcd. Do not promote an instance by hand."
}
