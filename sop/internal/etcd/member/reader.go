package member

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
)

// Hidden is the error for a fact that could not be observed without root privileges.
type Hidden struct {
	Host string
	Path string // the path that could not be read
}

// Error names the path and the host.
func (h *Hidden) Error() string {
	return fmt.Sprintf("%s on %s is not known without root", h.Path, h.Host)
}

// HiddenVariable is the error for a unit whose Environment= is not completely known.
func HiddenVariable(unit string) error {
	return fmt.Errorf("systemd does not show a variable of %s whose value has a blank, "+
		"and the unit's files do not give its value; move it to an EnvironmentFile=", unit)
}

// Denied reports whether a problem that a host reported is a permission error.
func Denied(problem string) bool {
	return strings.Contains(strings.ToLower(problem), "permission denied")
}

// A Reader computes how one unit would start etcd, from the facts about its host.
type Reader struct {
	Host string
	// Layout names the unit. A host without it is taken to get DefaultUnit.
	Layout config.Layout
	Facts  host.Facts
	// AsLoaded uses the unit as systemd has loaded it, even if its files have changed
	// since. Otherwise the result is that after a daemon-reload.
	AsLoaded bool
	Problem  error // the first reason why the result is incomplete

	useCopies bool          // a missing file is replaced by its kept copy
	needed    host.Question // the files and patterns that the result depends on
}

// A Start is how a unit starts etcd.
type Start struct {
	settings.Process
	Binary string // empty if the unit runs a program that hides it
	User   string
	Dir    string // working directory

	assumed  bool // the host has no such unit
	unitFile string
	dropIns  []string
	envFiles []string
}

// Assuming makes the reader see a file with other content, such as one that a plan writes.
func (r *Reader) Assuming(file string, content []byte) *Reader {
	r.Facts.Files = with(r.Facts.Files, file, host.File{Exists: true, Content: content})
	u := r.Facts.Units[r.Layout.Unit]
	switch {
	case path.Base(file) == r.Layout.Unit:
		u.Path, u.Stale = file, true
	case isDropIn(r.Layout, file):
		u.DropIns, u.Stale = append(slices.Clip(u.DropIns), file), true
	}
	r.Facts.Units = with(r.Facts.Units, r.Layout.Unit, u)
	return r
}

func with[T host.File | host.Unit](m map[string]T, key string, value T) map[string]T {
	all := make(map[string]T, len(m)+1)
	maps.Copy(all, m)
	all[key] = value
	return all
}

func isDropIn(l config.Layout, file string) bool {
	return path.Base(path.Dir(file)) == l.Unit+".d" && path.Ext(file) == ".conf"
}

// Resolve returns the effective configuration. With an error, it has what could be
// determined.
func (r *Reader) Resolve() (settings.Config, error) { return r.resolve(r.Start()) }

func (r *Reader) resolve(s Start) (settings.Config, error) {
	c, err := settings.Resolve(s.Process, func(file string) ([]byte, error) {
		f := r.require(Absolute(s.Dir, file))
		if !f.Exists {
			return nil, fmt.Errorf("%s does not exist", file)
		}
		return f.Content, nil
	})
	return c, cmp.Or(r.Problem, err)
}

// Absolute resolves a path from a working directory. An empty path stays empty.
func Absolute(dir, file string) string {
	if file == "" {
		return ""
	}
	if path.IsAbs(file) {
		return path.Clean(file)
	}
	return path.Join("/", dir, file)
}

func (r *Reader) fail(err error) { r.Problem = cmp.Or(r.Problem, err) }

// isMasked reports whether a unit or a drop-in is turned off in systemd's way.
func isMasked(f host.File) bool { return f.Real == "/dev/null" }

// file returns a file that the result can do without.
func (r *Reader) file(name string) host.File {
	r.needed.Files = append(r.needed.Files, name)
	f := r.Facts.Files[name]
	if r.useCopies && (!f.Exists || isMasked(f)) {
		r.needed.Files = append(r.needed.Files, config.KeptPath(name))
		return r.Facts.Files[config.KeptPath(name)]
	}
	return f
}

