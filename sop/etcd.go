package sop

import (
	"bufio"
	"context"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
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
	// Fsync is a lower bound for the 99th percentile of its WAL fsync duration since it
	// started, from its metrics; zero if it has made no fsync.
	Fsync(ctx context.Context) (time.Duration, error)
	// Auth manages users and roles.
	Auth() pb.AuthClient
	// KV and Lease are used for the lock and the probes.
	KV() clientv3.KV
	Lease() clientv3.Lease
	Close() error
}

// A Dialer connects to one member.
type Dialer func(ctx context.Context, endpoint string) (Etcd, error)

// member implements Etcd with the upstream client. Status reads use the gRPC API directly,
// because clientv3 waits for a dead endpoint to come back.
type etcdConn struct {
	client         *clientv3.Client
	endpoint       string
	user, password string // set if authentication is enabled
	web            *http.Client
	ends           *ends
}

// ends holds the local addresses of connections. They distinguish etcdrill's connections from
// those of other clients on a member's host.
type ends struct {
	mu  sync.Mutex
	all []string // "address:port"
}

// by wraps a Way so that it records the local address of each connection.
func (e *ends) by(way Way) Way {
	return func(ctx context.Context, address string) (net.Conn, error) {
		c, err := way.connect(ctx, address)
		if err == nil {
			e.mu.Lock()
			defer e.mu.Unlock()
			e.all = append(e.all, c.LocalAddr().String())
		}
		return c, err
	}
}

// ownEnds returns the local addresses of this Site's connections to members.
func (s *Site) ownEnds() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	var all []string
	for _, c := range s.conns {
		m, ok := c.(*etcdConn)
		if g, guest := c.(*guestOf); guest {
			m, ok = g.etcdConn, true
		}
		if !ok {
			continue
		}
		m.ends.mu.Lock()
		all = append(all, m.ends.all...)
		m.ends.mu.Unlock()
	}
	return all
}

// A Way is a dial function. The nil Way uses this machine's network.
type Way func(ctx context.Context, address string) (net.Conn, error)

func (w Way) connect(ctx context.Context, address string) (net.Conn, error) {
	if w == nil {
		return (&net.Dialer{}).DialContext(ctx, "tcp", address)
	}
	return w(ctx, address)
}

// DialMember connects to one member with etcd's client. cfg provides TLS, user and
// password; DialMember sets the endpoints and the logger, and allows at least eight
// seconds for a login.
func DialMember(cfg clientv3.Config, endpoint string, way Way) (Etcd, error) {
	web := &http.Transport{TLSClientConfig: cfg.TLS, DisableKeepAlives: true, DisableCompression: true} // spare the members the cost of compression
	own := &ends{}
	dial := own.by(way)
	cfg.DialOptions = append(slices.Clone(cfg.DialOptions), grpc.WithContextDialer(dial))
	web.DialContext = func(ctx context.Context, _, address string) (net.Conn, error) { return dial(ctx, address) }
	cfg.Endpoints = []string{endpoint}
	cfg.Logger = zap.NewNop()
	cfg.MaxCallSendMsgSize = 0
	cfg.RejectOldCluster = false
	cfg.BackoffWaitBetween = 20 * time.Millisecond
	if cfg.Username != "" {
		if err := knock(cfg.DialTimeout, endpoint, way); err != nil {
			return nil, fmt.Errorf("dial %s: %w", endpoint, err)
		}
		cfg.DialTimeout = max(cfg.DialTimeout, loginPatience)
	}
	c, err := clientv3.New(cfg)
	guest := cfg.Username != "" && err != nil && rpctypes.ErrorDesc(err) == rpctypes.ErrorDesc(rpctypes.ErrGRPCNotSupportedForLearner)
	user, password := cfg.Username, cfg.Password
	if guest {
		cfg.Username, cfg.Password = "", ""
		c, err = clientv3.New(cfg)
	}
	if err != nil {
		return nil, fmt.Errorf("dial %s: %w", endpoint, err)
	}
	m := &etcdConn{client: c, endpoint: endpoint, user: user, password: password, web: &http.Client{Transport: web}, ends: own}
	if guest {
		return &guestOf{etcdConn: m}, nil
	}
	return m, nil
}

