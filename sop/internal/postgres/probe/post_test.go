package probe

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/host"
)

// A hostWithoutCurl has files, and forwards connections.
type hostWithoutCurl struct {
	host.Host
	files map[string]host.File
}

func (h hostWithoutCurl) Post(context.Context, string, string, host.HTTPCredentials) (host.Reply, error) {
	return host.Reply{}, errors.ErrUnsupported
}

func (h hostWithoutCurl) Look(context.Context, host.Question) (host.Facts, error) {
	return host.Facts{Files: h.files}, nil
}

func (h hostWithoutCurl) DialContext(ctx context.Context, address string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", address)
}

func TestPostIsForwardedIfTheHostHasNoCurl(t *testing.T) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, password, _ := r.BasicAuth(); password != "right" {
			w.WriteHeader(http.StatusUnauthorized)
		} else if r.URL.Path == "/fails" {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	server.TLS = &tls.Config{ClientAuth: tls.RequireAnyClientCert}
	server.StartTLS()
	defer server.Close()
	key, err := x509.MarshalPKCS8PrivateKey(server.TLS.Certificates[0].PrivateKey)
	require.NoError(t, err)
	pair := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	pair = append(pair, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})...)
	h := hostWithoutCurl{files: map[string]host.File{"/ctl.pem": {Exists: true, Content: pair}}}
	post := func(page, cert, password string) error {
		return Post(t.Context(), h, server.URL+page, "", host.HTTPCredentials{Cert: cert, User: "admin", Password: password})
	}

	require.NoError(t, post("/restart", "/ctl.pem", "right"))
	require.ErrorIs(t, post("/fails", "/ctl.pem", "right"), ErrUnavailable)
	require.ErrorContains(t, post("/restart", "/ctl.pem", "wrong"), "status 401")
	require.ErrorContains(t, post("/restart", "/other.pem", "right"), "/other.pem cannot be read")
}