// require returns a file, and fails if its content is unknown.
func (r *Reader) require(name string) host.File {
	f := r.file(name)
	switch _, read := r.Facts.Files[name]; {
	case !read:
		r.fail(fmt.Errorf("%s has not been read", name))
	case Denied(f.Problem):
		r.fail(&Hidden{Host: r.Host, Path: name})
	case f.Problem != "" && !isMasked(f):
		r.fail(fmt.Errorf("%s cannot be read: %s", name, f.Problem))
	}
	return f
}

// Sources of variables other than files.
const (
	managerEnvironment = "systemd's manager environment (systemctl show-environment)"
	unitEnvironment    = "the unit's Environment="
)

// Start returns the program, flags and variables that systemd starts.
func (r *Reader) Start() Start {
	var s Start
	u := r.unit(&s)
	s.User, s.Dir = cmp.Or(u.User, "root"), strings.TrimLeft(u.DataDir, "-!")
	s.assign(managerEnvironment, r.Facts.System.Env)
	s.assign(unitEnvironment, u.Environment)
	s.envFiles = r.environmentFiles(u)
	for _, file := range s.envFiles {
		s.assign(file, config.Variables(r.require(file).Content))
	}
	u.Environment = nil
	for _, v := range s.Env {
		u.Environment = append(u.Environment, v.Name+"="+v.Value)
	}
	if u.ConfPath != "" {
		u.Args = append(slices.Clip(u.Args), "--config-file="+u.ConfPath)
	}
	r.fail(s.command(u.Binary, u.Options(), r.Layout.Binary))
	if s.Binary == "" && r.Layout.Form == config.YAML && u.ConfPath == "" { // so that a waiver still has this file checked
		s.Args = append(s.Args, "--config-file="+r.Layout.Conf)
	}
	return s
}

func (s *Start) assign(source string, assignments []string) {
	for _, a := range assignments {
		name, value, _ := strings.Cut(a, "=")
		s.Env = append(s.Env, settings.Variable{Name: name, Value: value, Source: source})
	}
}

// unit returns the unit with its drop-ins, and notes their files in s. It parses them only
// if systemd's own answer is missing or out of date.
func (r *Reader) unit(s *Start) config.UnitSpec {
	l, shown := r.Layout, r.Facts.Units[r.Layout.Unit]
	s.dropIns = r.dropIns()
	isLoaded := shown.Load == "loaded" && len(shown.Args) > 0
	isCurrent := !shown.Stale || r.AsLoaded
	if isLoaded && isCurrent && !r.useCopies {
		s.unitFile = shown.Path
		if shown.EnvIncomplete {
			r.fail(HiddenVariable(l.Unit))
		}
		return config.UnitSpec{
			Binary: shown.Args[0], Args: shown.Args[1:], User: shown.User, DataDir: shown.Dir,
			Environment: shown.Env, EnvironmentFiles: shown.EnvFiles,
		}
	}
	var text []byte
	s.unitFile, text = r.findUnitFile(shown.Path)
	if s.unitFile == "" {
		s.assumed = true
		text = DefaultUnit(l, "/")
	}
	if Denied(r.Facts.Dirs[l.JoinDropInDir()].Problem) {
		r.fail(&Hidden{Host: r.Host, Path: l.JoinDropInDir()})
	}
	for _, file := range s.dropIns {
		text = slices.Concat(text, []byte("\n"), r.require(file).Content)
	}
	u, err := config.ParseUnit([]byte(r.expand(string(text))))
	r.fail(err)
	if !shown.Stale && !r.useCopies {
		u.Environment = slices.Concat(u.Environment, shown.Env)
	}
	return u
}

