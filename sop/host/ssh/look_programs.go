package ssh

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/etcdrill/etcdrill/sop/host"
)

// programs caches the versions of a host's programs, by path. Querying etcd's version loads
// the whole binary, so it is repeated only when the file changes.
type programs map[string]cachedVersion

// cachedVersion is a program's cached version and the file's stamp at that time: device, inode, size,
// mode, mtime and ctime.
type cachedVersion struct {
	stamp  string
	binary host.Binary
}

func (a *reading) program(i int, word, value string) error {
	name := a.q.Etcd
	if i > 0 {
		var err error
		if name, err = asked(a.q.Programs, i-1); err != nil {
			return err
		}
	}
	b := host.Binary{Path: name}
	switch word {
	case "problem":
		b.Problem = value
	case "same":
		was, ok := a.known[name]
		if !ok {
			return fmt.Errorf("%s is reported as unchanged, but was never read", name)
		}
		b = was.binary
	case "exited":
		status, rest, _ := strings.Cut(value, " ")
		stamp, text, _ := strings.Cut(rest, " ")
		out, err := decode(text)
		if err != nil {
			return err
		}
		if b.Version = host.VersionIn(string(out)); b.Version == "" {
			b.Problem = "it does not print its version"
			if status != "0" {
				b.Problem += ": exit status " + status
			}
		} else if a.known != nil {
			a.known[name] = cachedVersion{stamp, b}
		}
	}
	if i == 0 {
		a.facts.Etcd = b
	} else {
		a.facts.Programs[name] = b
	}
	return nil
}

func (a *reading) trial(i int, word, value string) error {
	if _, err := asked(a.q.Trials, i); err != nil {
		return err
	}
	if word == "part" {
		a.tried[i] += value
		return nil
	}
	out, err := decode(a.tried[i])
	if err != nil {
		return err
	}
	n, err := strconv.Atoi(value)
	a.facts.Trials[i] = host.Tried{Status: n, Said: string(out)}
	return err
}

// refusalIn extracts the reason from bash's connection error: the end of its first line.
func refusalIn(text string) string {
	l := strings.Split(text, "\n")
	last := l[0]
	if i := strings.LastIndex(last, ": "); i >= 0 && strings.HasPrefix(last, "bash") || strings.Contains(last, "/dev/tcp/") {
		last = last[i+2:]
	}
	return strings.TrimSpace(last)
}
