package diagnose

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

func unlistedPostgresRule() Rule {
	return Rule{
		ID:       "postgres-unlisted",
		Severity: advice.SeverityWarning,
		explains: []string{safeguard.PostgresListed},
		Cause: advice.KnownCause("etcdrill logs in only to the hosts of the inventory. Without all hosts of a " +
			"PostgreSQL cluster, a repair of etcd cannot protect its rows, and is refused."),
		detect: unlistedPostgres,
	}
}

func unlistedScopes(v view.View) []recovery.Unlisted {
	return recovery.UnlistedScopes(v, len(v.Alarms()) > 0)
}

// unlistedPostgres has one finding for all clusters, because one edit of the inventory resolves them.
func unlistedPostgres(v view.View) []advice.Finding {
	scopes := slices.DeleteFunc(unlistedScopes(v), func(u recovery.Unlisted) bool { return u.IsForeign })
	if len(scopes) == 0 {
		return nil
	}
	f := advice.Finding{Message: scopes[0].String()}
	if len(scopes) > 1 {
		var names []string
		for _, u := range scopes {
			names = append(names, u.Name())
		}
		f.Message = "the inventory lacks hosts of these PostgreSQL clusters: " + plan.JoinFirstFew(names)
	}
	f.AddText(recovery.AdviseListing(v, scopes).AsSentence())
	return []advice.Finding{f}
}

// uncheckedScopes names the clusters that belong to others, and says if there may be further ones.
func uncheckedScopes(v view.View) (notes []advice.Note) {
	var foreign []string
	for _, u := range unlistedScopes(v) {
		if u.IsForeign {
			foreign = append(foreign, u.Name())
		}
	}
	if len(foreign) > 0 {
		notes = append(notes, advice.Notef("the PostgreSQL clusters of others were not checked: %s", plan.JoinFirstFew(foreign)))
	}
	if recovery.AcceptsWrites(v) && v.Roster != nil && v.Roster.Problem != "" { // in an outage, the plan of the repair says that
		notes = append(notes, advice.Notef("whether the inventory has the host of every Patroni was not checked: %s", v.Roster.Problem))
	}
	return notes
}
