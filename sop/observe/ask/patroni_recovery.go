package ask

import (
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/pgdata"
	"github.com/etcdrill/etcdrill/sop/view"
)

// askPostgresData adds the data directories of the instances on a host to a question.
func askPostgresData(q *host.Question, h view.HostView) {
	for _, i := range h.PatroniInstances() {
		member.Extend(q, host.Question{Files: []string{view.HostsFile}}) // see resolvePostgresHosts
		if i.DataDir != "" {
			member.Extend(q, pgdata.Question(h.Facts, i.Location()))
		}
	}
}
