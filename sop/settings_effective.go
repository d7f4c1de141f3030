package sop

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/settings"
)

// A settingsReader computes the configuration that etcd would start with on one host,
// from the facts about that host.
type settingsReader struct {
	host   string
	layout config.Layout
	facts  host.Facts
	// asLoaded uses the unit as systemd has loaded it, even if its files have changed
	// since. Otherwise the result is that after a daemon-reload.
	asLoaded bool

	needed  host.Question // the files and patterns that the result depends on
	problem error         // the first reason why the result is incomplete
}

func (v View) settingsReader(name string) *settingsReader {
	r := &settingsReader{host: name, layout: v.layout(name)}
	r.facts, r.problem = v.facts(name)
	return r
}

// settingsOn returns the effective configuration of a host at its next start. With an
// error, the result has what could be determined.
func (v View) settingsOn(name string) (settings.Config, error) {
	return v.settingsReader(name).resolve()
}

// assuming makes the reader see a file with other content, such as one that a plan writes.
func (r *settingsReader) assuming(file string, content []byte) *settingsReader {
	r.facts.Files = kept(r.facts.Files, map[string]host.File{file: {Exists: true, Content: content}})
	if file == r.layout.UnitPath() {
		u := r.facts.Units[r.layout.Unit]
		u.Path, u.Stale = file, true
		r.facts.Units = kept(r.facts.Units, map[string]host.Unit{r.layout.Unit: u})
	}
	return r
}

func (r *settingsReader) resolve() (settings.Config, error) {
	c, err := settings.Resolve(r.process(), func(file string) ([]byte, error) {
		if !path.IsAbs(file) {
			return nil, fmt.Errorf("the unit names the configuration file by a relative path, %s", file)
		}
		f := r.file(file)
		if !f.Exists {
			return nil, fmt.Errorf("%s does not exist", file)
		}
		return f.Content, nil
	})
	return c, cmp.Or(r.problem, err)
}

func (r *settingsReader) fail(err error) { r.problem = cmp.Or(r.problem, err) }

func (r *settingsReader) file(name string) host.File {
	r.needed.Files = append(r.needed.Files, name)
	f, read := r.facts.Files[name]
	switch {
	case !read:
		r.fail(fmt.Errorf("%s has not been read", name))
	case lacksRights(f.Problem):
		r.fail(&Hidden{Host: r.host, Path: name})
	case f.Problem != "" && f.Real != "/dev/null": // the way to mask a unit or a drop-in
		r.fail(fmt.Errorf("%s cannot be read: %s", name, f.Problem))
	}
	return f
}

// process returns the flags and variables that systemd gives to etcd.
func (r *settingsReader) process() settings.Process {
	var p settings.Process
	u := r.unit()
	assign := func(source string, assignments []string) {
		for _, a := range assignments {
			name, value, _ := strings.Cut(a, "=")
			p.Env = append(p.Env, settings.Variable{Name: name, Value: value, Source: source})
		}
	}
	assign("the unit's Environment=", u.Environment)
	for _, file := range r.environmentFiles(u) { // they override Environment=
		variables := config.Variables(r.file(file).Content)
		assign(file, variables)
		u.Environment = append(slices.Clip(u.Environment), variables...)
	}
	if u.ConfPath != "" {
		u.Args = append(slices.Clip(u.Args), "--config-file="+u.ConfPath)
	}
	p.Args = u.Options(nil)
	if r.isEtcd(u.Binary) {
		return p
	}
	// A wrapper such as sh -c, env or nice has etcd among its arguments.
	words := strings.Fields(strings.NewReplacer(`"`, "", "'", "").Replace(strings.Join(p.Args, " ")))
	at := slices.IndexFunc(words, func(w string) bool { return !strings.Contains(w, "=") && r.isEtcd(w) })
	if at < 0 {
		r.fail(fmt.Errorf("the unit runs %s, which may start etcd with any flags", u.Binary))
		if r.layout.Form == config.YAML && u.ConfPath == "" { // so that a waiver still has this file checked
			p.Args = append(p.Args, "--config-file="+r.layout.Conf)
		}
		return p
	}
	assign(settings.CommandLine, slices.DeleteFunc(slices.Clone(words[:at]), func(w string) bool { return !strings.HasPrefix(w, "ETCD_") }))
	p.Args = words[at+1:]
	if slices.Contains(words[:at], ".") || slices.Contains(words[:at], "source") {
		r.fail(errors.New("the unit's command line sources a shell file, which may set any variable"))
	}
	return p
}

// isEtcd accepts the inventory's binary and names such as etcd-3.6.16.
func (r *settingsReader) isEtcd(program string) bool {
	name := path.Base(program)
	version, versioned := strings.CutPrefix(name, "etcd-")
	return name == path.Base(r.layout.Binary) || name == "etcd" || versioned && host.VersionIn(version) != ""
}

// unit returns the unit with its drop-ins. It reads their files only if systemd's own
// answer is missing or out of date. A host without a unit is taken to get the one that
// the layout describes.
func (r *settingsReader) unit() config.UnitSpec {
	l := r.layout
	shown := r.facts.Units[l.Unit]
	if shown.Load == "loaded" && len(shown.Args) > 0 && (!shown.Stale || r.asLoaded) {
		return config.UnitSpec{Binary: shown.Args[0], Args: shown.Args[1:], Environment: shown.Env, EnvironmentFiles: shown.EnvFiles}
	}
	text := r.file(l.UnitPath()).Content
	if len(text) == 0 && shown.Load == "loaded" && shown.Path != "" {
		text = r.file(shown.Path).Content
	}
	switch {
	case len(text) > 0:
	case l.Form == config.Env:
		text = fmt.Appendf(nil, "[Service]\nEnvironmentFile=%s\nExecStart=%s\n", l.Conf, l.Binary)
	default:
		text = config.Unit(config.UnitSpec{Binary: l.Binary, ConfPath: l.Conf})
	}
	byName := map[string]string{} // a drop-in under /etc hides others of its name
	for _, file := range slices.Concat(shown.DropIns, dropIns(l, HostView{Facts: r.facts})) {
		byName[path.Base(file)] = file
	}
	if err := hiddenIn(r.host, r.facts, l.JoinDropInDir()); err != nil {
		r.fail(err)
	}
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		text = slices.Concat(text, []byte("\n"), r.file(byName[name]).Content)
	}
	u, err := config.ParseUnit(text)
	r.fail(err)
	if !shown.Stale {
		u.Environment = slices.Concat(u.Environment, shown.Env)
	}
	return u
}

// environmentFiles returns the paths of EnvironmentFile=, with wildcards expanded.
func (r *settingsReader) environmentFiles(u config.UnitSpec) []string {
	prefix := strings.TrimSuffix(r.layout.Unit, ".service")
	specifiers := strings.NewReplacer("%p", prefix, "%N", prefix, "%n", r.layout.Unit, "%E", "/etc")
	var files []string
	for _, file := range u.EnvironmentFiles {
		switch file = specifiers.Replace(strings.TrimPrefix(file, "-")); {
		case strings.ContainsAny(file, "%[") || !path.IsAbs(file):
			r.fail(fmt.Errorf("EnvironmentFile=%s cannot be resolved to a path", file))
		case strings.ContainsAny(file, "*?"):
			r.needed.Globs = append(r.needed.Globs, file)
			files = append(files, r.facts.Globs[file]...)
		default:
			files = append(files, file)
		}
	}
	return files
}
