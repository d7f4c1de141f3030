package gateway

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/internal/wait"
)

const (
	keyPrefix = "/etcdrill/gateway/"
	leaderKey = keyPrefix + "leader"
	// markerKey is written in one transaction with leaderKey, and has no lease. If it is missing too,
	// the cluster has lost or replaced its data, which other checks judge.
	markerKey = keyPrefix + "marker"

	// leaseTTL is far longer than Patroni's, so that the lease outlasts the faults of a scenario.
	leaseTTL      = 10 * time.Minute
	renewInterval = time.Second
	// recoveryTime allows for the backoff of the gateway's own connection to its member.
	recoveryTime = time.Minute
)

var (
	// ErrUnavailable means that members serve gRPC, but none lets the client use its gateway.
	ErrUnavailable = errors.New("no member serves it to the lab's client")
	// ErrNoAnswer means that no member serves a linearizable read.
	ErrNoAnswer = errors.New("no member answers")
)

// A Holder holds a lease on a key, and renews it until Stop.
type Holder struct {
	client *client
	lease  int64
	exempt []string // the endpoints whose gateway did not work at the start

	cancel context.CancelFunc
	done   chan struct{} // closed when the renewals have ended; until then they own the fields below

	safeUntil time.Time // the lease cannot expire earlier
	missingAt time.Time // of the first renewal since the last success that did not find the lease
	lockedOut time.Time // since when all endpoints reject the client
	lockout   error     // set once that has lasted for requestTimeout
}

// Hold acquires the key through the gateway of one of the members. It then renews the lease at the
// endpoints that the function returns.
func Hold(ctx context.Context, d Access, members []string, endpoints func() []string) (*Holder, error) {
	h := &Holder{client: newClient(d), done: make(chan struct{})}
	began := time.Now()
	for {
		err := h.acquire(ctx, survey(ctx, d, members, 0, 0))
		if err == nil {
			break
		}
		if errors.Is(err, ErrUnavailable) || time.Since(began) > recoveryTime || wait.Sleep(ctx, retryInterval) != nil {
			return nil, err
		}
	}
	ctx, h.cancel = context.WithCancel(ctx)
	go func() {
		defer close(h.done)
		for wait.Sleep(ctx, renewInterval) == nil {
			h.renew(ctx, endpoints())
		}
	}()
	return h, nil
}

func (h *Holder) acquire(ctx context.Context, members []member) error {
	h.exempt = nil
	endpoint, unusable := "", ErrNoAnswer
	for _, m := range members {
		if m.servesGRPC && m.gatewayErr == nil {
			endpoint = m.endpoint
			continue
		}
		h.exempt = append(h.exempt, m.endpoint)
		if m.gatewayErr != nil {
			unusable = fmt.Errorf("%w (%w)", ErrUnavailable, m.gatewayErr)
		}
	}
	if endpoint == "" {
		return unusable
	}
	if h.lease == 0 { // one lease for all attempts, because a write that timed out may be applied later
		sent := time.Now()
		granted, err := h.client.call(ctx, endpoint, "lease/grant", request{TTL: int64(leaseTTL / time.Second)})
		if err != nil {
			return fmt.Errorf("grant a lease: %w", err)
		}
		h.lease, h.safeUntil = granted.ID, sent.Add(leaseTTL)
	}
	value := fmt.Appendf(nil, "%x", h.lease)
	_, err := h.client.call(ctx, endpoint, "kv/txn", request{Success: []request{
		{Put: &request{Key: []byte(leaderKey), Value: value, Lease: h.lease}},
		{Put: &request{Key: []byte(markerKey), Value: value}},
	}})
	if err != nil {
		return fmt.Errorf("write %s: %w", leaderKey, err)
	}
	return nil
}

// renew tries the endpoints in order, until one answers.
func (h *Holder) renew(ctx context.Context, endpoints []string) {
	began := time.Now()
	var rejections []error
	for _, endpoint := range endpoints {
		sent := time.Now()
		reply, err := h.client.call(ctx, endpoint, "lease/keepalive", request{ID: h.lease})
		if isRejection(err) {
			rejections = append(rejections, err)
		}
		if err != nil || reply.Result == nil {
			continue
		}
		h.lockedOut = time.Time{}
		if reply.Result.TTL > 0 {
			h.safeUntil, h.missingAt = sent.Add(leaseTTL), time.Time{}
		} else if h.missingAt.IsZero() {
			h.missingAt = time.Now()
		}
		return
	}
	switch {
	case len(rejections) == 0 || len(rejections) < len(endpoints):
	case h.lockedOut.IsZero():
		h.lockedOut = time.Now()
	case began.Sub(h.lockedOut) >= requestTimeout:
		h.lockout = fmt.Errorf("the HTTP gateway of every member rejected clients for at least %v, so Patroni would have lost access to etcd: %w",
			requestTimeout, rejections[0])
	}
}

// Stop ends the renewals, and leaves the lease to Check. It may be called again.
func (h *Holder) Stop() {
	h.cancel()
	<-h.done
}

// A Result says what a client like Patroni has suffered. Nil means no harm.
type Result struct{ Lease, Gateway error }

// Check stops the holder and asks the members. The access is a new one, because the CA may have
// changed. The error is ErrNoAnswer or that of ctx.
func (h *Holder) Check(ctx context.Context, d Access, endpoints []string) (Result, error) {
	h.Stop()
	members := survey(ctx, d, endpoints, h.lease, recoveryTime)
	if ctx.Err() != nil {
		return Result{}, ctx.Err()
	}
	if !slices.ContainsFunc(members, func(m member) bool { return m.servesGRPC }) {
		return Result{}, ErrNoAnswer
	}
	return Result{Lease: h.leaseLoss(members), Gateway: h.gatewayLoss(members)}, nil
}

func (h *Holder) leaseLoss(members []member) error {
	goneBy := h.missingAt
	if goneBy.IsZero() {
		goneBy = time.Now()
	}
	mayHaveExpired := goneBy.After(h.safeUntil)
	for _, m := range members {
		var what string
		switch k := m.keys; {
		case !m.servesGRPC || !k.hasMarker || k.leaseIsGone && mayHaveExpired:
		case k.leaseIsGone:
			what = "a client's lease was revoked while the client was renewing it, so Patroni would have lost its leader key"
		case k.leader == nil:
			what = "a key that a client held with a lease was deleted, so Patroni would have lost its leader key"
		case k.leader.Lease != h.lease:
			what = "a key that a client held was written again without its lease, so Patroni's leader key would no longer expire with its holder"
		}
		if what != "" {
			return fmt.Errorf("%s (key %s, lease %x)", what, leaderKey, h.lease)
		}
	}
	return nil
}

func (h *Holder) gatewayLoss(members []member) error {
	var broken []string
	var cause error
	for _, m := range members {
		if m.gatewayErr != nil && !slices.Contains(h.exempt, m.endpoint) {
			broken, cause = append(broken, m.endpoint), m.gatewayErr
		}
	}
	if broken == nil {
		return h.lockout
	}
	return fmt.Errorf("the HTTP gateway, which Patroni needs, does not work at %s, although gRPC does: %w", strings.Join(broken, ", "), cause)
}

// Exempt returns the endpoints whose gateway is not judged, because it did not work at the start.
func (h *Holder) Exempt() []string { return h.exempt }
