package config

import (
	"errors"
	"fmt"
	"net/netip"
)

// vipManagerKey returns the key that holds the endpoints. Until version 4, vip-manager also
// accepts the key names of version 0.
func (d *document) vipManagerKey() string { return d.oneOf("dcs-endpoints", "endpoints", "endpoint") }

// oneOf returns the first of the keys that is present, or keys[0] if none is.
func (d *document) oneOf(keys ...string) string {
	for _, k := range keys {
		if _, found := d.find(k); found {
			return k
		}
	}
	return keys[0]
}

// VIPManagerEndpoints returns dcs-endpoints from a vip-manager file. It returns ErrNoEndpoints
// if the file has none.
func VIPManagerEndpoints(content []byte) ([]string, error) {
	d, err := parseDocument(content)
	if err != nil {
		return nil, fmt.Errorf("read vip-manager's file: %w", err)
	}
	return d.vipManagerEndpoints()
}

func (d *document) vipManagerEndpoints() ([]string, error) {
	kind, err := d.text(d.oneOf("dcs-type", "endpoint_type", "type"))
	if err != nil {
		return nil, fmt.Errorf("read vip-manager's file: %w", err)
	}
	if kind != "" && kind != "etcd" && kind != "etcd3" {
		return nil, fmt.Errorf("read vip-manager's file: dcs-type is %q: %w", kind, ErrNoEndpoints)
	}
	endpoints, err := d.list(d.vipManagerKey())
	if err != nil {
		return nil, fmt.Errorf("read vip-manager's file: %w", err)
	}
	if len(endpoints) == 0 {
		return nil, fmt.Errorf("read vip-manager's file: %w", ErrNoEndpoints)
	}
	return endpoints, nil
}

// EditVIPManager returns a vip-manager file with dcs-endpoints replaced by endpoints, which
// are client URLs. All other bytes are preserved. A file that already lists the same endpoints
// is returned unchanged.
func EditVIPManager(content []byte, endpoints []string) ([]byte, error) {
	if err := checkEndpoints(endpoints); err != nil {
		return nil, fmt.Errorf("edit vip-manager's file: %w", err)
	}
	d, err := parseDocument(content)
	if err != nil {
		return nil, fmt.Errorf("edit vip-manager's file: %w", err)
	}
	present, err := d.vipManagerEndpoints()
	if err != nil {
		return nil, err
	}
	if SameEndpoints(present, endpoints) {
		return content, nil
	}
	edited, err := setList(content, endpoints, d.vipManagerKey())
	if err != nil {
		return nil, fmt.Errorf("edit vip-manager's file: %w", err)
	}
	return edited, nil
}

// A VIPManager holds the settings of a vip-manager file that concern etcd and the virtual IP.
type VIPManager struct {
	IP           string // the virtual IP
	TriggerKey   string // etcd key that holds the leader's name
	TriggerValue string // this host's name in that key; empty means the hostname
	Endpoints    []string
	CA, Cert     string // TLS files for etcd; empty without TLS
	Key          string
	User         string // etcd user
	Password     string
}

// ParseVIPManager parses a vip-manager file. It rejects a file that would make vip-manager
// exit with status 1 and leave the virtual IP where it is.
func ParseVIPManager(content []byte) (VIPManager, error) {
	d, err := parseDocument(content)
	if err != nil {
		return VIPManager{}, fmt.Errorf("read vip-manager's file: %w", err)
	}
	var m VIPManager
	var mask, device string
	for _, f := range []struct {
		to       *string
		key, old string // version 2 and later still accept the old names
		needed   bool
	}{
		{&m.IP, "ip", "", true}, {&mask, "netmask", "mask", true}, {&device, "interface", "iface", true},
		{&m.TriggerKey, "trigger-key", "key", true}, {&m.TriggerValue, "trigger-value", "nodename", false},
		{&m.CA, "etcd-ca-file", "", false}, {&m.Cert, "etcd-cert-file", "", false}, {&m.Key, "etcd-key-file", "", false},
		{&m.User, "etcd-user", "", false}, {&m.Password, "etcd-password", "", false},
	} {
		if *f.to, err = d.text(f.key); err == nil && *f.to == "" && f.old != "" {
			*f.to, err = d.text(f.old)
		}
		switch {
		case err != nil:
			return VIPManager{}, fmt.Errorf("read vip-manager's file: %w", err)
		case *f.to == "" && f.needed:
			return VIPManager{}, fmt.Errorf("read vip-manager's file: %s is missing, and vip-manager does not start without it", f.key)
		}
	}
	if _, err := netip.ParseAddr(m.IP); err != nil {
		return VIPManager{}, fmt.Errorf("read vip-manager's file: ip: %q is not an IP address", m.IP)
	}
	if m.Cert != "" && (m.Key == "" || m.CA == "") {
		return VIPManager{}, errors.New("read vip-manager's file: vip-manager does not start with etcd-cert-file unless etcd-key-file and etcd-ca-file are set too")
	}
	if m.Endpoints, err = d.vipManagerEndpoints(); err != nil {
		return VIPManager{}, err
	}
	return m, nil
}