// loginPatience is the timeout for a login at a reachable member. A login costs etcd 50 ms of
// CPU time, and all clients log in at once when authentication is enabled. A login that times
// out still costs that time, and has to be repeated.
const loginPatience = 8 * time.Second

// knock checks that an endpoint accepts connections. The upstream client logs in when it is
// created, and would wait for an unreachable member until its timeout.
func knock(patience time.Duration, endpoint string, way Way) error {
	ctx := context.Background() // not a request's context: the connection outlives the request
	if patience > 0 {
		var stop context.CancelFunc
		ctx, stop = context.WithTimeout(ctx, patience)
		defer stop()
	}
	c, err := way.connect(ctx, dialable(endpoint))
	if err != nil {
		return err
	}
	return c.Close()
}

// login returns an auth token for this connection's user. The token is valid on every member.
func (m *etcdConn) login(ctx context.Context) (string, error) {
	r, err := pb.NewAuthClient(m.conn()).Authenticate(ctx, &pb.AuthenticateRequest{Name: m.user, Password: m.password})
	if err != nil {
		return "", rpctypes.Error(err)
	}
	return r.Token, nil
}

// A guestOf is a connection to a learner with authentication enabled. A learner rejects
// logins, but accepts a token that a voter issued.
type guestOf struct {
	*etcdConn
	borrow func(ctx context.Context) (string, error)

	mu    sync.Mutex
	token string
}

func (g *guestOf) Status(ctx context.Context) (*pb.StatusResponse, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for try := 0; ; try++ {
		if g.token == "" {
			token, err := g.borrow(ctx)
			if err != nil {
				return nil, fmt.Errorf("get an auth token for the learner from a voter: %w", err)
			}
			g.token = token
		}
		r, err := g.etcdConn.Status(metadata.AppendToOutgoingContext(ctx, rpctypes.TokenFieldNameGRPC, g.token))
		if !is(err, rpctypes.ErrInvalidAuthToken, rpctypes.ErrAuthOldRevision) {
			return r, err
		}
		if g.token = ""; try > 0 {
			return nil, err
		}
	}
}

func (m *etcdConn) conn() grpc.ClientConnInterface { return m.client.ActiveConnection() }

func (m *etcdConn) Status(ctx context.Context) (*pb.StatusResponse, error) {
	r, err := pb.NewMaintenanceClient(m.conn()).Status(ctx, &pb.StatusRequest{})
	return r, rpctypes.Error(err)
}

func (m *etcdConn) Members(ctx context.Context, linearizable bool) (*pb.MemberListResponse, error) {
	r, err := pb.NewClusterClient(m.conn()).MemberList(ctx, &pb.MemberListRequest{Linearizable: linearizable})
	return r, rpctypes.Error(err)
}

func (m *etcdConn) AddLearner(ctx context.Context, peerURL string) (*pb.MemberAddResponse, error) {
	r, err := pb.NewClusterClient(m.conn()).MemberAdd(ctx, &pb.MemberAddRequest{PeerURLs: []string{peerURL}, IsLearner: true})
	return r, rpctypes.Error(err)
}

func (m *etcdConn) Promote(ctx context.Context, id uint64) error {
	_, err := pb.NewClusterClient(m.conn()).MemberPromote(ctx, &pb.MemberPromoteRequest{ID: id})
	return rpctypes.Error(err)
}

func (m *etcdConn) Remove(ctx context.Context, id uint64) error {
	_, err := pb.NewClusterClient(m.conn()).MemberRemove(ctx, &pb.MemberRemoveRequest{ID: id})
	return rpctypes.Error(err)
}

func (m *etcdConn) MoveLeader(ctx context.Context, to uint64) error {
	_, err := pb.NewMaintenanceClient(m.conn()).MoveLeader(ctx, &pb.MoveLeaderRequest{TargetID: to})
	return rpctypes.Error(err)
}

func (m *etcdConn) ClusterVersion(ctx context.Context) (string, error) {
	var v struct {
		Cluster string `json:"etcdcluster"`
	}
	err := m.get(ctx, "/version", func(body io.Reader) error { return json.NewDecoder(body).Decode(&v) })
	if err != nil || v.Cluster == notDecided {
		return "", err
	}
	return v.Cluster, nil
}

