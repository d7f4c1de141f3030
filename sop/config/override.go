package config

import (
	"errors"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
)

// An Override is an endpoint list that a client receives outside its configuration file. It
// takes precedence over the list in the file.
type Override struct {
	Name      string   // name of the variable or option
	Endpoints []string // without credentials; empty with DNS discovery
}

// PatroniOverride finds the Override in Patroni's environment, given as NAME=value. If a
// variable is repeated, the last value is used.
//
// inFile indicates that Patroni's file has endpoints. They take precedence over
// PATRONI_ETCD3_HOST, because that variable sets etcd3.host, and Patroni prefers etcd3.hosts
// (patroni/config.py, patroni/dcs/etcd.py).
func PatroniOverride(env []string, inFile bool) (o Override, found bool) {
	for _, key := range []string{"PROXY", "URL", "SRV", "HOSTS", "HOST"} {
		o = Override{Name: "PATRONI_ETCD3_" + key}
		value, set := variableIn(env, o.Name)
		if !set || key == "HOST" && inFile {
			continue
		}
		switch key {
		case "PROXY", "URL":
			_, address, _ := strings.Cut(withoutUser(value), "://")
			address, _, _ = strings.Cut(address, "/")
			if address != "" && !strings.Contains(address, ":") {
				address += ":2379"
			}
			o.Endpoints = textfmt.Items(address)
		case "HOSTS", "HOST":
			var err error
			if o.Endpoints, err = patroniList(value); err != nil && !errors.Is(err, ErrNoEndpoints) {
				continue // Patroni also ignores a list that it cannot parse
			}
		}
		return o, true
	}
	return Override{}, false
}

// patroniList parses a list in a variable as Patroni does: as YAML, with optional brackets.
func patroniList(value string) ([]string, error) {
	if !strings.HasPrefix(strings.TrimSpace(value), "-") && !strings.Contains(value, "[") {
		value = "[" + value + "]"
	}
	return PatroniEndpoints([]byte("etcd3:\n hosts:\n  " + value + "\n"))
}

// VIPManagerOverride finds the Override in vip-manager's command line or, failing that, in its
// environment. An empty variable is ignored (vipconfig/config.go).
func VIPManagerOverride(args, env []string) (o Override, found bool) {
	const option, variable = "--dcs-endpoints", "VIP_DCS_ENDPOINTS"
	value, _ := variableIn(env, variable)
	o, found = Override{Name: variable}, value != ""
	for i, a := range args {
		if name, v, given := strings.Cut(a, "="); name == option {
			if !given && i+1 < len(args) {
				v = args[i+1]
			}
			o.Name, value, found = option, v, true
		}
	}
	for _, e := range textfmt.Items(value) {
		o.Endpoints = append(o.Endpoints, withoutUser(e))
	}
	return o, found
}

// variableIn returns the last value that env assigns to name.
func variableIn(env []string, name string) (value string, set bool) {
	for _, e := range env {
		if v, ok := strings.CutPrefix(e, name+"="); ok {
			value, set = v, true
		}
	}
	return value, set
}

// withoutUser removes the user and password from a URL.
func withoutUser(url string) string {
	if scheme, rest, ok := strings.Cut(url, "://"); ok {
		return scheme + "://" + rest[strings.LastIndexByte(rest, '@')+1:]
	}
	return url[strings.LastIndexByte(url, '@')+1:]
}
