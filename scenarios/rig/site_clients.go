package rig

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/url"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/etcdrill/etcdrill/sop/config"
)

// A SiteClient is a client of the site, as its file describes it.
type SiteClient struct {
	Host, Path string
	URLs       []string // empty if the file has none that can be read
	Unit       string   // of its service; empty for etcdctl
	// Unparsed says why at most its endpoints are known. It is a *Lockout if the client rejects the file too.
	Unparsed error

	isPatroni      bool
	discovers      bool   // Patroni goes on to the URLs that the members advertise
	name           string // of Patroni's instance
	ca             string // a path on the host; empty if the client has no CA of its own
	keyPair        keyPairFiles
	user, password string
	key            string // the prefix of Patroni's keys, or vip-manager's key; empty if the login is not known
}

// IsService reports whether the client runs all the time, unlike etcdctl.
func (c SiteClient) IsService() bool { return c.Path != config.EnvPath }

// SiteClients reads the files of Patroni, vip-manager and etcdctl on a host.
func (r *Rig) SiteClients(ctx context.Context, name string) (clients []SiteClient, _ error) {
	paths := []string{config.EnvPath, config.PatroniPath, config.VIPManagerPath}
	if r.Layout != nil {
		paths = nil
		for _, c := range r.Layout.Clients {
			paths = append(paths, c.Path)
		}
	}
	for _, path := range paths {
		content, _, err := r.Backend.Read(ctx, name, path)
		if err := unlessMissing(name, err); err != nil {
			return nil, err
		}
		if err != nil {
			continue // the host does not have this client
		}
		c, err := r.withVariables(ctx, name, parseSiteClient(content, path == config.EnvPath), content)
		if err != nil {
			return nil, err
		}
		if len(c.URLs) == 0 && r.Layout != nil {
			c.URLs = r.Layout.Endpoints(content)
		}
		c.Host, c.Path = name, path
		clients = append(clients, c)
	}
	return clients, nil
}

// unlessMissing returns the error of reading a client's file, or nil if the host has no such file.
func unlessMissing(name string, err error) error {
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return fmt.Errorf("%w: read a client's file on %s: %w", ErrInfrastructure, name, err)
}

// parseSiteClient recognizes the program by the content of its file.
func parseSiteClient(content []byte, isShell bool) SiteClient {
	if endpoints, err := config.PatroniEndpoints(content); err == nil {
		p, err := config.ParsePatroni(content)
		if p.OneHost && len(endpoints) > 1 {
			err = lockout("etcd3.host takes one address; a list belongs in etcd3.hosts")
		}
		scheme := "https"
		if p.HTTP {
			scheme = "http"
		}
		return SiteClient{URLs: withScheme(scheme, endpoints), Unit: "patroni.service", Unparsed: err, isPatroni: true, discovers: !p.UseProxies,
			ca: p.CA, keyPair: keyPairFiles{p.Cert, p.Key}, user: p.User, password: p.Password,
			key: p.Prefix(), name: p.Name}
	}
	if endpoints, err := config.VIPManagerEndpoints(content); err == nil {
		v, err := config.ParseVIPManager(content)
		if err != nil {
			err = lockout("%v", err)
		}
		return SiteClient{URLs: withScheme(schemeWith(v.CA), endpoints), Unit: "vip-manager.service", Unparsed: err,
			ca: v.CA, keyPair: keyPairFiles{v.Cert, v.Key}, user: v.User, password: v.Password, key: v.TriggerKey}
	}
	env, err := config.ParseClientEnv(content)
	if err != nil && !isShell {
		return SiteClient{Unparsed: whyNoEndpoints(content)}
	}
	return SiteClient{URLs: withScheme(schemeWith(env.CAFile), env.Endpoints), Unparsed: err,
		ca: env.CAFile, keyPair: keyPairFiles{env.CertFile, env.KeyFile}}
}

// whyNoEndpoints explains the file of a service. If that is YAML, the service may get its endpoints in another way.
func whyNoEndpoints(content []byte) error {
	var document yaml.Node
	if err := yaml.Unmarshal(content, &document); err != nil {
		return lockout("its file does not parse: %v", err)
	}
	if document.IsZero() {
		return lockout("its file is empty")
	}
	return errors.New("the lab cannot read any endpoint of etcd from its file")
}

// schemeWith returns the scheme that etcd's Go client takes for an endpoint without one.
func schemeWith(ca string) string {
	if ca == "" {
		return "http"
	}
	return "https"
}

func withScheme(scheme string, endpoints []string) []string {
	return MapHosts(endpoints, func(endpoint string) string {
		if !strings.Contains(endpoint, "://") {
			endpoint = scheme + "://" + endpoint
		}
		return strings.TrimSuffix(endpoint, "/")
	})
}

// MemberURLs returns a client's endpoints with the host names that ServedURLs has.
func (r *Rig) MemberURLs(c SiteClient) []string {
	return MapHosts(c.URLs, func(endpoint string) string {
		u, err := url.Parse(endpoint)
		if err != nil {
			return endpoint
		}
		name := u.Hostname()
		if listenerAt(u).loopback != "" {
			name = c.Host
		}
		if h, ok := r.Layout.Host(name); ok {
			if usual, err := url.Parse(h.ClientURL); err == nil {
				name = usual.Hostname()
			}
		}
		return u.Scheme + "://" + net.JoinHostPort(name, u.Port())
	})
}
