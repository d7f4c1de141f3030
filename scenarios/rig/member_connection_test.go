package rig

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/scenarios/rig/backend"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/pki"
)

func TestSettingsOfAProcess(t *testing.T) {
	const file = "listen-client-urls: https://0.0.0.0:3\nclient-transport-security: {cert-file: a.crt, key-file: /a.key, trusted-ca-file: /ca}\n"
	variables := []string{"ETCD_LISTEN_CLIENT_URLS=http://127.0.0.1:1,unix://x:0,https://10.0.0.1:2", "ETCD_PEER_CERT_FILE=/p.crt", "ETCD_PEER_KEY_FILE=/p.key"}
	for name, c := range map[string]struct {
		args string
		env  []string
		want memberSettings
	}{
		"nothing": {want: memberSettings{listeners: []listener{{"http", "2379", "127.0.0.1"}}}},
		"variables": {env: variables, want: memberSettings{
			listeners: []listener{{"http", "1", "127.0.0.1"}, {"https", "2", ""}}, keyPairs: []keyPairFiles{{"/p.crt", "/p.key"}}}},
		"flags": {args: "etcd --listen-client-urls http://db1:4 -listen-client-http-urls=http://db1:5", want: memberSettings{
			listeners: []listener{{"http", "4", ""}}, httpListeners: []listener{{"http", "5", ""}}}},
		"a file replaces all else": {args: "etcd --config-file etcd.yml", env: variables, want: memberSettings{
			listeners: []listener{{"https", "3", ""}}, trustedCA: "/ca", keyPairs: []keyPairFiles{{"/etc/a.crt", "/a.key"}}}},
	} {
		got, err := settingsOf(host.Process{Args: strings.Fields(c.args), Env: c.env, Dir: "/etc"}, func(path string) ([]byte, error) {
			require.Equal(t, "/etc/etcd.yml", path)
			return []byte(file), nil
		})
		require.NoError(t, err, name)
		require.Equal(t, c.want, got, name)
	}
}

const fakeMember = "10.0.0.1"

// A oneHostLab has one host, whose ports are those of servers on this machine's loopback.
type oneHostLab struct {
	backend.Lab
	dir     string
	process host.Process
	files   map[string][]byte
	ports   map[string]string // the address of the server behind each
}

type hostOfLab struct {
	host.Host
	lab *oneHostLab
}

func (l *oneHostLab) Kind() string          { return backend.EmbeddedKind }
func (l *oneHostLab) Inventory() string     { return filepath.Join(l.dir, "inventory.yml") }
func (l *oneHostLab) Host(string) host.Host { return hostOfLab{lab: l} }

func (l *oneHostLab) Connect(string) func(context.Context, string) (net.Conn, error) {
	return func(ctx context.Context, address string) (net.Conn, error) {
		_, port, _ := net.SplitHostPort(address)
		if l.ports[port] == "" {
			return nil, os.ErrNotExist
		}
		return new(net.Dialer).DialContext(ctx, "tcp", l.ports[port])
	}
}

func (h hostOfLab) Look(_ context.Context, q host.Question) (host.Facts, error) {
	facts := host.Facts{
		Units:     map[string]host.Unit{config.UnitName: {PID: h.lab.process.PID, Sub: "running"}},
		Processes: map[string][]host.Process{"etcd": {h.lab.process}},
		Files:     map[string]host.File{},
	}
	for _, path := range q.Files {
		facts.Files[path] = host.File{Exists: h.lab.files[path] != nil, Content: h.lab.files[path]}
	}
	return facts, nil
}

// newCA also writes the CA's certificate and a key pair from it to the host, as /NAME.ca, /NAME.crt and /NAME.key.
func (l *oneHostLab) newCA(t *testing.T, name string) *pki.CA {
	ca, err := pki.NewCANamed(rand.Reader, time.Now(), "the same name")
	require.NoError(t, err)
	pair, err := ca.Issue(rand.Reader, time.Now(), pki.Leaf{Name: name, Host: fakeMember, Validity: time.Hour})
	require.NoError(t, err)
	l.files["/"+name+".ca"], l.files["/"+name+".crt"], l.files["/"+name+".key"] = ca.CertPEM, pair.CertPEM, pair.KeyPEM
	return ca
}

// start replaces the member with one that has the key pair of one CA, and demands certificates from another.
func (l *oneHostLab) start(t *testing.T, port, own, trusted string) {
	server := httptest.NewUnstartedServer(http.NotFoundHandler())
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	var err error
	server.TLS, err = pki.TLSConfig(l.files["/"+trusted+".ca"], l.files["/"+own+".crt"], l.files["/"+own+".key"])
	require.NoError(t, err)
	server.TLS.NextProtos = []string{protocolGRPC, protocolHTTP}
	server.StartTLS()
	t.Cleanup(server.Close)
	l.ports = map[string]string{port: server.Listener.Addr().String()}
	l.process = host.Process{PID: l.process.PID + 1, Env: []string{
		"ETCD_LISTEN_CLIENT_URLS=https://0.0.0.0:" + port, "ETCD_CERT_FILE=/" + own + ".crt", "ETCD_KEY_FILE=/" + own + ".key",
	}}
}

