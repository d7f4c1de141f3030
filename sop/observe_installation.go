package sop

import (
	"context"
	"reflect"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/member"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// Which files make up an installation is known only once others were read: a unit names
// environment files, these name a configuration file, and that names keys and directories.
// Each observation asks for all that earlier ones needed, and asks again only if that was not
// enough. A path stays in the question after a step has removed the file that named it.

// A discovery is what an observation found out about the installation on a host.
type discovery struct {
	member.Reading
	facts   host.Facts
	assumed placement     // what the question was made for
	paths   host.Question // all that was ever needed
}

// A placement is the part of an installation that decides what its host is asked.
type placement struct {
	config.Layout
	dataDir, walDir, peerURL, clientURL string
}

func placementOf(in *member.Installation) placement {
	return placement{in.Layout, in.DataDir, in.WALDir, in.PeerURL, in.ClientURL}
}

// hostsFile has the addresses of host names that the admin host may not know.
const hostsFile = "/etc/hosts"

// installationQuestion asks for the files of an installation and for their kept copies.
func installationQuestion(in *member.Installation) host.Question {
	q := host.Question{
		Units: []string{in.Unit},
		Files: append([]string{in.JoinDropInPath(), in.PackagedUnitPath()}, in.Template.Optional...),
		Globs: member.UnitPatterns(),
		Dirs:  slices.Concat(in.DataDirs(), []string{config.ConfDir, in.JoinDropInDir()}, fileDirs(in)),
	}
	files := []string{in.Conf, in.UnitPath()}
	for _, f := range in.Template.Files {
		files = append(files, f.Path)
	}
	for _, file := range files {
		if file != "" {
			q.Files, q.Globs = append(q.Files, file, config.KeptPath(file)), append(q.Globs, earlierCopies(file))
		}
	}
	if in.TLS {
		q.Files, q.Sums = append(q.Files, in.CA, in.Cert), []string{in.Key}
	}
	if in.Form == config.Env || in.Form == config.Flags {
		q.Files = append(q.Files, member.StartBlock(in.Layout))
	}
	if dir := workingDir(in); dir != "" {
		q.Globs = append(q.Globs, dir)
	}
	if in.PeerURL != "" && isName(hostPart(in.PeerURL)) {
		q.Files = append(q.Files, hostsFile)
	}
	return q
}

// discover reads the installation in some facts. known is the last discovery, or nil.
func discover(v View, spec inventory.Host, facts host.Facts, known *discovery) *discovery {
	expected := v.installation(spec.Name)
	d := &discovery{Reading: member.Read(spec.Name, facts, *expected, spec.IsSet("etcd_systemd_unit")), facts: facts, assumed: placementOf(expected)}
	if known != nil {
		d.paths = known.paths
	}
	for _, q := range []host.Question{installationQuestion(expected), d.Needed, installationQuestion(&d.Installation), settingsQuestion(v, spec.Name, d.Values)} {
		member.Extend(&d.paths, q)
	}
	return d
}

// readNamedFiles completes an answer with the files that it names and its question did not
// ask for. It returns the installation, unless the host is only a client.
func readNamedFiles(ctx context.Context, v View, h host.Host, spec inventory.Host, client bool, found *discovery, facts *host.Facts, asked *host.Question) (*discovery, error) {
	const depth = 8 // unit, pattern, environment file, configuration, their kept copies, key, and one to spare
	for range depth {
		var more host.Question
		if !client {
			found = discover(v, spec, *facts, found)
			more = member.Extend(asked, found.paths)
		}
		if member.AsksNothing(more) {
			break
		}
		rest, err := h.Look(ctx, more)
		if err != nil {
			return nil, err
		}
		facts.Files, facts.Sums, facts.Globs = kept(facts.Files, rest.Files), kept(facts.Sums, rest.Sums), kept(facts.Globs, rest.Globs)
		facts.Units, facts.Dirs = kept(facts.Units, rest.Units), kept(facts.Dirs, rest.Dirs)
	}
	if client {
		return nil, nil
	}
	// Without the configuration, the directory is a guess. Its absence does not show that the
	// member has no data.
	if guess := facts.Dirs[spec.DataDir]; found.Opaque && found.DataDir == "" && !guess.Exists && !spec.IsSet("etcd_data") && facts.Units[found.Unit].Enabled == "enabled" {
		if guess.Problem = "the unit hides where the data is; set etcd_data"; isHidden(found.Problem) {
			guess.Problem = guessedDir
		}
		facts.Dirs = kept(facts.Dirs, map[string]host.Dir{spec.DataDir: guess})
	}
	return found, nil
}

// guessedDir is the problem of a data directory whose path only root could confirm.
const guessedDir = "permission denied for the configuration that names it"

// sameQuestion compares two questions, apart from the order of their paths.
func sameQuestion(a, b host.Question) bool {
	for _, q := range []*host.Question{&a, &b} {
		for _, list := range []*[]string{&q.Units, &q.Files, &q.Sums, &q.Dirs, &q.Globs, &q.Programs} {
			*list = slices.Compact(slices.Sorted(slices.Values(*list)))
		}
	}
	return reflect.DeepEqual(a, b)
}

// misasked reports whether a host was inspected for another installation than it turned out
// to have.
func misasked(v View, h HostView) bool {
	if h.found == nil || !h.Reachable() {
		return false
	}
	in, paths := v.installation(h.Name), h.found.paths
	return h.found.assumed != placementOf(in) || !member.AsksNothing(member.Extend(&paths, installationQuestion(in)))
}

// corrected repeats an observation that has looked in the wrong places. That happens once in
// a run, unless the layout is the one that the inventory describes.
func (s *Site) corrected(ctx context.Context, v View, scope Scope) (View, error) {
	const most = 3
	again := false
	for _, h := range v.Hosts {
		if misasked(v, h) {
			again, scope.Also = true, append(slices.Clip(scope.Also), h.Name)
		}
	}
	if scope.repeats++; !again || scope.repeats > most || ctx.Err() != nil {
		return v, ctx.Err()
	}
	scope.Still, scope.Ports = false, true
	return s.Observe(ctx, scope)
}

// memberAddresses resolves the host names in the member list, each once in a run.
func (s *Site) memberAddresses(ctx context.Context, v View) map[string][]string {
	all := v.addresses
	for _, m := range v.Members {
		for _, u := range m.PeerURLs {
			name := hostPart(u)
			if _, inGroup := v.Wanted.Host(name); inGroup || !isName(name) {
				continue
			}
			found, asked := all[name]
			for _, h := range v.Hosts {
				if len(found) == 0 {
					found = addressesIn(h.Facts.Files[hostsFile].Content, name)
				}
			}
			if len(found) == 0 && !asked && s.Resolve != nil {
				asking, stop := context.WithTimeout(ctx, s.Deadlines[Looking])
				found, _ = s.Resolve(asking, name) // there are other ways to match a member
				stop()
			}
			all = kept(all, map[string][]string{name: found})
		}
	}
	return all
}

// addressesIn returns the addresses other than loopback that a hosts file gives a name.
func addressesIn(content []byte, name string) (all []string) {
	for line := range strings.Lines(string(content)) {
		line, _, _ = strings.Cut(line, "#")
		if words := strings.Fields(line); len(words) > 1 && slices.Contains(words[1:], name) && !isLoopback(words[0]) {
			all = append(all, words[0])
		}
	}
	return all
}
