package diagnose

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/advice"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// lockouts are the diagnoses of a client that cannot use etcd.
var lockouts = []string{
	"client-rejected", "client-cannot-connect", "patroni-without-etcd", "patroni-start-fails", "patroni-inconsistent",
}

// explainedBy declares which diagnoses explain another one in the same PostgreSQL cluster.
var explainedBy = map[string][]string{
	"postgres-without-leader": lockouts,
	"vip-misplaced":           append([]string{"client-fails", "postgres-without-leader"}, lockouts...),
}

// attachConsequences makes each diagnosis that another explains a part of that one, without advice of its own.
func attachConsequences(v view.View, all []Diagnosed) []Diagnosed {
	for i, d := range all {
		if cause := causeOf(v, d, all); cause != "" {
			d.Manual, d.Hint, d.Choices, d.When = "", advice.Text{}, nil, advice.When{}
			d.Depends = Dependence{On: cause}
			d.withhold(advice.Say("Repair " + cause + " first; status then says what this still needs."))
			all[i] = d
		}
	}
	return all
}

// causeOf returns the ID of a diagnosis that explains d, or "" unless each of d's clusters has one.
func causeOf(v view.View, d Diagnosed, all []Diagnosed) (id string) {
	for _, cluster := range d.PostgresClusters {
		at := slices.IndexFunc(all, func(other Diagnosed) bool {
			pg, _ := v.Wanted.PostgresOn(other.Host)
			isInCluster := pg.Cluster == cluster || slices.Contains(other.PostgresClusters, cluster)
			isOpen := other.Severity != advice.SeverityInfo && other.Depends.On == ""
			return slices.Contains(explainedBy[d.Rule.ID], other.Rule.ID) && isInCluster && isOpen
		})
		if at < 0 {
			return ""
		}
		id = all[at].Rule.ID
	}
	return id
}
