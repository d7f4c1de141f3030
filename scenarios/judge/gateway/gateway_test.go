package gateway

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/lab/workload/loopback"
)

func TestWhatBecameOfTheLease(t *testing.T) {
	testenv.Slow(t)
	ctx := t.Context()
	cluster, err := loopback.Start(ctx, t.TempDir(), loopback.Host(), t.Name(), 1)
	require.NoError(t, err)
	t.Cleanup(cluster.Close)
	endpoints, root := cluster.Endpoints(), plainAccess("root", "test")
	conn, err := workload.Dialer{}.Dial(ctx, endpoints[0])
	require.NoError(t, err)
	defer conn.Close()
	etcd := conn.(*clientv3.Client)
	ok := func(_ any, err error) { require.NoError(t, err) }
	revoke := func(h *Holder) { ok(etcd.Revoke(ctx, clientv3.LeaseID(h.lease))) }

	for _, c := range []struct {
		name string
		do   func(h *Holder)
		want string // empty for no harm
	}{
		{"revoked", revoke, "was revoked"},
		{"deleted", func(*Holder) { ok(etcd.Delete(ctx, leaderKey)) }, "was deleted"},
		{"detached", func(*Holder) { ok(etcd.Put(ctx, leaderKey, "copy")) }, "without its lease"},
		{"expired", func(h *Holder) { h.safeUntil = time.Now(); revoke(h) }, ""},
		{"revoked long before the end", func(h *Holder) {
			revoke(h)
			h.renew(ctx, endpoints)
			h.safeUntil = time.Now()
		}, "was revoked"},
		{"data replaced", func(h *Holder) { revoke(h); ok(etcd.Delete(ctx, markerKey)) }, ""},
		{"renewed after authentication was enabled", func(h *Holder) {
			ok(etcd.UserAdd(ctx, "root", "test"))
			ok(etcd.UserGrantRole(ctx, "root", "root"))
			ok(etcd.AuthEnable(ctx))
			before := h.safeUntil
			h.renew(ctx, endpoints)
			require.True(t, h.safeUntil.After(before))
		}, ""},
	} {
		h, err := Hold(ctx, root, endpoints, cluster.Endpoints)
		require.NoError(t, err, c.name)
		h.Stop()
		c.do(h)
		found, err := h.Check(ctx, root, endpoints)
		require.NoError(t, err, c.name)
		require.NoError(t, found.Gateway, c.name)
		if c.want == "" {
			require.NoError(t, found.Lease, c.name)
		} else {
			require.ErrorContains(t, found.Lease, c.want, c.name)
		}
	}
}

func TestGatewayIsBrokenOnlyWhereGRPCWorks(t *testing.T) {
	rejected := &httpError{status: http.StatusNotFound}
	unavailable := &httpError{status: http.StatusServiceUnavailable, fromGateway: true}
	const never, always = 0, time.Hour
	for name, c := range map[string]struct {
		grpcFailsFor, gatewayFailsFor time.Duration
		err                           error
		servesGRPC, broken            bool
	}{
		"healthy":              {never, never, nil, true, false},
		"down":                 {always, always, context.DeadlineExceeded, false, false},
		"disabled":             {never, time.Second, rejected, true, true},
		"disabled, after wait": {time.Second, always, rejected, true, true},
		"reconnecting":         {never, recoveryTime / 2, unavailable, true, false},
		"cannot connect":       {never, always, unavailable, true, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			failsFor := func(d time.Duration, err error) func() error {
				return func() error {
					if time.Since(began) < d {
						return err
					}
					return nil
				}
			}
			serves, err := compare(t.Context(), failsFor(c.grpcFailsFor, errors.New("no leader")), failsFor(c.gatewayFailsFor, c.err), recoveryTime)
			require.Equal(t, c.servesGRPC, serves, name)
			require.Equal(t, c.broken, err != nil, name)
		})
	}
}

func TestLockoutNeedsEveryEndpointToReject(t *testing.T) {
	serve := func(status int, body string) string {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
			fmt.Fprint(w, body)
		}))
		t.Cleanup(s.Close)
		return s.URL
	}
	disabled := serve(http.StatusNotFound, "404 page not found")
	for other, lockedOut := range map[string]bool{
		disabled: true,
		serve(http.StatusServiceUnavailable, `{"message":"etcdserver: no leader"}`): false,
		serve(http.StatusOK, `{"result":{"ID":"1","TTL":"600"}}`):                   false,
	} {
		h := &Holder{client: newClient(plainAccess("", "")), lease: 1}
		h.renew(t.Context(), []string{disabled, other})
		require.NoError(t, h.gatewayLoss(nil), "a short lockout is harmless")
		h.lockedOut = time.Now().Add(-requestTimeout)
		h.renew(t.Context(), []string{disabled, other})
		require.Equal(t, lockedOut, h.gatewayLoss(nil) != nil)
	}
}

func TestGatewayThatNeverWorkedIsNotJudged(t *testing.T) {
	off := member{endpoint: "old", servesGRPC: true, gatewayErr: &httpError{status: http.StatusNotFound}}
	h := &Holder{}
	require.ErrorIs(t, h.acquire(t.Context(), []member{off}), ErrUnavailable)
	require.NoError(t, h.gatewayLoss([]member{off}))
	off.endpoint = "new"
	require.ErrorContains(t, h.gatewayLoss([]member{off}), "does not work at new")
}

func plainAccess(user, password string) Access {
	return Access{
		Dial: workload.Dialer{User: user, Password: password}.Dial,
		Connect: func(ctx context.Context, endpoint string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", strings.TrimPrefix(endpoint, "http://"))
		},
		Login: func() (string, string) { return user, password },
	}
}
