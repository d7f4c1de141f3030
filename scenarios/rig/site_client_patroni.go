package rig

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/lab/embedded"
)

// A gatewayRequest has the fields of all requests that the lab sends to etcd's HTTP gateway in Patroni's name.
type gatewayRequest struct {
	Name         string           `json:"name,omitempty"`
	Password     string           `json:"password,omitempty"`
	Key          []byte           `json:"key,omitempty"`
	RangeEnd     []byte           `json:"range_end,omitempty"`
	CountOnly    bool             `json:"count_only,omitempty"`
	Serializable bool             `json:"serializable,omitempty"`
	Result       string           `json:"result,omitempty"`
	Compare      []gatewayRequest `json:"compare,omitempty"`
	Success      []gatewayRequest `json:"success,omitempty"`
	RequestPut   *gatewayRequest  `json:"request_put,omitempty"`
}

// A gatewayReply has the fields of the replies that matter.
type gatewayReply struct {
	Token   string
	Members []struct{ ClientURLs []string }
}

// A gatewayError is a reply with another status than 200.
type gatewayError struct {
	status int
	body   string
}

func (e gatewayError) Error() string { return fmt.Sprintf("HTTP %d: %s", e.status, e.body) }

func hasEtcdError(err error, anyOf ...error) bool {
	reply, _ := errors.AsType[gatewayError](err)
	for _, e := range anyOf {
		if strings.Contains(reply.body, e.Error()) {
			return true
		}
	}
	return false
}

// A gatewaySession sends requests to one endpoint.
type gatewaySession struct {
	client          *http.Client
	endpoint, token string
}

func (s *gatewaySession) post(ctx context.Context, path string, body gatewayRequest) (reply gatewayReply, _ error) {
	content, err := json.Marshal(body)
	if err != nil {
		return reply, err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, s.endpoint+"/v3/"+path, bytes.NewReader(content))
	if err != nil {
		return reply, err
	}
	if s.token != "" {
		request.Header.Set("Authorization", s.token)
	}
	response, err := s.client.Do(request)
	if err != nil {
		return reply, err
	}
	defer response.Body.Close()
	content, err = io.ReadAll(response.Body)
	if err != nil {
		return reply, err
	}
	if response.StatusCode != http.StatusOK {
		return reply, gatewayError{response.StatusCode, strings.TrimSpace(string(content))}
	}
	return reply, json.Unmarshal(content, &reply)
}

// tryPatroni does what Patroni does, through the HTTP gateway: it logs in, reads its keys, tries the right to
// write them, and goes on to the URLs that the members advertise.
func (r *Rig) tryPatroni(ctx context.Context, c SiteClient, endpoint string, config *tls.Config) error {
	_, name, l := r.resolve(c.Host, endpoint)
	transport := &http.Transport{TLSClientConfig: config}
	transport.DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) {
		return r.openListener(ctx, embedded.Client, name, l)
	}
	defer transport.CloseIdleConnections()
	session := &gatewaySession{client: &http.Client{Transport: transport}, endpoint: endpoint}
	if err := explainGateway(c.tryPatronisKeys(ctx, session)); err != nil || !c.discovers {
		return err
	}
	list, err := session.post(ctx, "cluster/member/list", gatewayRequest{})
	if err != nil {
		return err
	}
	var advertised []string
	for _, m := range list.Members {
		advertised = append(advertised, m.ClientURLs...)
	}
	return r.tryDiscovered(ctx, c, advertised, config)
}

// tryDiscovered returns nil if Patroni can use one of the URLs that the members advertise. The lab does not
// try a URL outside itself, and so does not hold that against Patroni.
func (r *Rig) tryDiscovered(ctx context.Context, c SiteClient, advertised []string, config *tls.Config) error {
	const goesOn = "without use_proxies it goes on to the members' own URLs, such as"
	var locked, failed error
	leavesLab := false
	for _, endpoint := range advertised {
		if _, name, _ := r.resolve(c.Host, endpoint); !slices.Contains(r.Backend.Hosts(), name) {
			leavesLab = true
			continue
		}
		err := r.tryEndpoint(ctx, c.Host, endpoint, protocolHTTP, config, nil)
		switch _, isLockout := errors.AsType[*Lockout](err); {
		case err == nil:
			return nil
		case isLockout:
			locked = lockout("%s %s, and %v", goesOn, endpoint, err)
		default:
			failed = fmt.Errorf("%s %s: %w", goesOn, endpoint, err)
		}
	}
	if leavesLab {
		return locked
	}
	return cmp.Or(locked, failed)
}

func (c SiteClient) tryPatronisKeys(ctx context.Context, session *gatewaySession) error {
	if c.user != "" {
		login, err := session.post(ctx, "auth/authenticate", gatewayRequest{Name: c.user, Password: c.password})
		if hasEtcdError(err, rpctypes.ErrAuthFailed) {
			return lockout("authentication fails for its user %q", c.user)
		}
		if err != nil && !hasEtcdError(err, rpctypes.ErrAuthNotEnabled) {
			return err
		}
		session.token = login.Token
	}
	read := gatewayRequest{Key: []byte(c.key), RangeEnd: []byte(clientv3.GetPrefixRangeEnd(c.key)), CountOnly: true, Serializable: true}
	_, err := session.post(ctx, "kv/range", read)
	isRejected := hasEtcdError(err, rpctypes.ErrUserEmpty, rpctypes.ErrPermissionDenied)
	switch {
	case isRejected && c.user == "":
		return lockout("authentication is enabled, and it has no user")
	case isRejected:
		return lockout("its user %q may not read %s", c.user, c.key)
	case err != nil || session.token == "":
		return err
	}
	// etcd checks the permissions for both branches of a transaction, and no version is less than 0.
	write := gatewayRequest{Compare: []gatewayRequest{{Key: []byte(c.key + "leader"), Result: "LESS"}}}
	for _, key := range []string{"config", "failover", "history", "initialize", "leader", "members/" + c.name, "status", "sync"} {
		write.Success = append(write.Success, gatewayRequest{RequestPut: &gatewayRequest{Key: []byte(c.key + key)}})
	}
	_, err = session.post(ctx, "kv/txn", write)
	if hasEtcdError(err, rpctypes.ErrPermissionDenied) {
		return lockout("its user %q may not write the keys below %s", c.user, c.key)
	}
	return err
}

// explainGateway makes a Lockout of the replies that no delay or outage causes.
func explainGateway(err error) error {
	reply, _ := errors.AsType[gatewayError](err)
	switch {
	case reply.status == http.StatusNotFound:
		return lockout("etcd does not serve the HTTP gateway: %v", reply)
	case strings.Contains(reply.body, "CommonName"):
		return lockout("the HTTP gateway rejects its certificate: %v", reply)
	}
	return err
}
