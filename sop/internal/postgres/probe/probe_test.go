package probe_test

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/client/pkg/v3/transport"
	"go.etcd.io/etcd/server/v3/embed"
	"go.uber.org/zap"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/probe"
	"github.com/etcdrill/etcdrill/sop/pki"
)

// A clientHost is this machine. Only root can read its file "secret", and postgres needs the group ssl-cert.
type clientHost struct {
	host.Host
	forbidsForwarding bool
	handshake         string // the result of its own handshakes
}

func (clientHost) Name() string { return "db" }

func (h clientHost) Look(_ context.Context, q host.Question) (host.Facts, error) {
	f := host.Facts{Files: map[string]host.File{}, Dials: map[string]string{}}
	for _, name := range q.Files {
		content, err := os.ReadFile(name)
		if f.Files[name] = (host.File{Exists: err == nil, Content: content}); filepath.Base(name) == "secret" {
			f.Files[name] = host.File{Exists: true, Problem: "Permission denied"}
		}
	}
	for _, trial := range q.Trials {
		var tried host.Tried
		if trial.User == "postgres" && !slices.Contains(trial.Groups, "ssl-cert") {
			tried = host.Tried{Status: host.TrialDenied, Said: "the user postgres cannot read " + trial.Reads[len(trial.Reads)-1] + "\n"}
		}
		f.Trials = append(f.Trials, tried)
	}
	for range q.TLS {
		f.Handshakes = append(f.Handshakes, h.handshake)
	}
	for _, address := range q.Dial {
		if c, err := net.Dial("tcp", address); err != nil {
			f.Dials[address] = err.Error()
		} else if err := c.Close(); err != nil {
			return f, err
		}
	}
	return f, nil
}

func (h clientHost) DialContext(ctx context.Context, address string) (net.Conn, error) {
	if h.forbidsForwarding {
		return nil, errors.New("forwarding request failed")
	}
	return new(net.Dialer).DialContext(ctx, "tcp", strings.Replace(address, otherHostName, "127.0.0.1", 1))
}

// otherHostName is a name of this machine that no certificate has.
const otherHostName = "balancer.test"

// issue writes a new CA and a certificate with a common name.
func issue(t *testing.T) (files transport.TLSInfo, config *tls.Config) {
	ca, err := pki.NewCA(rand.Reader, time.Now())
	require.NoError(t, err)
	pair, err := ca.Issue(rand.Reader, time.Now(), pki.Leaf{Name: "pg", Host: "127.0.0.1"})
	require.NoError(t, err)
	dir := t.TempDir()
	write := func(name string, content []byte) string {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), content, 0o600))
		return filepath.Join(dir, name)
	}
	config, err = pki.TLSConfig(ca.CertPEM, pair.CertPEM, pair.KeyPEM)
	require.NoError(t, err)
	return transport.TLSInfo{TrustedCAFile: write("ca", ca.CertPEM), CertFile: write("cert", pair.CertPEM), KeyFile: write("key", pair.KeyPEM)}, config
}

func freeAddress(t *testing.T) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	require.NoError(t, l.Close())
	return l.Addr().String()
}

