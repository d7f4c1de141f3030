package config

import (
	"cmp"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"
)

// patroniURL returns etcd3.proxy or etcd3.url, with the name of its key, or nil if there
// is neither. Patroni takes protocol, host, port, user and password from this URL and
// ignores the keys of those names (get_etcd_client in patroni/dcs/etcd.py).
func (d *document) patroniURL() (key string, u *url.URL, err error) {
	for _, key := range []string{"proxy", "url"} {
		text, err := d.text("etcd3", key)
		if err != nil {
			return "", nil, err
		}
		if text == "" {
			continue
		}
		if u, err = url.Parse(text); err != nil || u.Hostname() == "" {
			p, _ := d.find("etcd3", key) // the parser's error would quote a password
			return "", nil, fmt.Errorf("line %d: etcd3.%s is not a URL of the form https://HOST:PORT", p.key.Line, key)
		}
		return key, u, nil
	}
	return "", nil, nil
}

func patroniAddress(u *url.URL) string {
	return net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "2379"))
}

// editPatroniURL leaves a URL that names one of the endpoints as it is, and points any
// other at the first of them. Its scheme and credentials stay.
func (d *document) editPatroniURL(key string, u *url.URL, endpoints []string) ([]byte, error) {
	if MeetsCluster([]string{patroniAddress(u)}, endpoints) {
		return d.src, nil
	}
	text, _ := d.text("etcd3", key)
	at := strings.LastIndex(text, u.Host)
	if at < 0 {
		return nil, fmt.Errorf("edit Patroni's file: the host in etcd3.%s is escaped, and is not edited automatically", key)
	}
	edited, err := setScalar(d.src, text[:at]+withoutScheme(endpoints)[0]+text[at+len(u.Host):], nil, "etcd3", key)
	if err != nil {
		return nil, fmt.Errorf("edit Patroni's file: %w", err)
	}
	return edited, nil
}

// patroniTrue reads a boolean as Patroni and YAML 1.1 spell it.
func patroniTrue(value string) bool {
	return slices.Contains([]string{"true", "yes", "on", "1"}, strings.ToLower(value))
}

// patroniCredentials returns the user and password in a URL as they are written, because
// Patroni does not decode percent escapes.
func (d *document) patroniCredentials(key string) (user, password string) {
	text, _ := d.text("etcd3", key)
	_, rest, _ := strings.Cut(text, "://")
	user, password, _ = strings.Cut(rest[:max(strings.LastIndexByte(rest, '@'), 0)], ":")
	return user, password
}
