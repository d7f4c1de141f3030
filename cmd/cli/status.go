package cli

import (
	"context"

	"github.com/etcdrill/etcdrill/sop"
	"github.com/etcdrill/etcdrill/sop/command"
)

func (p Program) status(ctx context.Context, c command.Call) error {
	return p.query(ctx, c, everything(), func(s *session, v sop.View) error { return s.print(sop.ReportFor(v, s.caller())) })
}

// caller describes how this call reached the cluster, so that advice does the same.
func (s *session) caller() sop.Caller {
	return sop.Caller{Prefix: s.prefix(), Tunnel: s.call.Bool("tunnel")}
}