func newOneHostRig(t *testing.T) (*Rig, *oneHostLab) {
	l := &oneHostLab{dir: t.TempDir(), files: map[string][]byte{}}
	pinned := map[string]string{fakeMember: "https://" + fakeMember + ":2379"}
	r := &Rig{Backend: l, followed: &followed{members: map[string]*knownMember{}, pinned: pinned}}
	require.NoError(t, r.PKI().Save(l.newCA(t, "first")))
	return r, l
}

func TestConnectionFollowsTheRunningMember(t *testing.T) {
	r, l := newOneHostRig(t)
	connect := func() error {
		_, err := r.ReadMember(t.Context(), fakeMember)
		require.NoError(t, err)
		conn, err := r.connectToMember(t.Context(), "", "http://"+fakeMember+":2379", protocolHTTP)
		if err != nil {
			return err
		}
		defer conn.Close()
		require.IsType(t, &tls.Conn{}, conn)
		_, _ = io.WriteString(conn, "GET / HTTP/1.0\r\n\r\n")
		_, err = conn.Read(make([]byte, 1))
		return err
	}
	l.start(t, "2379", "first", "first")
	require.NoError(t, connect(), "the lab's certificate")
	require.False(t, r.HasMoved(fakeMember))

	l.newCA(t, "own")
	l.start(t, "2179", "own", "own")
	require.NoError(t, connect(), "another port, and the member's own certificate")
	require.Equal(t, []string{"https://" + fakeMember + ":2179"}, r.ServedURLs(fakeMember))
	require.True(t, r.HasMoved(fakeMember))

	third := l.newCA(t, "third")
	l.start(t, "2379", "own", "third")
	require.ErrorIs(t, connect(), ErrUnreached)
	require.ErrorIs(t, r.Unreached([]string{fakeMember}), ErrUnreached)

	require.NoError(t, pki.DirAt(filepath.Join(r.PKI().Root, "elsewhere")).Save(third))
	l.start(t, "2379", "own", "third")
	require.NoError(t, connect(), "a CA anywhere below files/pki")
	require.NoError(t, r.Unreached([]string{fakeMember}))
}

func TestCertificateIsFoundForAProcessThatNobodyHasConnectedTo(t *testing.T) {
	r, l := newOneHostRig(t)
	members := []string{fakeMember}
	l.start(t, "2379", "first", "first")
	r.ReadMembers(t.Context(), members)
	require.NoError(t, r.TryAdvertised(t.Context(), fakeMember, "https://"+fakeMember+":2379", nil))

	l.newCA(t, "other")
	l.start(t, "2379", "other", "other")
	l.process.Env = append(l.process.Env, "ETCD_TRUSTED_CA_FILE=/other.ca")
	r.ReadMembers(t.Context(), members)
	files, _, err := r.clientFiles(t.Context(), members)
	require.NoError(t, err)
	require.Equal(t, string(l.files["/other.crt"]), files["client.crt"], "a later script's etcdctl")
}

func TestWhyASiteClientIsLockedOut(t *testing.T) {
	r, l := newOneHostRig(t)
	l.newCA(t, "other")
	l.start(t, "2379", "first", "first")
	r.ReadMembers(t.Context(), []string{fakeMember})
	const right = "hosts: '10.0.0.1:2379', protocol: https, cacert: /first.ca, cert: /first.crt, key: /first.key"
	for _, c := range []struct{ from, to, want string }{
		{},
		{"protocol: https", "protocol: http", "it uses http, and etcd serves https"},
		{"/first.ca", "/other.ca", "it rejects etcd's certificate: x509: certificate signed by unknown authority"},
		{"/first.ca", "/none", "its CA file /none does not exist"},
		{"/first.crt, key: /first.key", "/other.crt, key: /other.key", "etcd demands a client certificate"},
		{", cert: /first.crt, key: /first.key", "", "etcd demands a client certificate"},
		{"/first.key", "/other.key", "its certificate /first.crt cannot be used"},
	} {
		client := parseSiteClient([]byte("etcd3: {"+strings.Replace(right, c.from, c.to, 1)+"}\n"), false)
		require.NoError(t, client.Unparsed)
		client.key = "" // the server is no etcd
		err := r.TrySiteClient(t.Context(), client)[0]
		if c.want == "" {
			require.NoError(t, err)
			continue
		}
		require.ErrorAs(t, err, new(*Lockout), c.want)
		require.ErrorContains(t, err, c.want)
	}
}

func TestPasswordsInCalls(t *testing.T) {
	r := &Rig{followed: &followed{}}
	for _, line := range []string{
		"etcdctl user add root:one", "ssh a sudo etcdctl --user 'root:two' auth enable",
		"etcdctl user add root --new-user-password=three", "ssh a chown root:root /x",
	} {
		r.NoteCall(line)
	}
	require.Equal(t, []string{"one", "two", "three"}, r.followed.typedPasswords)
}
