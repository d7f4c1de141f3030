package layout

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/host"
)

// A Description is a set of statements about a member's installation. It has placeholders
// for the host's own address and names, so siblings have equal descriptions.
type Description map[string]bool

// Describe reads the installation of the running member on a host.
func (c *Cluster) Describe(ctx context.Context, on host.Host, h Host) (Description, error) {
	q := host.Question{Units: []string{Unit}, Processes: []string{"etcd"}, Dirs: []string{c.DataDir, "/data/etcd"}}
	for _, name := range allPrograms {
		q.Programs = append(q.Programs, path.Join("/usr/bin", name), path.Join("/usr/local/bin", name))
	}
	facts, err := on.Look(ctx, q)
	if err != nil {
		return nil, err
	}
	d, unit := Description{}, facts.Units[Unit]
	own := strings.NewReplacer(h.Address, "ADDRESS", h.Hostname, "HOST", h.Member, "MEMBER")
	state := func(format string, args ...any) { d[own.Replace(fmt.Sprintf(format, args...))] = true }
	state("the unit is %s", unit.Enabled)
	for _, p := range facts.Processes["etcd"] {
		state("%s runs %s as %s in %s", p.Unit, p.Exe, p.User, p.Dir)
		for _, file := range p.Open {
			state("etcd uses %s", path.Dir(file))
		}
	}
	for name, program := range facts.Programs {
		state("%s has version %s", name, program.Version)
	}
	for name, dir := range facts.Dirs {
		if dir.Exists {
			state("%s is %s:%s %o, with data: %t", name, dir.Owner, dir.Group, dir.Mode, dir.WAL)
		}
	}

	// Pigsty's paths show a member that was installed by etcdrill's defaults.
	texts := slices.Concat([]string{unit.Path, c.Conf, "/etc/etcd/etcd.conf"}, unit.DropIns, unit.EnvFiles)
	files, cert := append(slices.Clone(texts), "/etc/etcd/server.key"), ""
	if c.TLS() {
		cert = h.Expand(c.Pairs[0].Cert)
		files = append(files, c.CA, cert, h.Expand(c.Pairs[0].Key))
	}
	slices.Sort(files)
	if facts, err = on.Look(ctx, host.Question{Files: slices.DeleteFunc(slices.Compact(files), func(f string) bool { return f == "" })}); err != nil {
		return nil, err
	}
	for name, f := range facts.Files {
		if f.Exists {
			state("%s is %s:%s %o", name, f.Owner, f.Group, f.Mode)
		}
		if slices.Contains(texts, name) {
			for _, s := range settingsIn(string(f.Content)) {
				state("%s has %s", name, s)
			}
		}
	}
	for _, s := range c.certificateNames(facts.Files[cert].Content, h) {
		state("the certificate names %s", s)
	}
	return d, nil
}

// bootstrap matches the settings that depend on when a member joined.
var bootstrap = regexp.MustCompile(`(?i)^(--|ETCD_)?initial[-_]cluster([-_](state|token))?\b`)

// settingsIn returns the lines of a unit or a configuration file, without comments, quotes
// and bootstrap settings. Each flag counts as a line.
func settingsIn(text string) (settings []string) {
	for line := range strings.Lines(strings.ReplaceAll(text, "\\\n", " ")) {
		line = strings.Join(strings.Fields(strings.NewReplacer(`"`, "", "'", "").Replace(line)), " ")
		if line == "" || line[0] == '#' || line[0] == ';' {
			continue
		}
		for i, s := range strings.Split(line, " --") {
			if i > 0 {
				s = "--" + strings.Replace(s, " ", "=", 1)
			}
			if !bootstrap.MatchString(s) {
				settings = append(settings, s)
			}
		}
	}
	return settings
}

// certificateNames returns the names in a host's certificate. A first member must keep the
// names of its siblings. A later one needs only its own.
func (c *Cluster) certificateNames(text []byte, h Host) []string {
	block, _ := pem.Decode(text)
	if block == nil {
		return nil
	}
	cert, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return nil
	}
	names := append(cert.DNSNames, cert.Subject.String())
	names = append(names, textfmt.Strings(cert.IPAddresses)...)
	lost := func(m Host) bool { return !slices.Contains(names, m.Hostname) || !slices.Contains(names, m.Address) }
	if slices.Contains(c.Members, h) && slices.ContainsFunc(c.Members, lost) {
		names = append(names, "fewer members than before")
	}
	return slices.DeleteFunc(names, func(name string) bool {
		other, ok := c.Host(name)
		return ok && other != h
	})
}

// Differences lists what d lacks of a model, and what it has in addition.
func (d Description) Differences(model Description) (lines []string) {
	only := func(what string, in, notIn Description) {
		for _, s := range slices.Sorted(maps.Keys(in)) {
			if !notIn[s] {
				lines = append(lines, what+s)
			}
		}
	}
	only("missing: ", model, d)
	only("unexpected: ", d, model)
	return lines
}

var (
	aComment   = regexp.MustCompile(`#.*`)
	anEndpoint = regexp.MustCompile(`([\w.-]+)(:2\d79)\b`) // a test may change the client port
)

// Endpoints returns the client URLs of the members that a client's file lists.
func (c *Cluster) Endpoints(content []byte) (urls []string) {
	for _, match := range anEndpoint.FindAllStringSubmatch(aComment.ReplaceAllString(string(content), ""), -1) {
		if h, ok := c.Host(match[1]); ok {
			match[0] = h.ClientURL[:strings.LastIndex(h.ClientURL, ":")] + match[2]
		}
		urls = append(urls, match[0])
	}
	return urls
}