// startMember starts etcd with the user pg, who may use /pg/, and returns its URL.
func startMember(t *testing.T, files transport.TLSInfo, gateway, auth bool) string {
	c := embed.NewConfig()
	client, peer := []url.URL{{Scheme: "https", Host: freeAddress(t)}}, []url.URL{{Scheme: "http", Host: freeAddress(t)}}
	c.ListenClientUrls, c.AdvertiseClientUrls, c.ListenPeerUrls, c.AdvertisePeerUrls = client, client, peer, peer
	c.Dir, c.InitialCluster, c.ClientTLSInfo, c.EnableGRPCGateway = t.TempDir(), c.InitialClusterFromName(c.Name), files, gateway
	c.BcryptCost, c.UnsafeNoFsync, c.ZapLoggerBuilder = 4, true, embed.NewZapLoggerBuilder(zap.NewNop())
	e, err := embed.StartEtcd(c)
	require.NoError(t, err)
	t.Cleanup(e.Close)
	<-e.Server.ReadyNotify()
	must := func(_ any, err error) { require.NoError(t, err) }
	s, ctx := e.Server, t.Context()
	for _, name := range []string{"root", "pg"} {
		must(s.UserAdd(ctx, &pb.AuthUserAddRequest{Name: name, Password: "hush"}))
		must(s.RoleAdd(ctx, &pb.AuthRoleAddRequest{Name: name}))
		must(s.UserGrantRole(ctx, &pb.AuthUserGrantRoleRequest{User: name, Role: name}))
	}
	must(s.RoleGrantPermission(ctx, &pb.AuthRoleGrantPermissionRequest{Name: "pg",
		Perm: &authpb.Permission{PermType: authpb.READWRITE, Key: []byte("/pg/"), RangeEnd: []byte("/pg0")}}))
	if auth {
		must(s.AuthEnable(ctx, &pb.AuthEnableRequest{}))
	}
	return client[0].String()
}

