package config

import (
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// ErrNoEndpoints means that a file has no etcd endpoints to compare or edit.
var ErrNoEndpoints = errors.New("it has no etcd endpoints")

// An endpoint is a parsed etcd endpoint. The scheme may be empty, as in Patroni's lists.
type endpoint struct {
	scheme, host, port string
}

// splitEndpoint never fails. Text that it cannot parse becomes the host, and so equals only
// itself.
func splitEndpoint(s string) endpoint {
	s = strings.TrimSuffix(strings.TrimSpace(s), "/")
	var e endpoint
	if scheme, rest, ok := strings.Cut(s, "://"); ok {
		e.scheme, s = strings.ToLower(scheme), rest
	}
	e.host = s
	if host, port, hasColon := strings.CutLast(s, ":"); hasColon && !strings.HasSuffix(s, "]") {
		e.host, e.port = host, port
	}
	e.host = strings.ToLower(strings.TrimSuffix(strings.TrimPrefix(e.host, "["), "]"))
	if ip, err := netip.ParseAddr(e.host); err == nil {
		e.host = ip.Unmap().String()
	}
	return e
}

func (e endpoint) matches(o endpoint) bool {
	return e.host == o.host && e.port == o.port && (e.scheme == o.scheme || e.scheme == "" || o.scheme == "")
}

// SameEndpoints reports whether two lists have the same endpoints, in any order. An endpoint
// without a scheme matches any scheme.
func SameEndpoints(a, b []string) bool {
	return covers(a, b) && covers(b, a)
}

// covers reports whether every endpoint of b is in a.
func covers(a, b []string) bool {
	for _, s := range b {
		e := splitEndpoint(s)
		if !slices.ContainsFunc(a, func(o string) bool { return splitEndpoint(o).matches(e) }) {
			return false
		}
	}
	return true
}

// MeetsCluster reports whether at least one endpoint of a file is a client URL of a member. If
// not, the file belongs to another etcd cluster and must not be changed.
func MeetsCluster(fileEndpoints, memberURLs []string) bool {
	for _, s := range fileEndpoints {
		e := splitEndpoint(s)
		for _, u := range memberURLs {
			if o := splitEndpoint(u); e.host == o.host && e.port == o.port {
				return true
			}
		}
	}
	return false
}

var hostName = regexp.MustCompile(`^[A-Za-z0-9_]([A-Za-z0-9_-]*[A-Za-z0-9_])?(\.[A-Za-z0-9_]([A-Za-z0-9_-]*[A-Za-z0-9_])?)*$`)

// checkEndpoints rejects invalid endpoints. The lists are written to shell scripts and YAML
// files, so only addresses and names with a port are accepted.
func checkEndpoints(endpoints []string) error {
	if len(endpoints) == 0 {
		return errors.New("an empty list of endpoints would lock the client out")
	}
	for i, s := range endpoints {
		if err := checkEndpoint(s); err != nil {
			return err
		}
		if slices.Contains(endpoints[:i], s) {
			return fmt.Errorf("endpoint %q appears twice in the list", s)
		}
	}
	return nil
}

func checkEndpoint(s string) error {
	rest := s
	if scheme, r, ok := strings.Cut(s, "://"); ok {
		if scheme != "https" && scheme != "http" {
			return fmt.Errorf("endpoint %q begins with neither https:// nor http://", s)
		}
		rest = r
	}
	host, port, hasPort := strings.CutLast(rest, ":")
	if !hasPort {
		return fmt.Errorf("endpoint %q has no port", s)
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 || strconv.FormatUint(n, 10) != port {
		return fmt.Errorf("endpoint %q has no valid port", s)
	}
	if inner, ok := strings.CutPrefix(host, "["); ok {
		inner, closed := strings.CutSuffix(inner, "]")
		if ip, err := netip.ParseAddr(inner); !closed || err != nil || !ip.Is6() || ip.Zone() != "" {
			return fmt.Errorf("endpoint %q has no valid IPv6 address in its brackets", s)
		}
		return nil
	}
	if !hostName.MatchString(host) {
		return fmt.Errorf("endpoint %q has no valid host: an address or a DNS name is expected", s)
	}
	return nil
}

// checkURL is checkEndpoint, but also requires a scheme.
func checkURL(s string) error {
	if !strings.Contains(s, "://") {
		return fmt.Errorf("%q is not a URL: https:// is missing", s)
	}
	return checkEndpoint(s)
}

// withoutScheme returns endpoints as host:port.
func withoutScheme(endpoints []string) []string {
	bare := make([]string, len(endpoints))
	for i, s := range endpoints {
		if _, rest, ok := strings.Cut(s, "://"); ok {
			s = rest
		}
		bare[i] = strings.TrimSuffix(s, "/")
	}
	return bare
}
