package health

import (
	"cmp"
	"maps"
	"net"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/member"
	"github.com/etcdrill/etcdrill/sop/internal/settings"
	"github.com/etcdrill/etcdrill/sop/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// StrayProcess returns the PID of the one etcd that was started by hand with a member's configuration or
// on its address, or 0. The process of another service is not stray: systemd would start it again.
func StrayProcess(v view.View, s view.MemberState) int {
	var found []int
	for _, p := range view.HostOrZero(v, s.Host).Facts.Processes[member.Program] {
		if p.Unit != "" || p.PID == s.Unit.PID || s.Unit.Active == "active" || len(p.Args) == 0 || p.Problem != "" {
			continue
		}
		if isProxy := len(p.Args) > 1 && !strings.HasPrefix(p.Args[1], "-"); isProxy { // grpc-proxy or gateway
			continue
		}
		given := settings.FromVariables(p.Env)
		maps.Copy(given, settings.Flags(p.Args[1:]))
		file := given["config-file"]
		listens := settings.Items(cmp.Or(given["listen-client-urls"], "http://127.0.0.1:2379") + "," +
			cmp.Or(given["listen-peer-urls"], "http://127.0.0.1:2380"))
		blocks := func(url string) bool { return blocksMember(v, s, url) }
		if file == view.LayoutOn(v, s.Host).Conf || file == "" && slices.ContainsFunc(listens, blocks) {
			found = append(found, p.PID)
		}
	}
	if len(found) != 1 {
		return 0
	}
	return found[0]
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
	host, port, _ := net.SplitHostPort(strings.Replace(view.WithoutScheme(url), "localhost:", "127.0.0.1:", 1))
	return port == wantedPort && (host == wantedHost || view.IsWildcard(url) || view.IsWildcard("http://"+wanted))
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