func TestProbesOfRealMembers(t *testing.T) {
	testenv.Slow(t)
	files, own := issue(t)
	foreign, _ := issue(t)
	certAuth := files
	certAuth.ClientCertAuth = true
	open, withAuth := startMember(t, files, true, false), startMember(t, files, true, true)
	withCertAuth, noGateway := startMember(t, certAuth, true, true), startMember(t, files, false, false)

	type request = probe.Request
	const accepted, rejected, unreachable, notChecked = probe.Accepted, probe.Rejected, probe.Unreachable, probe.NotChecked
	noLogin, hiddenKey := func(r *request) { r.User = "" }, func(r *request) { r.Key = "/secret" }
	failsAt := map[probe.Stage][]string{
		probe.StageFiles:      {"missing file", "foreign key", "a key as the CA"},
		probe.StageConnection: {"nothing listens"},
		probe.StageServerCert: {"foreign CA"},
		probe.StageClientCert: {"foreign certificate", "no certificate", "common name"},
		probe.StageAPI:        {"gateway off", "no root, no gateway"},
		probe.StageLogin:      {"no login", "wrong password"},
		probe.StagePermission: {"no permission"},
	}
	for name, c := range map[string]struct {
		url           string
		change        func(*request)
		gateway, grpc probe.Outcome
		reason        string // of the gateway
	}{
		"no authentication":   {open, noLogin, accepted, accepted, ""},
		"needless login":      {open, nil, accepted, accepted, ""},
		"login":               {withAuth, nil, accepted, accepted, ""},
		"no login":            {withAuth, noLogin, rejected, rejected, "user name is empty"},
		"wrong password":      {withAuth, func(r *request) { r.Password = "other" }, rejected, rejected, "authentication failed"},
		"no permission":       {withAuth, func(r *request) { r.Reads = "/other/" }, rejected, rejected, "permission denied"},
		"common name":         {withCertAuth, nil, rejected, accepted, "CommonName"},
		"gateway off":         {noGateway, nil, rejected, accepted, "does not serve the HTTP gateway"},
		"foreign CA":          {open, func(r *request) { r.CA = foreign.TrustedCAFile }, rejected, rejected, "x509"},
		"foreign certificate": {open, func(r *request) { r.Cert, r.Key = foreign.CertFile, foreign.KeyFile }, rejected, rejected, "remote error: tls"},
		"no certificate":      {open, func(r *request) { r.Cert, r.Key = "", "" }, rejected, rejected, "remote error: tls"},
		"missing file":        {open, func(r *request) { r.Cert += ".gone" }, rejected, rejected, "does not exist"},
		"foreign key":         {open, func(r *request) { r.Key = foreign.KeyFile }, rejected, rejected, "is not the key of"},
		"a key as the CA":     {open, func(r *request) { r.CA = r.Key }, rejected, rejected, "has no certificate"},
		"in a container":      {open, func(r *request) { r.CA, r.Cert, r.Key = "/c/ca", "/c/cert", "/c/key" }, notChecked, notChecked, "was not found"},
		"no root":             {withAuth, hiddenKey, notChecked, notChecked, "the HTTP gateway answers"},
		"no root, no gateway": {noGateway, hiddenKey, rejected, notChecked, "does not serve"},
		"no root, own name":   {withCertAuth, hiddenKey, notChecked, notChecked, probe.ErrNeedsRoot.Error()},
		"nothing listens":     {"https://" + freeAddress(t), nil, unreachable, unreachable, "refused"},
	} {
		t.Run(name, func(t *testing.T) {
			r := request{API: probe.Gateway, URL: c.url, CA: files.TrustedCAFile, Cert: files.CertFile, Key: files.KeyFile,
				User: "pg", Password: "hush", Reads: "/pg/test/", ListsMembers: true}
			if c.change != nil {
				c.change(&r)
			}
			overGRPC := r
			overGRPC.API = probe.GRPC
			p := probe.Prober{Timeout: 10 * time.Second, Own: func() (*tls.Config, error) { return own, nil }}
			got := p.Run(t.Context(), clientHost{}, []request{r, overGRPC})
			require.Equal(t, []probe.Outcome{c.gateway, c.grpc}, []probe.Outcome{got[0].Outcome, got[1].Outcome}, "%v", got)
			require.Contains(t, got[0].Reason, c.reason)
			if c.gateway == rejected || c.gateway == unreachable {
				require.Contains(t, failsAt[got[0].Stage], name, got[0].Stage)
			}
			require.Equal(t, slices.Contains([]string{"no login", "wrong password", "no permission"}, name), got[0].Denied)
		})
	}

	t.Run("all reasons", func(t *testing.T) {
		foreignCA := func(r *request) { r.CA = foreign.TrustedCAFile }
		foreignCert := func(r *request) { r.Cert, r.Key = foreign.CertFile, foreign.KeyFile }
		wrongPassword := func(r *request) { r.Password = "other" }
		otherKeys := func(r *request) { r.Reads = "/other/" }
		oldPatroni := func(r *request) { r.ListsBeforeLogin = true }
		otherName := func(r *request) { r.URL = strings.Replace(r.URL, "127.0.0.1", otherHostName, 1) }
		stagesOf := func(url string, changes ...func(*request)) (stages []probe.Stage) {
			r := request{API: probe.Gateway, URL: url, CA: files.TrustedCAFile, Cert: files.CertFile, Key: files.KeyFile,
				User: "pg", Password: "hush", Reads: "/pg/test/", ListsMembers: true}
			for _, change := range changes {
				change(&r)
			}
			p := probe.Prober{Timeout: 10 * time.Second, Own: func() (*tls.Config, error) { return own, nil }}
			got := p.Run(t.Context(), clientHost{}, []request{r})[0]
			if got.Outcome == accepted {
				return nil
			}
			for _, f := range append([]probe.Failure{got.Failure()}, got.Further...) {
				stages = append(stages, f.Stage)
			}
			return stages
		}
		type stages = []probe.Stage
		const server, client, list = probe.StageServerCert, probe.StageClientCert, probe.StageMemberList
		require.Equal(t, stages{server}, stagesOf(withAuth, foreignCA))
		require.Equal(t, stages{server, client}, stagesOf(withAuth, foreignCA, foreignCert))
		require.Equal(t, stages{server, client, probe.StageLogin}, stagesOf(withAuth, foreignCA, foreignCert, wrongPassword))
		require.Equal(t, stages{client, client}, stagesOf(withCertAuth, foreignCert), "its issuer, and its common name")
		require.Equal(t, stages{server, server}, stagesOf(withAuth, otherName, foreignCA, wrongPassword), "no login is sent")
		require.Equal(t, stages{list}, stagesOf(withAuth, oldPatroni))
		require.Equal(t, stages{probe.StagePermission, list}, stagesOf(withAuth, oldPatroni, otherKeys))
		require.Empty(t, stagesOf(open, oldPatroni))
	})

	t.Run("origin", func(t *testing.T) {
		r := request{API: probe.Gateway, URL: withAuth, CA: files.TrustedCAFile, Cert: files.CertFile, Key: files.KeyFile,
			User: "pg", Password: "hush", Reads: "/pg/test/", ThroughProxy: true}
		overGRPC, other := r, r
		overGRPC.API = probe.GRPC
		other.URL = open
		got := (&probe.Prober{Timeout: 10 * time.Second}).Run(t.Context(), clientHost{}, []request{r, overGRPC, other})
		require.NotZero(t, got[0].Origin.Member)
		require.Equal(t, got[0].Origin, got[1].Origin)
		require.NotEqual(t, got[0].Origin.Cluster, got[2].Origin.Cluster)
	})

	p := probe.Prober{Timeout: 10 * time.Second}
	v2 := []request{{API: probe.V2, URL: open, CA: files.TrustedCAFile, Cert: files.CertFile, Key: files.KeyFile, Reads: "/pg/test/"}}
	noV2 := p.Run(t.Context(), clientHost{}, v2)[0]
	require.Equal(t, rejected, noV2.Outcome)
	require.Equal(t, probe.Failure{Reason: "the member does not serve the v2 API (status 404)", Stage: probe.StageAPI, Link: probe.LinkWorks}, noV2.Failure())
	for problem, link := range map[string]probe.Link{"": probe.LinkWorks, "bad certificate": probe.LinkFails} {
		got := p.Run(t.Context(), clientHost{forbidsForwarding: true, handshake: problem}, v2)[0]
		require.Equal(t, notChecked, got.Outcome)
		require.Equal(t, link, got.Link, "the host's own handshake decides")
	}
}

