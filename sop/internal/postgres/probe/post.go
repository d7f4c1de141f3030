package probe

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"

	"github.com/etcdrill/etcdrill/internal/keypair"
	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/host"
)

// ErrUnavailable means that a service has accepted a POST, and could not carry it out.
var ErrUnavailable = errors.New("status 503")

// ErrPrecondition means that a service has rejected a POST because of its present state.
var ErrPrecondition = errors.New("status 412")

// A Poster is a host that sends a POST itself, so that the private key stays there. It returns
// errors.ErrUnsupported if it lacks the program for that.
type Poster interface {
	Post(ctx context.Context, url, body string, c host.HTTPCredentials) (host.Reply, error)
}

// longestReason is how much of a response's body an error quotes.
const longestReason = 200

// Post sends a POST from a host. Its body may be empty. The URL is that of a service on the host itself, so its
// certificate is not verified.
func Post(ctx context.Context, h host.Host, url, body string, c host.HTTPCredentials) error {
	reply, err := host.Reply{}, errors.ErrUnsupported
	if poster, canPost := h.(Poster); canPost {
		reply, err = poster.Post(ctx, url, body, c)
	}
	if errors.Is(err, errors.ErrUnsupported) {
		reply, err = forwardPost(ctx, h, url, body, c)
	}
	reason := strings.TrimSpace(string(reply.Body[:min(len(reply.Body), longestReason)]))
	switch {
	case err != nil:
		return fmt.Errorf("POST %s: %w", url, err)
	case reply.Status == 0:
		return fmt.Errorf("POST %s: %s", url, reply.Problem)
	case reply.Status == http.StatusOK:
		return nil
	case reply.Status == http.StatusServiceUnavailable:
		return fmt.Errorf("POST %s: %w: %s", url, ErrUnavailable, reason)
	case reply.Status == http.StatusPreconditionFailed:
		return fmt.Errorf("POST %s: %w: %s", url, ErrPrecondition, reason)
	}
	return fmt.Errorf("POST %s: status %d: %s", url, reply.Status, reason)
}

// forwardPost makes the request in this process, over a connection that the host opens.
func forwardPost(ctx context.Context, h host.Host, url, body string, c host.HTTPCredentials) (host.Reply, error) {
	from, forwards := h.(Forwarder)
	if !forwards {
		return host.Reply{}, fmt.Errorf("%s cannot forward a connection", h.Name())
	}
	config := &tls.Config{InsecureSkipVerify: true}
	if c.Cert != "" {
		pair, err := readKeyPair(ctx, h, c)
		if err != nil {
			return host.Reply{}, err
		}
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, strings.NewReader(body))
	if err != nil {
		return host.Reply{}, err
	}
	if c.User != "" {
		request.SetBasicAuth(c.User, c.Password)
	}
	transport := &http.Transport{
		TLSClientConfig:   config,
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			return from.DialContext(ctx, address)
		},
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return host.Reply{}, err
	}
	defer response.Body.Close()
	reason, _ := io.ReadAll(io.LimitReader(response.Body, longestReason)) // the status matters more
	return host.Reply{Status: response.StatusCode, Body: reason}, nil
}

func readKeyPair(ctx context.Context, h host.Host, c host.HTTPCredentials) (tls.Certificate, error) {
	key := cmp.Or(c.Key, c.Cert)
	names := textfmt.AppendNew([]string{c.Cert}, key)
	facts, err := h.Look(ctx, host.Question{Files: names})
	if err != nil {
		return tls.Certificate{}, err
	}
	for _, name := range names {
		if f := facts.Files[name]; !f.Exists || f.Problem != "" {
			return tls.Certificate{}, fmt.Errorf("%s cannot be read: %s", name, cmp.Or(f.Problem, "it does not exist"))
		}
	}
	pair, err := keypair.Load(facts.Files[c.Cert].Content, facts.Files[key].Content, c.KeyPassword)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("%s and its key cannot be loaded: %w", c.Cert, err)
	}
	return pair, nil
}
