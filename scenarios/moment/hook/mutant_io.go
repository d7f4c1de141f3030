package hook

import (
	"context"
	"path"
	"slices"
	"strings"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/observe"
)

// A spoiltHost applies a mutant to the requests to a host. After the mutant writes a wrong
// etcd.conf, reads return the correct content. Otherwise the procedure would detect the bug
// itself.
type spoiltHost struct {
	host.Host
	mutant Mutant
	site   *observe.Site

	mu    sync.Mutex
	meant map[string][]byte // intended etcd.conf, keyed by the content written
}

// Do implements host.Host.
func (h *spoiltHost) Do(ctx context.Context, a host.Act) error {
	if w, ok := a.(host.WriteFile); ok && w.Path == config.ConfPath && h.mutant.conf != nil && h.joins(ctx, w) {
		wrong := h.mutant.conf(string(w.Content), h.Host, h.site)
		h.mu.Lock()
		h.meant[wrong] = w.Content
		h.mu.Unlock()
		w.Content = []byte(wrong)
		a = w
	}
	if h.mutant.host == nil {
		return h.Host.Do(ctx, a)
	}
	return h.mutant.host(ctx, h.Host, a)
}

// joins reports whether w writes the etcd.conf of a new member. That is the first file for a
// joining member on a host that had none, and every later write on that host.
func (h *spoiltHost) joins(ctx context.Context, w host.WriteFile) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.meant) > 0 {
		return true
	}
	c, err := config.ParseMember(w.Content)
	if err != nil || c.State != config.StateExisting {
		return false
	}
	facts, err := h.Host.Look(ctx, host.Question{Files: []string{w.Path}})
	return err == nil && !facts.Files[w.Path].Exists
}

// Look implements host.Host.
func (h *spoiltHost) Look(ctx context.Context, q host.Question) (host.Facts, error) {
	facts, err := h.Host.Look(ctx, q)
	h.mu.Lock()
	defer h.mu.Unlock()
	f := facts.Files[config.ConfPath]
	if meant, ok := h.meant[string(f.Content)]; ok {
		f.Content = meant
		facts.Files[config.ConfPath] = f
	}
	return facts, err
}

// line rewrites the value of a key in etcd.conf.
func line(content, key string, edit func(value string) string) string {
	lines := strings.Split(content, "\n")
	for i, l := range lines {
		if k, value, ok := strings.Cut(l, ":"); ok && k == key {
			lines[i] = key + ": " + edit(strings.TrimSpace(value))
		}
	}
	return strings.Join(lines, "\n")
}

func withoutSelf(content string, h host.Host, _ *observe.Site) string {
	return line(content, "initial-cluster", func(value string) string {
		peers := strings.Split(strings.Trim(value, `"'`), ",")
		return strings.Join(slices.DeleteFunc(peers, func(p string) bool { return strings.Contains(p, "://"+h.Name()+":") }), ",")
	})
}

func inventoried(content string, _ host.Host, s *observe.Site) string {
	inv, err := inventory.Read(s.Inventory)
	if err != nil {
		return content
	}
	g, err := inv.Group(s.Group)
	if err != nil {
		return content
	}
	var peers []string
	for _, h := range g.Hosts {
		peers = append(peers, g.MemberName(h)+"="+g.PeerURL(h))
	}
	return line(content, "initial-cluster", func(string) string { return strings.Join(peers, ",") })
}

func templateQuota(content string, _ host.Host, _ *observe.Site) string {
	return line(content, "quota-backend-bytes", func(string) string { return "2147483648" })
}

func stateNew(content string, _ host.Host, _ *observe.Site) string {
	return line(content, "initial-cluster-state", func(string) string { return config.StateNew })
}

// forgetful omits the commit record from a log replay, so etcd drops the entries that are not
// known to be committed.
func forgetful(ctx context.Context, h host.Host, a host.Act) error {
	if r, ok := a.(host.ReplayLog); ok {
		r.Record = nil
		a = r
	}
	return h.Do(ctx, a)
}

func deleting(ctx context.Context, h host.Host, a host.Act) error {
	if s, ok := a.(host.SetAside); ok {
		a = host.Delete{Path: s.Path}
	}
	return h.Do(ctx, a)
}

func renaming(ctx context.Context, h host.Host, a host.Act) error {
	if s, ok := a.(host.SetAside); ok {
		s.Path = path.Dir(s.Path)
		a = s
	}
	return h.Do(ctx, a)
}

func asVoter(_ context.Context, _ string, req any, call func() error) error {
	if r, ok := req.(*pb.MemberAddRequest); ok {
		r.IsLearner = false
	}
	return call()
}

func unconfirmed(_ context.Context, _ string, req any, call func() error) error {
	if r, ok := req.(*pb.MemberListRequest); ok {
		r.Linearizable = false
	}
	return call()
}

func hashAtZero(_ context.Context, _ string, req any, call func() error) error {
	if r, ok := req.(*pb.HashKVRequest); ok {
		r.Revision = 0
	}
	return call()
}

func givingUp(_ context.Context, method string, _ any, call func() error) error {
	err := call()
	if changesMembers(method) && status.Code(err) == codes.DeadlineExceeded {
		return rpctypes.ErrGRPCMemberNotEnoughStarted // any definite rejection would do
	}
	return err
}

func pretending(_ context.Context, method string, _ any, call func() error) error {
	err := call()
	if strings.HasSuffix(method, "/MemberPromote") {
		return nil
	}
	return err
}
