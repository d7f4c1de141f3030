package ssh

import (
	"fmt"
	"net"
	"net/netip"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdrill/etcdrill/sop/host"
)

// question returns one script that collects all requested facts.
func question(q host.Question, known cache) string {
	s := script{"exec </dev/null", "start_answer"}
	s.callIfAny("stats", statPaths(q))
	s.askServices(q)
	s.askEvidence(q.Services)
	s.askFiles(q, known)
	s.askNetwork(q)
	for i, t := range q.Trials {
		s.call(trialCall(i, t)...)
	}
	s.askInBackground(q, known)
	s.call("end_answer") // last, so that the clock is read at the time of the response
	return strings.Join(s, "\n")
}

// checkWords returns an error if a script cannot hold a word of a question.
func checkWords(q host.Question) error {
	for _, name := range statPaths(q) {
		if strings.Contains(name, statSeparator) {
			return fmt.Errorf("%q contains a control character", name)
		}
	}
	for line := range strings.Lines(question(q, newCache())) {
		if strings.ContainsRune(line, 0) {
			return fmt.Errorf("%.200q contains a NUL byte", line)
		}
	}
	return nil
}

// A script is a list of calls to the functions in look.sh.
type script []string

func (s *script) call(words ...string) { *s = append(*s, quoteAll(words...)) }

// callIfAny calls a function unless it would have no arguments.
func (s *script) callIfAny(function string, arguments []string) {
	if len(arguments) > 0 {
		s.call(append([]string{function}, arguments...)...)
	}
}

func (s *script) askServices(q host.Question) {
	s.callIfAny("units", q.Units)
	if len(q.Processes) > 0 {
		comm, argument := processPatterns(q.Processes)
		s.call(append([]string{"processes", comm, argument}, q.Processes...)...)
	}
	if q.System {
		s.call("system")
	}
	for i, unit := range q.Journals {
		s.call("journal", strconv.Itoa(i), unit, strconv.Itoa(host.JournalBytes))
	}
}

// statPaths returns the paths whose metadata a question needs.
func statPaths(q host.Question) []string {
	all := slices.Concat(q.Files, q.Sums, q.Programs, q.Dirs)
	if q.Etcd != "" {
		all = append(all, q.Etcd)
	}
	return all
}

func (s *script) askFiles(q host.Question, known cache) {
	s.callIfAny("files", known.files.withFingerprints(q.Files))
	s.callIfAny("sums", known.sums.withFingerprints(q.Sums))
	if len(q.Dirs) > 0 {
		s.callIfAny("dirs", append([]string{known.listingLimit(q.Dirs)}, q.Dirs...))
		s.callIfAny("free_space", q.Dirs)
	}
	if q.Mounts {
		s.call("file_systems")
	}
	s.askMentions(q.Search)
	for i, u := range q.Users {
		s.call("user", strconv.Itoa(i), u, ownerField(u))
	}
	for i, g := range q.Groups {
		s.call("group", strconv.Itoa(i), g)
	}
	for i, g := range q.Globs {
		if path.IsAbs(g) { // a relative pattern matches nothing
			*s = append(*s, "glob "+strconv.Itoa(i)+" "+globbed(g))
		}
	}
}

func (s *script) askMentions(search host.Search) {
	if len(search.Words) == 0 || len(search.Paths) == 0 {
		return
	}
	call := []string{"mentions"}
	for _, word := range search.Words {
		call = append(call, "-e", word)
	}
	s.call(slices.Concat(call, []string{"--"}, search.Paths)...)
}

func (s *script) askNetwork(q host.Question) {
	if len(q.Ports) > 0 {
		s.call("listeners", portPattern(q.Ports))
	}
	if len(q.Callers) > 0 {
		s.call("connections", portPattern(q.Callers))
	}
	if len(q.ClientsOf) > 0 {
		s.call("clients_of", portPattern(q.ClientsOf), host.Module)
	}
	if q.Addrs {
		s.call("addrs")
	}
}

// portPattern matches ports in the kernel's socket tables.
func portPattern(ports []int) string {
	var all []string
	for _, p := range ports {
		all = append(all, fmt.Sprintf("%04X", p))
	}
	return strings.Join(all, "|")
}

// askInBackground adds the calls that wait for programs or connections, and so run in parallel.
func (s *script) askInBackground(q host.Question, known cache) {
	s.askDials(q.Dial)
	for i, p := range append([]string{q.Etcd}, q.Programs...) {
		if p != "" {
			s.call("program", strconv.Itoa(i), p, host.AsksVersion(p), known.versions[p].fingerprint)
		}
	}
	if q.EtcdPackage && q.Etcd != "" {
		s.call("in_background", "package_of", q.Etcd)
	}
	if q.Package != "" {
		s.call("in_background", "package_versions", q.Package)
	}
	for i, u := range q.HTTP {
		if strings.HasPrefix(u, "http://") || strings.HasPrefix(u, "https://") {
			s.call(append([]string{"in_background", "http", strconv.Itoa(i)}, getArguments(u, q.HTTPCredentials[u])...)...)
		}
	}
	for i, h := range q.TLS {
		name, port, err := net.SplitHostPort(h.Address)
		if err != nil {
			continue // answer reports the invalid address
		}
		kind := "hostname"
		if _, err := netip.ParseAddr(name); err == nil {
			kind = "ip"
		}
		s.call("in_background", "handshake", strconv.Itoa(i), name, port, kind, h.CA, h.Cert, h.Key)
	}
}

// askDials tries the addresses in one process, and each in its own if that takes too long.
func (s *script) askDials(addresses []string) {
	var together []string
	var separately script
	for i, address := range addresses {
		if name, port, err := net.SplitHostPort(address); err == nil { // answer reports the error
			together = append(together, strconv.Itoa(i), name, port)
			separately.call("in_background", "dial", strconv.Itoa(i), name, port)
		}
	}
	if len(together) > 0 {
		*s = append(*s, "dials "+quoteAll(together...)+" || { "+strings.Join(separately, "; ")+"; }")
	}
}

// globbed quotes a pattern, except for * and ?.
func globbed(pattern string) string {
	var b strings.Builder
	rest := pattern
	for rest != "" {
		i := strings.IndexAny(rest, "*?")
		if i < 0 {
			i = len(rest)
		}
		if i > 0 {
			b.WriteString(Quote(rest[:i]))
		}
		if i < len(rest) {
			b.WriteByte(rest[i])
			i++
		}
		rest = rest[i:]
	}
	return b.String()
}