// notDecided is what etcd reports until the members agree on a cluster version.
const notDecided = "not_decided"

func (m *etcdConn) Downgrade(ctx context.Context, version string) error {
	r := &pb.DowngradeRequest{Action: pb.DowngradeRequest_ENABLE, Version: version}
	if version == "" {
		r.Action = pb.DowngradeRequest_CANCEL
	}
	_, err := pb.NewMaintenanceClient(m.conn()).Downgrade(ctx, r)
	return rpctypes.Error(err)
}

func (m *etcdConn) HashKV(ctx context.Context, revision int64) (*pb.HashKVResponse, error) {
	m.renewToken(ctx)
	r, err := pb.NewMaintenanceClient(m.conn()).HashKV(ctx, &pb.HashKVRequest{Revision: revision})
	return r, authError(err)
}

// Compacted reads a key at revision 1, which a compacted store rejects immediately. Only then
// does it open a watch from revision 1, which returns the compact revision without a scan.
func (m *etcdConn) Compacted(ctx context.Context) (int64, error) {
	_, err := m.client.Get(ctx, "\x00", clientv3.WithRev(1), clientv3.WithSerializable(), clientv3.WithKeysOnly())
	switch {
	case err == nil, errors.Is(err, rpctypes.ErrFutureRev):
		return 0, nil
	case !errors.Is(err, rpctypes.ErrCompacted):
		return 0, err
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	for r := range m.client.Watch(ctx, "\x00", clientv3.WithRev(1)) {
		if r.CompactRevision > 0 {
			return r.CompactRevision, nil
		}
		if err := r.Err(); err != nil {
			return 0, err
		}
	}
	return 0, ctx.Err()
}

// renewToken makes the upstream client log in again if its token has expired, which happens
// five minutes after the token's last use. With etcd 3.5, the client does not detect the
// expiry in maintenance calls.
func (m *etcdConn) renewToken(ctx context.Context) {
	_, _ = m.client.Get(ctx, "\x00", clientv3.WithSerializable(), clientv3.WithKeysOnly())
}

// authError is like rpctypes.Error, but also converts the auth errors of maintenance calls in
// etcd 3.5. Those have the server's internal messages (server/auth, Err...).
func authError(err error) error {
	switch status.Convert(err).Message() {
	case "auth: permission denied":
		return rpctypes.ErrPermissionDenied
	case "auth: user not found":
		return rpctypes.ErrUserNotFound
	case "auth: user name is empty":
		return rpctypes.ErrUserEmpty
	case "auth: invalid auth token":
		return rpctypes.ErrInvalidAuthToken
	}
	return rpctypes.Error(err)
}

func (m *etcdConn) Defragment(ctx context.Context) error {
	m.renewToken(ctx)
	_, err := pb.NewMaintenanceClient(m.conn()).Defragment(ctx, &pb.DefragmentRequest{})
	return authError(err)
}

func (m *etcdConn) Compact(ctx context.Context, revision int64) error {
	_, err := pb.NewKVClient(m.conn()).Compact(ctx, &pb.CompactionRequest{Revision: revision, Physical: true})
	return rpctypes.Error(err)
}

func (m *etcdConn) Disarm(ctx context.Context, id uint64, kind string) error {
	_, err := pb.NewMaintenanceClient(m.conn()).Alarm(ctx, &pb.AlarmRequest{Action: pb.AlarmRequest_DEACTIVATE, MemberID: id, Alarm: pb.AlarmType(pb.AlarmType_value[kind])})
	return rpctypes.Error(err)
}

// Served uses a new connection, because existing ones may predate a change of the certificate.
func (m *etcdConn) Served(ctx context.Context) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, m.endpoint+"/health", nil)
	if err != nil {
		return nil, fmt.Errorf("read the certificate of %s: %w", m.endpoint, err)
	}
	r, err := m.web.Do(req)
	if err != nil {
		return nil, fmt.Errorf("read the certificate of %s: %w", m.endpoint, err)
	}
	defer r.Body.Close()
	if r.TLS == nil || len(r.TLS.PeerCertificates) == 0 {
		return nil, fmt.Errorf("read the certificate of %s: the member presents none", m.endpoint)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: r.TLS.PeerCertificates[0].Raw}), nil
}

