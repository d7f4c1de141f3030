package observe

import (
	"context"

	"github.com/etcdrill/etcdrill/sop/view"
)

// WithEveryScope returns v with the keys of every Patroni scope, also of those whose hosts are not known. It reads
// no data of PostgreSQL.
func (s *Observer) WithEveryScope(ctx context.Context, v view.View) view.View {
	s.readLiveScopes(ctx, &v, view.Scope{AllHosts: true}, view.View{})
	return v
}
