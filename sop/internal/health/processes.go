package health

import (
	"cmp"
	"maps"
	"net"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	"github.com/etcdrill/etcdrill/sop/view"
)

// StrayProcess returns the PID of the one etcd that was started by hand with a member's configuration or
// on its address, or 0. The process of another service is not stray: systemd would start it again.
func StrayProcess(v view.View, s view.MemberState) int {
	if s.Unit.Active == "active" {
		return 0
	}
	var found []int
	for _, p := range v.HostOrZero(s.Host).Facts.Processes[member.Program] {
		wasStartedByHand := p.Unit == "" && p.PID != s.Unit.PID
		if wasStartedByHand && isKnownServer(p) && takesPlaceOf(v, s, p) {
			found = append(found, p.PID)
		}
	}
	if len(found) != 1 {
		return 0
	}
	return found[0]
}

// isKnownServer is false for a process whose settings cannot be read, and for grpc-proxy and gateway.
func isKnownServer(p host.Process) bool {
	if len(p.Args) == 0 || p.Problem != "" {
		return false
	}
	hasSubcommand := len(p.Args) > 1 && !strings.HasPrefix(p.Args[1], "-")
	return !hasSubcommand
}

// takesPlaceOf reports whether a process has the configuration file of a member, or its address.
func takesPlaceOf(v view.View, s view.MemberState, p host.Process) bool {
	given := settings.FromVariables(p.Env)
	maps.Copy(given, settings.Flags(p.Args[1:]))
	if file := given["config-file"]; file != "" { // etcd then ignores its flags and variables
		return file == v.LayoutOn(s.Host).Conf
	}
	listens := slices.Concat(
		textfmt.Items(cmp.Or(given["listen-client-urls"], "http://127.0.0.1:2379")),
		textfmt.Items(cmp.Or(given["listen-peer-urls"], "http://127.0.0.1:2380")))
	return slices.ContainsFunc(listens, func(url string) bool { return blocksMember(v, s, url) })
}

var failedListen = regexp.MustCompile(`listen tcp (\S+): bind`)

// blocksMember reports whether a listener has the address at which a member has failed to listen or,
// without such an error, its client address.
func blocksMember(v view.View, s view.MemberState, url string) bool {
	wanted := view.WithoutScheme(v.ClientURL(s.Host))
	if m := failedListen.FindStringSubmatch(s.Crash.Line); m != nil {
		wanted = m[1]
	}
	wantedHost, wantedPort, _ := net.SplitHostPort(wanted)
	address, port, _ := net.SplitHostPort(strings.Replace(view.WithoutScheme(url), "localhost:", "127.0.0.1:", 1))
	addressesOverlap := address == wantedHost || view.IsWildcard(url) || view.IsWildcard("http://"+wanted)
	return port == wantedPort && addressesOverlap
}

// CrashMayBeInData reports whether the error with which a member exits leaves its data as a possible
// cause. It does not if it names a flag, or a file of the configuration.
func CrashMayBeInData(v view.View, s view.MemberState) bool {
	in := view.InstallationOn(v, s.Host)
	signs := []string{"--", "tls:", "TLS", "listen", in.Conf}
	for _, key := range in.Next.Values.Names() {
		signs = append(signs, settings.Lookup(key).Files(in.Next.Values[key])...)
	}
	return !textfmt.ContainsAny(s.Crash.Line, signs...)
}
