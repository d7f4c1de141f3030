package config

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// PatroniEndpoints returns the endpoints in a Patroni file as host:port. They come from
// the first of etcd3.proxy, url, hosts and host that is set. A file without any gives
// ErrNoEndpoints: it uses DNS to find etcd, or another store.
func PatroniEndpoints(content []byte) ([]string, error) {
	d, err := parseDocument(content)
	if err != nil {
		return nil, fmt.Errorf("read Patroni's file: %w", err)
	}
	return d.patroniHosts()
}

func (d *document) patroniHosts() ([]string, error) {
	_, u, err := d.patroniURL()
	if err != nil {
		return nil, fmt.Errorf("read Patroni's file: %w", err)
	}
	if u != nil {
		return []string{patroniAddress(u)}, nil
	}
	hosts, err := d.list("etcd3", "hosts")
	isOneHost := err == nil && len(hosts) == 0
	if isOneHost {
		hosts, err = d.list("etcd3", "host")
	}
	port, perr := d.text("etcd3", "port")
	if err = cmp.Or(err, perr); err != nil {
		return nil, fmt.Errorf("read Patroni's file: %w", err)
	}
	if len(hosts) > 0 {
		hosts = withoutScheme(hosts)
		for i, h := range hosts {
			colon := strings.LastIndexByte(h, ':')
			switch hasPort := colon > strings.LastIndexByte(h, ']'); {
			case !hasPort:
				hosts[i] = h + ":" + cmp.Or(port, "2379")
			case isOneHost && port != "": // Patroni prefers it to the port in host, but not to those in hosts
				hosts[i] = h[:colon+1] + port
			}
		}
		return hosts, nil
	}
	err = ErrNoEndpoints
	if p, found := d.find("etcd3", "srv"); found {
		err = fmt.Errorf("line %d: etcd is given by etcd3.srv, not by etcd3.hosts: %w", p.key.Line, ErrNoEndpoints)
	}
	if p, found := d.find("etcd"); found && errors.Is(err, ErrNoEndpoints) {
		if _, both := d.find("etcd3"); !both {
			err = fmt.Errorf("line %d: the section etcd uses etcd's v2 API, which current versions do not serve: %w", p.key.Line, ErrNoEndpoints)
		}
	}
	return nil, fmt.Errorf("read Patroni's file: %w", err)
}

// EditPatroni returns a Patroni file with the hosts in etcd3.hosts replaced by endpoints,
// which may be client URLs. All other bytes are preserved. The key etcd3.host, which holds a
// single host, becomes etcd3.hosts. A file that already lists the same hosts is returned
// unchanged. An etcd3.url or etcd3.proxy is changed only if it is not one of the endpoints,
// and is then set to the first.
func EditPatroni(content []byte, endpoints []string) ([]byte, error) {
	if err := checkEndpoints(endpoints); err != nil {
		return nil, fmt.Errorf("edit Patroni's file: %w", err)
	}
	d, err := parseDocument(content)
	if err != nil {
		return nil, fmt.Errorf("edit Patroni's file: %w", err)
	}
	present, err := d.patroniHosts()
	if err != nil {
		return nil, err
	}
	if key, u, _ := d.patroniURL(); u != nil {
		return d.editPatroniURL(key, u, endpoints)
	}
	if SameEndpoints(present, endpoints) {
		return content, nil
	}
	if p, found := d.find("etcd3", "host"); found {
		if _, several := d.find("etcd3", "hosts"); !several {
			start, end, err := d.span(p.key)
			if err != nil {
				return nil, fmt.Errorf("edit Patroni's file: etcd3.host: %w", err)
			}
			content = splice(content, start, end, "hosts")
		}
	}
	edited, err := setList(content, withoutScheme(endpoints), "etcd3", "hosts")
	if err != nil {
		return nil, fmt.Errorf("edit Patroni's file: %w", err)
	}
	return edited, nil
}

// A Patroni holds the settings of a Patroni file that can be compared with what Patroni
// reports about itself, and its settings for connecting to etcd. A string is empty if the file
// does not set it; Patroni's environment may still set it.
type Patroni struct {
	Scope, Name     string
	RESTConnect     string // advertised host:port of the REST API
	PostgresConnect string // advertised host:port of PostgreSQL
	HTTP            bool   // endpoints without a scheme get http, even if there is a CA
	CA, Cert, Key   string // TLS files for etcd
	User, Password  string // credentials for etcd
	Namespace       string // key namespace; empty means "/service/"
	ByURL           bool   // etcd3.url or etcd3.proxy names one endpoint
	UseProxies      bool   // it does not discover the members
	OneHost         bool   // etcd3.host names one endpoint, and there is no etcd3.hosts
	RESTListen      string // host:port on which the REST API listens
	RESTCert        string // certificate of the REST API; empty without TLS
}

// Prefix returns the prefix of all keys of the Patroni cluster. Like Patroni, it collapses
// repeated slashes, so the namespace "/" gives "/SCOPE/".
func (p Patroni) Prefix() string {
	return slashes.ReplaceAllString("/"+cmp.Or(p.Namespace, "service")+"/"+p.Scope, "/") + "/"
}

var slashes = regexp.MustCompile(`/+`)

// ParsePatroni parses a Patroni file, whether or not the file configures etcd.
func ParsePatroni(content []byte) (Patroni, error) {
	d, err := parseDocument(content)
	if err != nil {
		return Patroni{}, fmt.Errorf("read Patroni's file: %w", err)
	}
	var p Patroni
	var protocol, proxies string
	for _, f := range []struct {
		to   *string
		path []string
	}{
		{&p.Scope, []string{"scope"}}, {&p.Name, []string{"name"}},
		{&p.RESTConnect, []string{"restapi", "connect_address"}}, {&p.PostgresConnect, []string{"postgresql", "connect_address"}},
		{&p.RESTListen, []string{"restapi", "listen"}}, {&p.RESTCert, []string{"restapi", "certfile"}},
		{&protocol, []string{"etcd3", "protocol"}}, {&proxies, []string{"etcd3", "use_proxies"}},
		{&p.CA, []string{"etcd3", "cacert"}}, {&p.Cert, []string{"etcd3", "cert"}}, {&p.Key, []string{"etcd3", "key"}},
		{&p.User, []string{"etcd3", "username"}}, {&p.Password, []string{"etcd3", "password"}}, {&p.Namespace, []string{"namespace"}},
	} {
		if *f.to, err = d.text(f.path...); err != nil {
			return Patroni{}, fmt.Errorf("read Patroni's file: %w", err)
		}
	}
	p.HTTP = protocol != "https"
	key, u, err := d.patroniURL()
	if err != nil {
		return Patroni{}, fmt.Errorf("read Patroni's file: %w", err)
	}
	if u != nil {
		p.ByURL = true
		p.HTTP = u.Scheme != "https"
		p.User, p.Password = d.patroniCredentials(key)
	}
	_, one := d.find("etcd3", "host")
	_, several := d.find("etcd3", "hosts")
	p.OneHost = one && !several && u == nil
	p.UseProxies = key == "proxy" || patroniTrue(proxies)
	return p, nil
}