// A login costs a member 50 ms, so its clients on all hosts share one.
func TestHostsShareALogin(t *testing.T) {
	var logins atomic.Int32
	member := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/authenticate") {
			logins.Add(1)
		}
		_, _ = io.WriteString(w, `{"header":{},"token":"t"}`)
	}))
	defer member.Close()
	p := probe.Prober{Timeout: 10 * time.Second}
	for range 50 {
		r := probe.Request{API: probe.Gateway, URL: member.URL, User: "pg", Password: "hush", Reads: "/pg/"}
		require.Equal(t, probe.Accepted, p.Run(t.Context(), clientHost{}, []probe.Request{r})[0].Outcome)
	}
	require.EqualValues(t, 1, logins.Load())
}

func TestClientsOwnUserMustReadItsKey(t *testing.T) {
	files, config := issue(t)
	member := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	member.TLS = &tls.Config{Certificates: config.Certificates}
	member.StartTLS()
	defer member.Close()
	as := func(o probe.Opener) probe.Request {
		return probe.Request{API: probe.Gateway, URL: member.URL, Reads: "/pg/", Opener: o,
			CA: files.TrustedCAFile, Cert: files.CertFile, Key: files.KeyFile}
	}
	p := probe.Prober{Timeout: 10 * time.Second}
	got := p.Run(t.Context(), clientHost{}, []probe.Request{
		as(probe.Opener{}),
		as(probe.Opener{User: "postgres", Groups: []string{"ssl-cert"}}),
		as(probe.Opener{User: "postgres"}),
	})
	accepted := probe.Result{Outcome: probe.Accepted, Link: probe.LinkWorks}
	denied := probe.Result{Outcome: probe.Rejected, Stage: probe.StageFiles, Link: probe.LinkFails, KeyDenied: true,
		Reason: "the user postgres cannot read " + files.KeyFile}
	require.Equal(t, []probe.Result{accepted, accepted, denied}, got)
}
