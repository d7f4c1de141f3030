package backend

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/host/ssh"
)

// sh runs a shell script on a host, with words as its positional parameters.
func (g *Container) sh(ctx context.Context, name, script string, words ...string) (string, error) {
	m, err := g.Lab.Machine(name)
	if err != nil {
		return "", err
	}
	return m.Run(ctx, append([]string{"/bin/sh", "-c", script, "sh"}, words...)...)
}

// Read implements Lab.
func (g *Container) Read(ctx context.Context, name, path string) ([]byte, time.Time, error) {
	out, err := g.sh(ctx, name, `[ -e "$1" ] || exit 0; stat -L -c %.9Y "$1"; cat "$1"`, path)
	if err != nil {
		return nil, time.Time{}, err
	}
	if out == "" {
		return nil, time.Time{}, fmt.Errorf("%s on %s: %w", path, name, fs.ErrNotExist)
	}
	stamp, content, _ := strings.Cut(out, "\n")
	written, err := ssh.UnixTime(stamp)
	return []byte(content), written, err
}

// Glob implements Lab. The pattern must not contain spaces.
func (g *Container) Glob(ctx context.Context, name, pattern string) ([]string, error) {
	out, err := g.sh(ctx, name, `for f in $1; do [ ! -e "$f" ] && [ ! -L "$f" ] || echo "$f"; done`, pattern)
	return strings.Fields(out), err
}

// places lists the paths that a procedure may change on a host.
const places = "/etc/etcd /etc/systemd/system /etc/profile.d /etc/passwd /etc/group /etc/pki /usr/bin/etcd /usr/bin/etcdctl /var/lib/etcd /data /etc/default/vip-manager.yml " + layoutPlaces + " " + host.LockPath

// Fingerprint implements Lab. It omits the data of the members and of PostgreSQL, and the file
// that the disk-full fault writes. Patroni's file is a symbolic link, and includes its target's content.
func (g *Container) Fingerprint(ctx context.Context, name string) (map[string]string, error) {
	if g.isOff(name) {
		return map[string]string{"/": "switched off"}, nil
	}
	const look = `find $1 -xdev -path /data/postgres/data -prune -o ! -path '*/member/*' ! -name .etcdrill-filler \( -type f -printf '%p\t%m %u:%g %s ' -exec sha256sum {} \; ` +
		`-o -path '/etc/patroni/*' -xtype f -printf '%p\t%m %u:%g %y %l ' -exec sha256sum {} \; -o -printf '%p\t%m %u:%g %y %l\n' \) 2>/dev/null; true`
	out, err := g.sh(ctx, name, look, places)
	if err != nil {
		return nil, err
	}
	all := map[string]string{}
	for line := range strings.Lines(out) {
		path, print, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "\t")
		if sum, _, file := strings.Cut(print, "  "); file {
			print = sum // drop the path that sha256sum repeats
		}
		all[path] = print
	}
	return all, nil
}

// Newest implements Lab.
func (g *Container) Newest(ctx context.Context, name string) (path string, written time.Time, err error) {
	if g.isOff(name) {
		return "", time.Time{}, nil
	}
	out, err := g.sh(ctx, name, `find $1 -xdev -type f -printf '%T@ %p\n' 2>/dev/null | sort -n | tail -n 1`, places)
	if err != nil || out == "" {
		return "", time.Time{}, err
	}
	stamp, path, _ := strings.Cut(strings.TrimSpace(out), " ")
	written, err = ssh.UnixTime(stamp)
	return path, written, err
}

// Logs implements Lab.
func (g *Container) Logs(ctx context.Context, name string, to io.Writer) error {
	m, err := g.Lab.Machine(name)
	if err != nil {
		return err
	}
	err = m.Exec(ctx, nil, to, "journalctl", "--no-pager", "-o", "short-iso-precise", fmt.Sprintf("--since=@%d", g.began.Unix()),
		"_SYSTEMD_UNIT="+config.UnitName, "+", "UNIT="+config.UnitName, "+", "SYSLOG_IDENTIFIER=etcdrill",
		"+", "SYSLOG_IDENTIFIER=etcd") // + means or; the last finds etcd in any unit
	if err != nil { // for example, the host is powered off
		_, err = fmt.Fprintf(to, "the log is incomplete: %v\n", err)
	}
	return err
}
