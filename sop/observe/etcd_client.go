package observe

import (
	"context"
	"io"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/etcdclient"
)

// Etcd is a connection to a single member; a load-balancing client would hide a member
// that is down. Requests fail fast and return etcd's own errors.
type Etcd interface {
	Status(ctx context.Context) (*pb.StatusResponse, error)
	// Members reads the member list, linearizably or not.
	Members(ctx context.Context, linearizable bool) (*pb.MemberListResponse, error)
	AddLearner(ctx context.Context, peerURL string) (*pb.MemberAddResponse, error)
	Promote(ctx context.Context, id uint64) error
	Remove(ctx context.Context, id uint64) error
	UpdatePeerURL(ctx context.Context, id uint64, url string) error
	// MoveLeader must be sent to the leader.
	MoveLeader(ctx context.Context, to uint64) error
	// ClusterVersion is the version that the members agreed on, such as "3.6.0". It is
	// empty until they agree.
	ClusterVersion(ctx context.Context) (string, error)
	// Downgrade enables a downgrade to a minor version, or cancels it if the version is
	// empty.
	Downgrade(ctx context.Context, version string) error
	// HashKV hashes the keys at a revision. Hashes at compacted revisions are cached until
	// the member restarts. Any other revision blocks writes during the scan, and one below
	// the last compacted revision is rejected.
	HashKV(ctx context.Context, revision int64) (*pb.HashKVResponse, error)
	// Compacted returns the last compacted revision, or zero if there is none.
	Compacted(ctx context.Context) (int64, error)
	// Defragment rewrites the member's database. The member serves no requests meanwhile,
	// and continues even if the caller exits.
	Defragment(ctx context.Context) error
	// Compact compacts the key history up to a revision, and waits until the member has
	// done so on disk.
	Compact(ctx context.Context, revision int64) error
	// Disarm disarms an alarm of a member.
	Disarm(ctx context.Context, id uint64, kind string) error
	// Served is the PEM certificate that the member presents to a new connection.
	Served(ctx context.Context) ([]byte, error)
	// Snapshot returns the backend as a stream, followed by its SHA-256.
	Snapshot(ctx context.Context) (io.ReadCloser, error)
	// Watchers returns the number of open watches on this member, from its metrics.
	Watchers(ctx context.Context) (int, error)
	// Behind is how many of those watches are lagging.
	Behind(ctx context.Context) (int, error)
	// Health scrapes its metrics.
	Health(ctx context.Context) (etcdclient.Health, error)
	Ping(ctx context.Context) error
	// Auth manages users and roles.
	Auth() pb.AuthClient
	// KV and Lease are used for the lock and the probes.
	KV() clientv3.KV
	Lease() clientv3.Lease
	Close() error
}

// A Dialer connects to one member.
type Dialer func(ctx context.Context, endpoint string) (Etcd, error)

// A Way is a dial function. The nil Way uses this machine's network.
type Way = etcdclient.DialFunc

// DialMember connects to one member with etcd's client. cfg provides TLS, user and
// password; DialMember sets the endpoints and the logger, and allows at least eight
// seconds for a login.
func DialMember(cfg clientv3.Config, endpoint string, way Way) (Etcd, error) {
	return asEtcd(etcdclient.Dial(cfg, endpoint, way))
}

// An Access holds the network path and the credentials for connections to members.
type Access etcdclient.Access

// Dialer returns a Dialer that connects to each member separately.
func (a Access) Dialer() Dialer {
	dial := etcdclient.Access(a).Dialer()
	return func(ctx context.Context, endpoint string) (Etcd, error) { return asEtcd(dial(ctx, endpoint)) }
}

// asEtcd keeps a nil pointer out of the interface.
func asEtcd(c *etcdclient.Conn, err error) (Etcd, error) {
	if err != nil {
		return nil, err
	}
	return c, nil
}

func borrowsToken(c Etcd) bool {
	m, ok := c.(*etcdclient.Conn)
	return ok && m.BorrowsToken()
}

// Explain returns etcd's error text, unchanged, followed by its meaning.
func Explain(err error) string { return etcdclient.Explain(err) }
