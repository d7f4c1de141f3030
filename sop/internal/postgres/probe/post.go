package probe

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"

	"github.com/etcdrill/etcdrill/sop/host"
)

// ErrUnavailable means that a service has accepted a POST, and could not carry it out.
var ErrUnavailable = errors.New("status 503")

// A PostSimulator is a host without a network, which answers a POST itself.
type PostSimulator interface {
	Post(ctx context.Context, r Request) error
}

// Post sends a POST without a body to r.URL, from a host, with the login and the client certificate
// of r. The URL is that of a service on the host itself, so its certificate is not verified.
func Post(ctx context.Context, h host.Host, r Request) error {
	if s, ok := h.(PostSimulator); ok {
		return s.Post(ctx, r)
	}
	from, forwards := h.(Forwarder)
	if !forwards {
		return fmt.Errorf("%s cannot forward a connection", h.Name())
	}
	config, err := postConfig(ctx, h, r)
	if err != nil {
		return err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, r.URL, nil)
	if err != nil {
		return err
	}
	if r.User != "" {
		request.SetBasicAuth(r.User, r.Password)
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
		return fmt.Errorf("POST %s: %w", r.URL, err)
	}
	defer response.Body.Close()
	if response.StatusCode == http.StatusOK {
		return nil
	}
	const longest = 200
	reason, _ := io.ReadAll(io.LimitReader(response.Body, longest)) // the status matters more
	if response.StatusCode == http.StatusServiceUnavailable {
		return fmt.Errorf("POST %s: %w: %s", r.URL, ErrUnavailable, strings.TrimSpace(string(reason)))
	}
	return fmt.Errorf("POST %s: status %d: %s", r.URL, response.StatusCode, strings.TrimSpace(string(reason)))
}

func postConfig(ctx context.Context, h host.Host, r Request) (*tls.Config, error) {
	if !r.UsesTLS() || r.Cert == "" {
		return &tls.Config{InsecureSkipVerify: true}, nil
	}
	q := host.Question{Files: []string{r.Cert}}
	if r.Key != "" {
		q.Files = appendOnce(q.Files, r.Key)
	}
	facts, err := h.Look(ctx, q)
	if err != nil {
		return nil, err
	}
	config, err := clientConfig(r, facts.Files)
	if err != nil {
		return nil, err
	}
	config.InsecureSkipVerify = true
	return config, nil
}
