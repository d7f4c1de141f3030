//go:build linux

package machine_test

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/vishvananda/netlink"

	"github.com/etcdrill/etcdrill/lab/embedded/machine"
	"github.com/etcdrill/etcdrill/sop/host"
)

func TestAddresses(t *testing.T) {
	in := namespace(t)
	require.NoError(t, in(func() error {
		lo, err := netlink.LinkByName("lo")
		if err != nil {
			return err
		}
		var errs []error
		for _, text := range []string{"10.10.10.11/32", "10.10.10.2/24", "fd00::7/64"} {
			a, err := netlink.ParseAddr(text)
			errs = append(errs, err, netlink.AddrAdd(lo, a))
		}
		return errors.Join(errs...)
	}))
	want := []string{"10.10.10.11", "10.10.10.2", "fd00::7"}
	for name, within := range map[string]func(func() error) error{"thread": in, "process": nil} {
		t.Run(name, func(t *testing.T) {
			m := newMachine(t, func(c *machine.Config) {
				c.Spawn = func(cmd *exec.Cmd) error { return in(cmd.Start) }
				c.Within = within
			})
			require.Equal(t, want, look(t, m, host.Question{Addrs: true}).Addrs)
			require.Empty(t, look(t, m, host.Question{}).Addrs)
		})
	}
}

func TestHTTP(t *testing.T) {
	m := newMachine(t)
	s := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/long":
			_, _ = w.Write(bytes.Repeat([]byte("x"), 100_000))
		case "/moved":
			http.Redirect(w, r, "/patroni", http.StatusFound)
		default:
			w.WriteHeader(http.StatusServiceUnavailable)
			_, _ = w.Write([]byte(`{"state":"starting"}`))
		}
	}))
	defer s.Close()
	_, port, err := net.SplitHostPort(s.Listener.Addr().String())
	require.NoError(t, err)
	base := "https://localhost:" + port // a name from the machine's own /etc/hosts
	refused := fmt.Sprintf("http://127.0.0.1:%d/", freePort(t))
	q := host.Question{HTTP: []string{base + "/patroni", base + "/long", base + "/moved", refused, "http://unknown.example:1/", "::"}}
	got := look(t, m, q).HTTP
	require.Equal(t, host.Reply{Status: 503, Body: []byte(`{"state":"starting"}`)}, got[base+"/patroni"])
	require.Len(t, got[base+"/long"].Body, 64<<10)
	require.Equal(t, http.StatusFound, got[base+"/moved"].Status)
	require.Contains(t, got[refused].Problem, "connection refused")
	require.Contains(t, got["http://unknown.example:1/"].Problem, "no such host")
	require.NotEmpty(t, got["::"].Problem)
}

func TestHandshakes(t *testing.T) {
	m := newMachine(t)
	authority := newAuthority(t)
	ca := authority.pem
	cert, key := authority.issue(t, 2, "n1", "127.0.0.1")
	pool := x509.NewCertPool()
	require.True(t, pool.AppendCertsFromPEM(ca))
	pair, err := tls.X509KeyPair(cert, key)
	require.NoError(t, err)
	s := httptest.NewUnstartedServer(http.NotFoundHandler())
	s.TLS = &tls.Config{Certificates: []tls.Certificate{pair}, ClientCAs: pool, ClientAuth: tls.RequireAndVerifyClientCert}
	s.Config.ErrorLog = nil
	s.StartTLS()
	defer s.Close()
	address := s.Listener.Addr().String()
	do(t, m, write("/ca.crt", string(ca)), write("/client.crt", string(cert)), write("/client.key", string(key)), write("/empty.crt", ""))
	free := fmt.Sprintf("127.0.0.1:%d", freePort(t))
	good := host.Handshake{Address: address, CA: "/ca.crt", Cert: "/client.crt", Key: "/client.key"}
	nobody := host.Handshake{Address: address, CA: "/ca.crt"}
	stranger := host.Handshake{Address: address, Cert: "/client.crt", Key: "/client.key"}
	missing := host.Handshake{Address: address, CA: "/ca.crt", Cert: "/no.crt", Key: "/client.key"}
	wrong := host.Handshake{Address: address, CA: "/empty.crt"}
	closed := host.Handshake{Address: free, CA: "/ca.crt"}
	got := look(t, m, host.Question{TLS: []host.Handshake{good, nobody, stranger, missing, wrong, closed}}).Handshakes
	require.Len(t, got, 6)
	require.Empty(t, got[0])
	require.Contains(t, got[1], "certificate required", "the server refuses after its part of the handshake")
	require.Contains(t, got[2], "unknown authority")
	require.Contains(t, got[3], "open /no.crt: no such file")
	require.Contains(t, got[4], "no certificate")
	require.Contains(t, got[5], "connection refused")
}
