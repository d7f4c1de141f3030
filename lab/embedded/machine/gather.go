//go:build linux

package machine

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// gathered converts environment variables and flags, which a real etcd also accepts, to a
// configuration file in the host's /run. ETCD_NAME=n1 or --name=n1 becomes name: n1. A flag
// overrides a variable.
func gathered(t task) (string, error) {
	settings := map[string]string{}
	var order []string
	set := func(name, value string) {
		if _, ok := settings[name]; !ok {
			order = append(order, name)
		}
		settings[name] = value
	}
	for _, e := range t.Env {
		name, value, _ := strings.Cut(e, "=")
		if strings.HasPrefix(name, "ETCD_") && value != "" { // etcd ignores an empty variable
			set(settingName(name), value)
		}
	}
	for i := 1; i < len(t.Args); i++ {
		name, value, given := strings.Cut(strings.TrimLeft(t.Args[i], "-"), "=")
		switch {
		case !strings.HasPrefix(t.Args[i], "-"):
			return "", fmt.Errorf("%q is not a valid flag", t.Args[i])
		case !given && i+1 < len(t.Args) && !strings.HasPrefix(t.Args[i+1], "-"):
			i++
			value = t.Args[i]
		case !given:
			value = "true"
		}
		set(name, value)
	}
	var top, client, peer strings.Builder
	for _, name := range order {
		at, key := &top, name
		if rest, ok := strings.CutPrefix(name, "peer-"); ok && ofTLS(rest) {
			at, key = &peer, "  "+rest
		} else if ofTLS(name) {
			at, key = &client, "  "+name
		}
		fmt.Fprintf(at, "%s: %s\n", key, scalarOf(name, settings[name]))
	}
	if client.Len() > 0 {
		top.WriteString("client-transport-security:\n" + client.String())
	}
	if peer.Len() > 0 {
		top.WriteString("peer-transport-security:\n" + peer.String())
	}
	return t.writeConfig([]byte(top.String()))
}

func ofTLS(name string) bool {
	switch name {
	case "cert-file", "key-file", "trusted-ca-file", "client-cert-auth", "auto-tls", "client-cert-file", "client-key-file":
		return true
	}
	return false
}

// scalarOf formats a value in YAML. Integers and booleans are left unquoted unless
// the setting is a string.
func scalarOf(name, v string) string {
	if d, err := time.ParseDuration(v); err == nil && isDuration(name) {
		return strconv.FormatInt(int64(d), 10)
	}
	if name == "cipher-suites" {
		return "[" + v + "]"
	}
	if _, err := strconv.ParseInt(v, 10, 64); (err == nil || v == "true" || v == "false") && name != "auto-compaction-retention" && name != "name" {
		return v
	}
	return strconv.Quote(v)
}