// findUnitFile returns the path and the content of the unit's file, or nothing.
func (r *Reader) findUnitFile(loaded string) (string, []byte) {
	packaged := r.Layout.PackagedUnitPath()
	for _, file := range nonEmpty(r.Layout.UnitPath(), loaded, packaged) {
		read := r.require
		if file == packaged && file != loaded { // it is masked, or was removed
			read = r.file
		}
		if text := read(file).Content; len(text) > 0 {
			return file, text
		}
	}
	return "", nil
}

// dropIns returns the unit's drop-ins in the order in which systemd reads them.
func (r *Reader) dropIns() []string {
	dir := r.Layout.JoinDropInDir()
	r.needed.Dirs = append(r.needed.Dirs, dir)
	byName := map[string]string{} // a drop-in under /etc hides others of its name
	for _, file := range r.Facts.Units[r.Layout.Unit].DropIns {
		byName[path.Base(file)] = file
	}
	for _, name := range r.Facts.Dirs[dir].Entries {
		if r.useCopies {
			name = strings.TrimSuffix(name, config.KeptPath(""))
		}
		if path.Ext(name) == ".conf" {
			byName[name] = path.Join(dir, name)
		}
	}
	var all []string
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		all = append(all, byName[name])
	}
	return all
}

// expand replaces the specifiers of systemd.unit(5) whose values are known.
func (r *Reader) expand(text string) string {
	if !strings.Contains(text, "%") {
		return text
	}
	name := strings.TrimSuffix(r.Layout.Unit, ".service")
	prefix, instance, _ := strings.Cut(name, "@")
	pairs := []string{
		"%%", "%%", "%p", prefix, "%i", instance, "%N", name, "%n", r.Layout.Unit,
		"%E", "/etc", "%S", "/var/lib", "%L", "/var/log", "%t", "/run",
	}
	if hostname := r.Facts.System.Hostname; hostname != "" {
		pairs = append(pairs, "%H", hostname, "%l", shortName(hostname))
	}
	return strings.NewReplacer(pairs...).Replace(text)
}

// environmentFiles returns the paths of EnvironmentFile=, with wildcards expanded.
func (r *Reader) environmentFiles(u config.UnitSpec) []string {
	var files []string
	for _, file := range u.EnvironmentFiles {
		file = r.expand(strings.TrimPrefix(file, "-"))
		switch {
		case strings.ContainsAny(file, "%[") || !path.IsAbs(file):
			r.fail(fmt.Errorf("EnvironmentFile=%s cannot be resolved to a path", file))
		case strings.ContainsAny(file, "*?"):
			r.needed.Globs = append(r.needed.Globs, file, config.KeptPath(file))
			found := slices.Clone(r.Facts.Globs[file])
			for known, f := range r.Facts.Files { // a plan may write it
				if matches(file, known) && f.Exists {
					found = append(found, known)
				}
			}
			for _, kept := range r.Facts.Globs[config.KeptPath(file)] {
				if r.useCopies {
					found = append(found, strings.TrimSuffix(kept, config.KeptPath("")))
				}
			}
			slices.Sort(found)
			files = append(files, slices.Compact(found)...)
		default:
			files = append(files, file)
		}
	}
	return files
}

// DefaultUnit returns the unit for a host that has no member to learn from: Pigsty's,
// adapted to the form of the configuration.
func DefaultUnit(l config.Layout, dataDir string) []byte {
	unit := config.Unit(config.UnitSpec{DataDir: dataDir, Binary: l.Binary, ConfPath: l.Conf, User: l.User})
	before, rest, _ := strings.Cut(string(unit), " --config-file ")
	_, after, _ := strings.Cut(rest, "\n")
	switch l.Form {
	case config.Env:
		return []byte(before + "\nEnvironmentFile=" + strings.ReplaceAll(l.Conf, "%", "%%") + "\n" + after)
	case config.Flags:
		return []byte(before + " \\\n  --name=default\n" + after)
	}
	return unit
}
