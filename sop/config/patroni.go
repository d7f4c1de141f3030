package config

import (
	"cmp"
	"errors"
	"fmt"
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
	if err == nil && len(hosts) == 0 {
		hosts, err = d.list("etcd3", "host")
	}
	port, perr := d.text("etcd3", "port")
	if err = cmp.Or(err, perr); err != nil {
		return nil, fmt.Errorf("read Patroni's file: %w", err)
	}
	if len(hosts) > 0 {
		hosts = withoutScheme(hosts)
		for i, h := range hosts {
			if !strings.Contains(h, ":") { // Patroni puts the port to it
				hosts[i] = h + ":" + cmp.Or(port, "2379")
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

// EditPatroni gives a Patroni file with the hosts in etcd3.hosts replaced by
// endpoints, which may be client URLs, and every other byte as it was. The key
// etcd3.host, which holds one alone, becomes etcd3.hosts. A file that names the
// same hosts already is returned as it is. An etcd3.url or etcd3.proxy is changed only
// if it is none of the endpoints, and then names the first.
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

// A Patroni is what a Patroni file says that can be held against what Patroni
// says of itself, and how it reaches etcd. Strings are empty where the file
// does not say; it may be said in Patroni's environment then.
type Patroni struct {
	Scope, Name     string
	RESTConnect     string // host:port that others are told for the REST API
	PostgresConnect string // host:port that others are told for PostgreSQL
	Plain           bool   // etcd is spoken to without TLS: etcd3.protocol is not https
	CA, Cert, Key   string // files for etcd
	User, Password  string // for etcd
	Namespace       string // of its keys; "/service/" where the file names none
	ByURL           bool   // etcd3.url or etcd3.proxy names one endpoint
	UseProxies      bool   // it does not discover the members
}

// Prefix is what all keys of its cluster begin with.
func (p Patroni) Prefix() string {
	return "/" + strings.Trim(cmp.Or(p.Namespace, "service"), "/") + "/" + p.Scope + "/"
}

// ParsePatroni reads what a Patroni file says, whether or not it names etcd.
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
		{&protocol, []string{"etcd3", "protocol"}}, {&proxies, []string{"etcd3", "use_proxies"}},
		{&p.CA, []string{"etcd3", "cacert"}}, {&p.Cert, []string{"etcd3", "cert"}}, {&p.Key, []string{"etcd3", "key"}},
		{&p.User, []string{"etcd3", "username"}}, {&p.Password, []string{"etcd3", "password"}}, {&p.Namespace, []string{"namespace"}},
	} {
		if *f.to, err = d.text(f.path...); err != nil {
			return Patroni{}, fmt.Errorf("read Patroni's file: %w", err)
		}
	}
	p.Plain = protocol != "https" && p.CA == ""
	key, u, err := d.patroniURL()
	if err != nil {
		return Patroni{}, fmt.Errorf("read Patroni's file: %w", err)
	}
	if u != nil {
		p.ByURL, p.Plain = true, u.Scheme != "https"
		p.User, p.Password = d.patroniCredentials(key)
	}
	p.UseProxies = key == "proxy" || patroniTrue(proxies)
	return p, nil
}
