package diagnose

import (
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/health/census"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/view"
)

// unfollowedSettings has a line for each setting of Patroni that etcdrill cannot follow.
func unfollowedSettings(v view.View) (notes []advice.Note) {
	var keys []clients.UnfollowedKey
	hosts := map[clients.UnfollowedKey][]string{}
	for _, r := range census.Instances(v) {
		for _, key := range r.Config.Unfollowed {
			if !mayUseThisEtcd(r) {
				continue
			}
			if hosts[key] == nil {
				keys = append(keys, key)
			}
			hosts[key] = textfmt.AppendNew(hosts[key], r.Host)
		}
	}
	for _, key := range keys {
		notes = append(notes, advice.Notef("Patroni on %s has the setting %s: %s",
			strings.Join(hosts[key], ", "), key.Name, key.Consequence))
	}
	return notes
}
