package gateway

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/lab/workload"
)

// requestTimeout is Patroni's default retry_timeout.
const requestTimeout = 10 * time.Second

// An httpError is a response with another status than 200.
type httpError struct {
	status  int
	message string
	// fromGateway is set if the gateway reported the error. Otherwise the request never reached it.
	fromGateway bool
}

func (e *httpError) Error() string { return fmt.Sprintf("HTTP %d: %s", e.status, e.message) }

// isRejection reports whether a member's settings caused the error: the gateway is disabled, or does
// not accept the client's certificate. No fault and no delay has this result.
func isRejection(err error) bool {
	var e *httpError
	return errors.As(err, &e) && !e.fromGateway && e.status/100 == 4
}

// An Access is how the client reaches the members.
type Access struct {
	Dial workload.Dial // for gRPC
	// Connect opens a connection for HTTP to an endpoint, with any TLS handshake done.
	Connect func(ctx context.Context, endpoint string) (net.Conn, error)
	// Login returns the current user, which is empty if there is none, and its password.
	Login func() (user, password string)
}

// A client sends one request at a time.
type client struct {
	login func() (user, password string)
	http  http.Client
	token string
}

func newClient(a Access) *client {
	connect := func(scheme string) func(ctx context.Context, _, address string) (net.Conn, error) {
		return func(ctx context.Context, _, address string) (net.Conn, error) {
			ctx, stop := context.WithTimeout(ctx, requestTimeout) // net/http lets a dial outlive its request
			defer stop()
			return a.Connect(ctx, scheme+"://"+address)
		}
	}
	// An idle connection would count as a client that a leaving member still has.
	transport := &http.Transport{DialContext: connect("http"), DialTLSContext: connect("https"), DisableKeepAlives: true}
	return &client{login: a.Login, http: http.Client{Transport: transport, Timeout: requestTimeout}}
}

// A request has the fields of all requests that the client makes, in the gateway's encoding.
type request struct {
	Key      []byte    `json:"key,omitempty"`
	Value    []byte    `json:"value,omitempty"`
	Lease    int64     `json:"lease,omitempty,string"`
	ID       int64     `json:"ID,omitempty,string"`
	TTL      int64     `json:"TTL,omitempty,string"`
	Name     string    `json:"name,omitempty"`
	Password string    `json:"password,omitempty"`
	Success  []request `json:"success,omitempty"`
	Put      *request  `json:"request_put,omitempty"`
}

// A response has the fields of all responses that the client reads.
type response struct {
	ID      int64     `json:"ID,string"`
	TTL     int64     `json:"TTL,string"`
	Token   string    `json:"token"`
	Result  *response `json:"result"`  // of a stream
	Message string    `json:"message"` // of an error
}

// call sends a request. After an error it logs in and repeats the request, because authentication may
// have been enabled, or the token may have expired.
func (c *client) call(ctx context.Context, endpoint, path string, r request) (response, error) {
	reply, err := c.post(ctx, endpoint, path, r)
	var failed *httpError
	user, password := c.login()
	if user == "" || !errors.As(err, &failed) || !failed.fromGateway {
		return reply, err
	}
	c.token = ""
	login, loginErr := c.post(ctx, endpoint, "auth/authenticate", request{Name: user, Password: password})
	if loginErr != nil { // for example, authentication is disabled
		return reply, err
	}
	c.token = login.Token
	return c.post(ctx, endpoint, path, r)
}

func (c *client) post(ctx context.Context, endpoint, path string, r request) (reply response, err error) {
	body, err := json.Marshal(r)
	if err != nil {
		return reply, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, endpoint+"/v3/"+path, bytes.NewReader(body))
	if err != nil {
		return reply, err
	}
	if c.token != "" {
		req.Header.Set("Authorization", c.token)
	}
	res, err := c.http.Do(req)
	if err != nil {
		return reply, err
	}
	defer res.Body.Close()
	if body, err = io.ReadAll(io.LimitReader(res.Body, 1<<20)); err != nil {
		return reply, err
	}
	err = json.NewDecoder(bytes.NewReader(body)).Decode(&reply)
	if res.StatusCode == http.StatusOK {
		return reply, err
	}
	if reply.Message == "" {
		reply.Message = string(bytes.TrimSpace(body))
	}
	return reply, &httpError{status: res.StatusCode, message: reply.Message, fromGateway: bytes.HasPrefix(body, []byte("{"))}
}

// RejectsCommonName reports whether the gateway has refused a request only because the client's certificate has
// a common name. etcd says that only in words.
func RejectsCommonName(err error) bool {
	e, ok := errors.AsType[*httpError](err)
	return ok && strings.HasPrefix(e.message, "CommonName")
}
