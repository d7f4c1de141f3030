package maintenance

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/scenarios/e2e/internal/labtest"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/rotation"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A caller is a client with a fixed CA and certificate. It connects to each member in turn,
// with a new connection each time.
type caller struct {
	name     string
	rig      *rig.Rig
	ca, cert []byte
	key      []byte
	mu       sync.Mutex
	got      map[string]int // successful calls, by host
	cut      []string       // errors from a rejected certificate, on either side
}

// call makes one write through the member on a host.
func (c *caller) call(ctx context.Context, name string) error {
	config, err := pki.TLSConfig(c.ca, c.cert, c.key)
	if err != nil {
		return err
	}
	ctx, stop := context.WithTimeout(ctx, 3*time.Second)
	defer stop()
	m, err := observe.DialMember(clientv3.Config{TLS: config, DialTimeout: 2 * time.Second}, rig.Endpoints(name)[0], c.rig.Lab.DialContext("client"))
	if err != nil {
		return err
	}
	defer m.Close()
	if _, err = m.Status(ctx); err != nil { // Status fails fast and reports the cause
		return err
	}
	_, err = m.KV().Put(ctx, "/callers/"+c.name, name)
	return err
}

// listen connects, sends nothing, and returns the error of the first read. A client that
// writes to a member that closes the connection may not receive the TLS alert.
func (c *caller) listen(ctx context.Context, name string) error {
	config, err := pki.TLSConfig(c.ca, c.cert, c.key)
	if err != nil {
		return err
	}
	config.ServerName = name
	ctx, stop := context.WithTimeout(ctx, 10*time.Second)
	defer stop()
	conn, err := c.rig.Lab.DialContext("client")(ctx, name+":2379")
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	_, err = tls.Client(conn, config).Read(make([]byte, 1))
	return err
}

// goOn makes calls until ctx is done. It limits the rate so as not to overload the members,
// because each call opens a new connection.
func (c *caller) goOn(ctx context.Context, hosts ...string) {
	pace := time.NewTicker(100 * time.Millisecond)
	defer pace.Stop()
	for {
		for _, h := range hosts {
			select {
			case <-pace.C:
			case <-ctx.Done():
				return
			}
			err := c.call(ctx, h)
			c.mu.Lock()
			switch {
			case err == nil:
				c.got[h]++
			case ctx.Err() == nil && distrusts(err):
				c.cut = append(c.cut, fmt.Sprintf("%s on %s: %v", c.name, h, err))
			}
			c.mu.Unlock()
		}
	}
}

// distrusts reports whether err means that one side rejected the other's certificate.
func distrusts(err error) bool {
	return strings.Contains(err.Error(), "x509") || strings.Contains(err.Error(), "tls: ") || strings.Contains(err.Error(), "certificate")
}

// during runs the callers while do runs. It checks that each caller reached every member and
// never got a certificate error.
func during(t *testing.T, do func(), callers ...*caller) {
	t.Helper()
	hosts := []string{h10, h11, h12}
	ctx, stop := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	for _, c := range callers {
		c.got, c.cut = map[string]int{}, nil
		wg.Go(func() { c.goOn(ctx, hosts...) })
	}
	do()
	stop()
	wg.Wait()
	for _, c := range callers {
		require.Empty(t, c.cut)
		for _, h := range hosts {
			require.Positive(t, c.got[h], "%s on %s", c.name, h)
			require.NoError(t, c.call(t.Context(), h), "%s on %s", c.name, h)
		}
		t.Logf("%s: %v", c.name, c.got)
	}
}

// The cluster's CA is replaced while three kinds of client are active: one that trusts only
// the old CA, one that trusts both, and one with a certificate from the new CA. Each runs
// during the phase in which it should still work. Every phase is interrupted once.
func TestRotateCA(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	rig := labtest.Build(t, labtest.ThreeHosts)
	labtest.MustRun(t, rig, labtest.Create("ca"))
	keys := pki.DirAt(filepath.Join(filepath.Dir(rig.Inventory()), "files", "pki"))
	now := func() *pki.CA {
		ca, err := keys.Load()
		require.NoError(t, err)
		return ca
	}
	with := func(name string, signer *pki.CA, trust []byte) *caller {
		p, err := signer.Issue(rand.Reader, time.Now(), pki.Leaf{Name: name, Host: "127.0.0.1", Validity: time.Hour})
		require.NoError(t, err)
		return &caller{name: name, rig: rig, ca: trust, cert: p.CertPEM, key: p.KeyPEM}
	}
	trust, sign, retire := rotation.RotateAuthority{Phase: view.Trust}, rotation.RotateAuthority{Phase: view.Sign}, rotation.RotateAuthority{Phase: view.Retire, Stamp: plan.Stamp(time.Now())}
	refused := func(p plan.Procedure, safeguard string) {
		t.Helper()
		_, err := labtest.Run(t, rig, p)
		var r *plan.Refusal
		require.ErrorAs(t, err, &r)
		require.Equal(t, safeguard, r.Safeguard)
		require.False(t, r.Changed)
	}
	strangers := labtest.Waiving("unknown-clients")

	was := now()
	untold := with("untold", was, was.CertPEM)
	refused(sign, "ca-rotation")
	during(t, func() {
		_, err := labtest.Run(t, rig, trust, labtest.StoppedAt("restart etcd"))
		require.ErrorIs(t, err, plan.ErrInterrupted)
		refused(sign, "members-trust")
		labtest.MustRun(t, rig, trust)
	}, untold)

	told := with("told", was, now().CertPEM)
	during(t, func() {
		labtest.On(rig).Ask(t, []string{h10, h11, h12}, func(ctx context.Context, c *clientv3.Client) {
			_, err := c.Put(ctx, "/strangers", "connected") // the client stays connected
			require.NoError(t, err)
			refused(sign, "unknown-clients")
		})
		_, err := labtest.Run(t, rig, sign, strangers, labtest.StoppedAt("write server.crt"))
		require.ErrorIs(t, err, plan.ErrInterrupted)
		refused(retire, "members-renewed")
		labtest.MustRun(t, rig, sign, strangers)
	}, told)
	require.False(t, now().Cert.Equal(was.Cert))
	require.ErrorContains(t, untold.call(t.Context(), h11), "x509", "who was not told is cut off now, as it was said")

	renewed := with("renewed", now(), now().CertPEM)
	during(t, func() {
		_, err := labtest.Run(t, rig, retire, strangers, labtest.StoppedAt("restart etcd"))
		require.ErrorIs(t, err, plan.ErrInterrupted)
		labtest.MustRun(t, rig, retire, strangers)
	}, renewed)
	require.Equal(t, string(now().SigningPEM()), string(now().CertPEM))
	for _, h := range []string{h10, h11, h12} {
		require.Error(t, told.call(t.Context(), h), "a certificate of the old CA")
		require.ErrorContains(t, told.listen(t.Context(), h), "remote error: tls: ")
	}
	labtest.On(rig).Unchanged(t, retire)
	labtest.MustRun(t, rig, rotation.RotateCerts{Since: time.Now()})
	labtest.MustRun(t, rig, maintenance.Restart{Since: time.Now()})
	labtest.RequireConsistent(t, rig)
}
