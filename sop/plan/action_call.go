package plan

import (
	"context"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/sop/view"
)

// CallEtcd calls a function of your own with a client of one voter, which is logged in as the run is.
// etcdrill does not know what it does, and calls it again after an interruption if the condition of its
// step does not hold, so it must be safe to repeat. A dry run never calls it.
type CallEtcd struct {
	// Summary says what it does, in the imperative and in lower case. Plans and journals show it.
	Summary string
	// Func must return when ctx ends, and must not keep the client. Do not change members with it: the
	// actions for that have safeguards.
	Func func(ctx context.Context, c *clientv3.Client) error
}

func (a CallEtcd) String() string { return a.Summary }

// ByHand implements Act.
func (a CallEtcd) ByHand(view.View) []string {
	return []string{"# a Go function: " + strings.Join(strings.Fields(a.Summary), " ")}
}

// Effects implements Act.
func (CallEtcd) Effects(view.View) []Effect { return []Effect{Opaque{}} }

func (CallEtcd) traits() ActionTraits {
	return ActionTraits{Kind: ActCallEtcd, IsOpaque: true, ClassifyError: JudgeEtcdError}
}
