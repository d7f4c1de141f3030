package lifecycle

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/logins"
	"github.com/etcdrill/etcdrill/sop/view"
)

// authFlag returns the value of -auth, or nil if it was not given.
func authFlag(enables, disables bool) *bool {
	if !enables && !disables {
		return nil
	}
	return &enables
}

// lockedOutPostgresHosts returns the database hosts with a client that cannot log in to the new cluster.
func lockedOutPostgresHosts(v view.View, d logins.Decision) (hosts []string) {
	for _, c := range d.LockedOut {
		if _, isPostgres := v.Wanted.PostgresOn(c.Host); isPostgres {
			hosts = append(hosts, c.Host)
		}
	}
	return slices.Compact(hosts)
}
