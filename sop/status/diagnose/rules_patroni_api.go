package diagnose

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/health/census"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/status/diagnose/clientadvice"
	"github.com/etcdrill/etcdrill/sop/view"
)

// clustersWithBothAPIs finds the PostgreSQL clusters in which some instances have the section etcd, and
// others etcd3. A stopped instance counts, because its next start is what does the harm.
func clustersWithBothAPIs(v view.View) (all []advice.Finding) {
	onV2, onV3 := map[string][]string{}, map[string][]string{} // hosts, by the prefix of their keys
	firstOnV2 := map[string]show.Patroni{}
	for _, r := range census.Instances(v) {
		switch i := r.Config; {
		case i.Unreadable != nil || i.Prefix == "":
		case i.Store == "etcd":
			if onV2[i.Prefix] == nil {
				firstOnV2[i.Prefix] = show.Patroni{Host: r.Host, Config: i}
			}
			onV2[i.Prefix] = append(onV2[i.Prefix], r.Host)
		case i.Store == "etcd3":
			onV3[i.Prefix] = append(onV3[i.Prefix], r.Host)
		}
	}
	for _, prefix := range slices.Sorted(maps.Keys(onV2)) {
		if len(onV3[prefix]) == 0 || clientadvice.NobodyLeadsOnV2(v, prefix) {
			continue
		}
		pg, _ := v.Wanted.PostgresOn(onV2[prefix][0])
		all = append(all, advice.Finding{
			PostgresClusters: []string{pg.Cluster},
			Message: fmt.Sprintf("the Patroni cluster in %s uses both APIs of etcd: v2 on %s, and v3 on %s",
				prefix, strings.Join(onV2[prefix], ", "), strings.Join(onV3[prefix], ", ")),
			Cause: advice.KnownCause("The two APIs have separate keys, so each side can elect a primary of its own."),
			Advice: advice.Steps{advice.Say("Do not restart a Patroni that is not paused. If both sides have a primary, stop the writes to one. " +
				"If no Patroni was restarted since the edit, undo it."),
				advice.Say("To move to v3, ").Join(firstOnV2[prefix].MoveToV3()).Add(".")},
		})
	}
	return all
}
