package ssh

import (
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdrill/etcdrill/sop/host"
)

// question returns one script that collects all requested facts. Calls that wait on programs
// or connections run concurrently with those that read files.
func question(q host.Question, known programs) (string, error) {
	var calls, waits []string
	var errs []error
	call := func(to *[]string, words ...string) {
		for _, w := range words {
			if strings.ContainsRune(w, 0) {
				errs = append(errs, fmt.Errorf("%q contains a NUL byte", w))
			}
		}
		*to = append(*to, quoteAll(words...))
	}
	if len(q.Units) > 0 {
		call(&calls, append([]string{"units"}, q.Units...)...)
	}
	if len(q.Processes) > 0 {
		comm, argument := processPatterns(q.Processes)
		call(&calls, "processes", comm, argument)
	}
	if q.System {
		call(&calls, "system")
	}
	all := func(name string, values ...string) {
		if len(values) > 0 {
			call(&calls, append([]string{name}, values...)...)
		}
	}
	all("stats", slices.Concat(q.Files, q.Dirs)...)
	all("files", q.Files...)
	all("sums", q.Sums...)
	all("dirs", q.Dirs...)
	all("free_space", q.Dirs...)
	for i, u := range q.Users {
		call(&calls, "user", strconv.Itoa(i), u)
	}
	if len(q.Ports) > 0 {
		words := []string{"listeners"}
		for _, p := range q.Ports {
			words = append(words, fmt.Sprintf(":%04X", p))
		}
		call(&calls, words...)
	}
	if len(q.Callers) > 0 {
		words := []string{"connections"}
		for _, p := range q.Callers {
			words = append(words, fmt.Sprintf("%04X", p))
		}
		call(&calls, words...)
	}
	for i, g := range q.Globs {
		if !path.IsAbs(g) {
			continue // a relative pattern matches nothing
		}
		call(&calls, "glob", strconv.Itoa(i))
		calls[len(calls)-1] += " " + globbed(g)
	}
	for i, unit := range q.Journals {
		call(&calls, "journal", strconv.Itoa(i), unit, strconv.Itoa(host.JournalBytes))
	}
	if q.Addrs {
		call(&calls, "addrs")
	}
	if q.Etcd != "" {
		call(&waits, "program", "0", q.Etcd, host.AsksVersion(q.Etcd), known[q.Etcd].stamp)
	}
	for i, p := range q.Programs {
		call(&waits, "program", strconv.Itoa(i+1), p, host.AsksVersion(p), known[p].stamp)
	}
	if q.Package != "" {
		call(&waits, "package_versions", q.Package)
	}
	for i, t := range q.Trials {
		exports := ""
		for _, variable := range t.Env {
			if shellVariable.MatchString(variable) { // etcd reads no others
				exports += "export " + Quote(variable) + "\n"
			}
		}
		words := []string{"trial", strconv.Itoa(i), base64.StdEncoding.EncodeToString(t.Config), exports, t.Program}
		if len(t.Config) > 0 {
			words = append(words, "--config-file=/dev/stdin")
		}
		call(&waits, append(words, t.Args...)...)
	}
	for i, d := range q.Dial {
		name, port, err := net.SplitHostPort(d)
		if err != nil {
			continue // answer reports the invalid address
		}
		call(&waits, "dial", strconv.Itoa(i), name, port)
	}
	for i, u := range q.HTTP {
		if strings.HasPrefix(u, "http://") || strings.HasPrefix(u, "https://") {
			call(&waits, "http", strconv.Itoa(i), u)
		}
	}
	for i, h := range q.TLS {
		name, port, err := net.SplitHostPort(h.Address)
		if err != nil {
			continue
		}
		kind := "hostname"
		if _, err := netip.ParseAddr(name); err == nil {
			kind = "ip"
		}
		call(&waits, "handshake", strconv.Itoa(i), name, port, kind, h.CA, h.Cert, h.Key)
	}
	script := "exec </dev/null\n" + preludeScript + lookScript + "requires stat head find grep sha256sum readlink id cat timeout\n"
	if len(waits) > 0 {
		script += "{\n" + strings.Join(waits, " &\n") + " &\nwait\n} | "
		if len(q.HTTP)+len(q.Trials) > 0 {
			calls = append(calls, "cat")
		} else {
			calls = append(calls, "lines")
		}
	}
	calls = append(calls, "boot") // last, so that the clock is read at the time of the response
	return script + "{\necho \"$mark\"\n" + strings.Join(calls, "\n") + "\n} | base64 -w 3000", errors.Join(errs...)
}

var shellVariable = regexp.MustCompile(`^[A-Za-z_]\w*=`)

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
