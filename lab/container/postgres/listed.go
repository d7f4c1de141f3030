package postgres

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// Listed holds the etcd endpoints in one instance's configuration files, as sorted "host:port"
// strings.
type Listed struct {
	Patroni    []string // etcd3.hosts
	VIPManager []string // dcs-endpoints
}

// Listed reads the etcd endpoints from the Patroni and vip-manager configuration files on
// every machine. The result is keyed by instance. It knows only Pigsty's files.
func (c *Cluster) Listed(ctx context.Context) (map[string]Listed, error) {
	found := make([]Listed, len(c.instances))
	err := c.each(func(n int, i instance) error {
		patroni, err := i.read(ctx, PatroniPath)
		if err != nil {
			return err
		}
		vip, err := i.read(ctx, VIPManagerPath)
		if err != nil {
			return err
		}
		found[n], err = listed(patroni, vip)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("read the configured members: %w", err)
	}
	all := map[string]Listed{}
	for n, i := range c.instances {
		all[i.Name] = found[n]
	}
	return all, nil
}

func (i instance) read(ctx context.Context, path string) ([]byte, error) {
	text, err := i.Machine.Run(ctx, "cat", path)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", path, err)
	}
	return []byte(text), nil
}

// listed parses the two files with a YAML parser, as Patroni and vip-manager do, and not in
// the way of the code that edits them.
func listed(patroni, vipManager []byte) (Listed, error) {
	var p struct {
		Etcd3 struct{ Hosts yaml.Node }
	}
	if err := yaml.Unmarshal(patroni, &p); err != nil {
		return Listed{}, fmt.Errorf("read %s: %w", PatroniPath, err)
	}
	var v struct {
		Endpoints []string `yaml:"dcs-endpoints"`
	}
	if err := yaml.Unmarshal(vipManager, &v); err != nil {
		return Listed{}, fmt.Errorf("read %s: %w", VIPManagerPath, err)
	}
	var l Listed
	// Patroni accepts a list or a comma-separated string.
	if err := p.Etcd3.Hosts.Decode(&l.Patroni); err != nil {
		var text string
		if err := p.Etcd3.Hosts.Decode(&text); err != nil {
			return Listed{}, fmt.Errorf("read etcd3.hosts of %s: %w", PatroniPath, err)
		}
		l.Patroni = strings.FieldsFunc(text, func(r rune) bool { return r == ',' || r == ' ' })
	}
	for _, e := range v.Endpoints {
		u, err := url.Parse(e)
		if err != nil || u.Host == "" {
			return Listed{}, fmt.Errorf("read dcs-endpoints of %s: %q is not a URL", VIPManagerPath, e)
		}
		l.VIPManager = append(l.VIPManager, u.Host)
	}
	slices.Sort(l.Patroni)
	slices.Sort(l.VIPManager)
	return l, nil
}