func (m *etcdConn) Snapshot(ctx context.Context) (io.ReadCloser, error) {
	return m.client.Snapshot(ctx)
}

func (m *etcdConn) Watchers(ctx context.Context) (int, error) {
	return m.watchers(ctx, "etcd_debugging_mvcc_watcher_total")
}

func (m *etcdConn) Behind(ctx context.Context) (int, error) {
	return m.watchers(ctx, "etcd_debugging_mvcc_slow_watcher_total")
}

func (m *etcdConn) watchers(ctx context.Context, metric string) (int, error) {
	watchers := -1
	err := m.metrics(ctx, samples{metric: func(_ string, value float64) { watchers = int(value) }})
	if err == nil && watchers < 0 {
		err = errors.New("read metrics: the number of watchers is missing")
	}
	return watchers, err
}

func (m *etcdConn) Fsync(ctx context.Context) (time.Duration, error) {
	var h histogram
	err := m.metrics(ctx, samples{"etcd_disk_wal_fsync_duration_seconds_bucket": h.add})
	return h.quantile(0.99), err
}

// samples maps a metric's name to a function that is called with the labels and value of each
// of its samples.
type samples map[string]func(labels string, value float64)

// metrics scrapes the member's metrics once, and passes the samples to the functions in of.
func (m *etcdConn) metrics(ctx context.Context, of samples) error {
	return m.get(ctx, "/metrics", func(body io.Reader) error {
		lines := bufio.NewScanner(body)
		for lines.Scan() {
			end := max(strings.IndexAny(lines.Text(), " {"), 0)
			name, rest := lines.Text()[:end], lines.Text()[end:]
			f, ok := of[name]
			if !ok {
				continue
			}
			labels, value, _ := strings.Cut(rest, " ")
			n, err := strconv.ParseFloat(strings.TrimSpace(value), 64)
			if err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
			f(labels, n)
		}
		return lines.Err()
	})
}

// get sends an HTTP GET request to the member and passes the response body to read.
func (m *etcdConn) get(ctx context.Context, path string, read func(body io.Reader) error) error {
	what := strings.TrimPrefix(path, "/")
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, m.endpoint+path, nil)
	if err != nil {
		return err
	}
	r, err := m.web.Do(req)
	if err != nil {
		return fmt.Errorf("read %s: %w", what, err)
	}
	defer r.Body.Close()
	if r.StatusCode != http.StatusOK {
		return fmt.Errorf("read %s: %s", what, r.Status)
	}
	if err := read(r.Body); err != nil {
		return fmt.Errorf("read %s: %w", what, err)
	}
	return nil
}

// A histogram is a Prometheus histogram: counts[i] observations took at most bounds[i]
// seconds.
type histogram struct {
	bounds []float64 // seconds, ascending; the last is +Inf
	counts []float64
}

func (h *histogram) add(labels string, count float64) {
	le, _ := strings.CutPrefix(labels, `{le="`)
	le, _, _ = strings.Cut(le, `"`)
	if bound, err := strconv.ParseFloat(le, 64); err == nil {
		h.bounds, h.counts = append(h.bounds, bound), append(h.counts, count)
	}
}

// quantile returns the lower bound of the bucket that contains the quantile q. The true value
// is at least that, so coarse buckets cause no false alarm.
func (h histogram) quantile(q float64) time.Duration {
	if len(h.counts) == 0 || h.counts[len(h.counts)-1] == 0 {
		return 0
	}
	for i, n := range h.counts {
		if n >= q*h.counts[len(h.counts)-1] {
			if i == 0 {
				return 0
			}
			return time.Duration(h.bounds[i-1] * float64(time.Second))
		}
	}
	return 0
}

func (m *etcdConn) Auth() pb.AuthClient   { return pb.NewAuthClient(m.conn()) }
func (m *etcdConn) KV() clientv3.KV       { return m.client }
func (m *etcdConn) Lease() clientv3.Lease { return m.client }
func (m *etcdConn) Close() error          { return m.client.Close() }
