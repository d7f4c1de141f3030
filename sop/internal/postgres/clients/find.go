package clients

import (
	"cmp"
	"maps"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
)

// A Kind is the program that reads a file.
type Kind string

// The kinds of clients.
const (
	Patroni    Kind = "patroni"
	VIPManager Kind = "vip-manager"
	Other      Kind = "other"
)

// A Client is a configuration file, and what is known about the program that reads it.
type Client struct {
	Kind Kind
	Path string
	Unit string // empty if no unit is known to read the file
	PID  int    // of a process that has no unit of its own
	// Dir is the directory whose files Patroni merges; empty if it reads one file. Path is then
	// the last of them that lists endpoints.
	Dir string
}

// Files returns the client's configuration files, in the order in which it reads them.
func (c Client) Files(facts host.Facts) []string {
	if inside := filesIn(facts, c.Dir); len(inside) > 0 {
		return inside
	}
	return []string{c.Path}
}

// Sources returns what must be read again to know the settings of a client that was found.
func (c Client) Sources(facts host.Facts) host.Question {
	q := host.Question{
		Files: slices.Concat([]string{c.Path}, c.Files(facts), facts.Units[c.Unit].EnvFiles),
		Units: []string{c.Unit},
	}
	if c.Kind == Patroni && facts.Units[c.Unit].User != "" { // they may give that user more rights
		q.Files = append(q.Files, c.UnitFiles(facts)...)
	}
	if c.Dir != "" {
		q.Globs = []string{inDirectory(c.Dir)}
	}
	return q
}

// UnitFiles returns the file of the client's unit and its drop-ins.
func (c Client) UnitFiles(facts host.Facts) []string {
	if unit := facts.Units[c.Unit]; unit.Path != "" {
		return append([]string{unit.Path}, unit.DropIns...)
	}
	return nil
}

// KeepProcesses returns facts.Processes with the clients' processes of an earlier search, for an
// observation that does not list them.
func KeepProcesses(facts, earlier host.Facts) map[string][]host.Process {
	all := map[string][]host.Process{}
	maps.Copy(all, facts.Processes)
	for _, name := range slices.Concat(programs[Patroni], programs[VIPManager]) {
		if known := earlier.Processes[name]; len(known) > 0 {
			all[name] = known
		}
	}
	return all
}

// RestartedPatroniQuestion asks for the processes again if none of the kept ones is the main process of a Patroni's unit.
// A Patroni that was restarted would otherwise seem to run below a script, and get no signal.
func RestartedPatroniQuestion(facts host.Facts, found []Client) host.Question {
	for _, c := range found {
		if c.Kind == Patroni && facts.Units[c.Unit].PID != 0 && c.RunsBelowScript(facts) {
			return host.Question{Processes: programs[Patroni]}
		}
	}
	return host.Question{}
}

// Usual returns where Pigsty has Patroni or vip-manager.
func Usual(k Kind) Client {
	if k == VIPManager {
		return Client{Kind: k, Path: config.VIPManagerPath, Unit: config.VIPManagerUnit}
	}
	return Client{Kind: k, Path: config.PatroniPath, Unit: config.PatroniUnit}
}

// programs are the base names of each kind's executable.
var programs = map[Kind][]string{Patroni: {"patroni", "patroni.py"}, VIPManager: {"vip-manager", "vip-manager2"}}

var usualFiles = []string{"/etc/patroni/*.yml", "/etc/patroni/*.yaml", "/etc/patroni.y*ml", "/etc/vip-manager/*.y*ml", "/etc/vip-manager.y*ml"}

// IsAtUsualPath reports whether the client's file is found without its unit or its process.
func (c Client) IsAtUsualPath() bool {
	return c.Path == Usual(c.Kind).Path || slices.ContainsFunc(usualFiles, func(pattern string) bool {
		matches, _ := path.Match(pattern, c.Path) // the patterns are valid
		return matches
	})
}

func unitFiles(k Kind) []string {
	return []string{"/etc/systemd/system/*" + string(k) + "*.service", "/etc/systemd/system/*.wants/*" + string(k) + "*.service"}
}

// Question returns what Find needs, as far as the facts so far show. named are further files.
func Question(facts host.Facts, named []string) host.Question {
	q := host.Question{Files: slices.Clone(named), Globs: slices.Clone(usualFiles)}
	for _, k := range []Kind{Patroni, VIPManager} {
		q.Processes, q.Globs, q.Files = append(q.Processes, programs[k]...), append(q.Globs, unitFiles(k)...), append(q.Files, Usual(k).Path)
		q.Units = append(q.Units, units(facts, k)...)
		for _, c := range started(facts, k) {
			q.Files = slices.Concat(q.Files, filesAt(facts, c.Path), facts.Units[c.Unit].EnvFiles)
			if facts.Files[c.Path].Problem != "" || len(facts.Globs[inDirectory(c.Path)]) > 0 {
				q.Globs = append(q.Globs, inDirectory(c.Path))
			}
		}
	}
	q.Files = append(q.Files, matches(facts, usualFiles)...)
	return q
}

// Find returns the clients on a host, those with a unit or process first. A file that has
// several names is returned once, unless variables make several Patroni instances of it.
func Find(facts host.Facts, named []string) (all []Client) {
	resolved := func(file string) string { return cmp.Or(facts.Files[file].Real, file) }
	add := func(c Client) {
		if usual := Usual(c.Kind).Path; resolved(usual) == resolved(c.Path) {
			c.Path = usual
		}
		isStarted := c.Unit != "" || c.PID != 0
		covers := func(o Client) bool {
			if !slices.ContainsFunc(o.Files(facts), func(file string) bool { return resolved(file) == resolved(c.Path) }) {
				return false
			}
			if c.Kind != Patroni || !isStarted || (c.Unit == o.Unit && c.PID == o.PID) {
				return true
			}
			return c.Patroni(facts).isSameAs(o.Patroni(facts))
		}
		if !slices.ContainsFunc(all, covers) {
			all = append(all, c)
		}
	}
	exists := func(file string) bool { return facts.Files[file].Exists || facts.Files[file].Problem != "" }
	for _, k := range []Kind{Patroni, VIPManager} {
		for _, c := range started(facts, k) {
			files, u := filesAt(facts, c.Path), facts.Units[c.Unit]
			if files[0] != c.Path {
				c.Dir, c.Path = c.Path, files[0]
			}
			for _, file := range files { // the last file of a directory wins
				if kindOf(facts.Files[file].Content) == k {
					c.Path = file
				}
			}
			_, overridden := c.Override(facts)
			hasOwnList := overridden && !c.IsOnlyInstalled(facts)
			isConfigured := exists(c.Path) || hasOwnList || needsNoFile(c.Env(facts))
			if isConfigured || u.Runs() || c.PID != 0 {
				add(c)
			}
		}
		if exists(Usual(k).Path) {
			add(Client{Kind: k, Path: Usual(k).Path})
		}
	}
	for _, file := range slices.Concat(named, matches(facts, usualFiles)) {
		content := facts.Files[file].Content
		if k := kindOf(content); k != Other || slices.Contains(named, file) {
			add(Client{Kind: k, Path: file})
		} else if strings.Contains("\n"+string(content), "\netcd:") { // Patroni's v2 section is reported, but not edited
			add(Client{Kind: Patroni, Path: file})
		}
	}
	return all
}

// Env returns the variables of the client's unit as NAME=value. Later ones override earlier ones.
func (c Client) Env(facts host.Facts) []string {
	env := slices.Clone(facts.Units[c.Unit].Env)
	for _, file := range facts.Units[c.Unit].EnvFiles {
		env = append(env, config.Variables(facts.Files[file].Content)...)
	}
	return env
}

// process returns the client's process, or the zero Process. Of a unit's, it is the first.
func (c Client) process(facts host.Facts) host.Process {
	for _, p := range processes(facts, c.Kind) {
		if p.PID == c.PID || (c.Unit != "" && p.Unit == c.Unit) {
			return p
		}
	}
	return host.Process{}
}

// isStartedDirectly reports whether the client has a unit that names the program, and not a script.
func (c Client) isStartedDirectly(facts host.Facts) bool {
	binary, _ := commandLine(c.Kind, facts.Units[c.Unit].Args, nil, "")
	return binary != ""
}

// startEnv returns the variables of the client's next start. Only its process shows those that a
// script or a supervisor sets.
func (c Client) startEnv(facts host.Facts) []string {
	if c.isStartedDirectly(facts) {
		return c.Env(facts)
	}
	return slices.Concat(c.process(facts).Env, c.Env(facts))
}

// Override returns the endpoint list that the client's unit sets instead of the file's.
func (c Client) Override(facts host.Facts) (o config.Override, found bool) {
	switch {
	case c.Unit == "":
		return o, false
	case c.Kind == VIPManager:
		return config.VIPManagerOverride(expand(facts.Units[c.Unit].Args, c.Env(facts)), c.Env(facts))
	}
	_, err := config.PatroniEndpoints(facts.Files[c.Path].Content)
	o, found = config.PatroniOverride(c.Env(facts), err == nil)
	if len(o.Endpoints) == 0 {
		return o, found
	}
	if i := c.Patroni(facts); i.Store == "etcd3" && len(i.Etcd.Endpoints) > 0 { // port or url may be set elsewhere
		o.Endpoints = i.Etcd.Endpoints
	}
	return o, found
}

// IsOnlyInstalled reports whether a vip-manager has the unit of Debian's package, and nobody has set the
// variable from which that takes the endpoints. The package enables the unit, which then fails.
func (c Client) IsOnlyInstalled(facts host.Facts) bool {
	unit := facts.Units[c.Unit]
	o, hasOption := c.Override(facts)
	isHidden := func(file string) bool { return facts.Files[file].Problem != "" }
	mayBeSet := len(o.Endpoints) > 0 || unit.EnvIncomplete || slices.ContainsFunc(unit.EnvFiles, isHidden)
	return c.Kind == VIPManager && hasOption && !mayBeSet
}

// expand replaces the variables in a unit's command line.
func expand(args, env []string) []string {
	return strings.Fields(os.Expand(strings.Join(args, " "), func(name string) string { return lastValue(env, name) }))
}

func kindOf(content []byte) Kind {
	if _, err := config.PatroniEndpoints(content); err == nil {
		return Patroni
	}
	if _, err := config.ParseVIPManager(content); err == nil {
		return VIPManager
	}
	return Other
}

func matches(facts host.Facts, patterns []string) (files []string) {
	for _, p := range patterns {
		files = append(files, facts.Globs[p]...)
	}
	return files
}

func inDirectory(dir string) string { return path.Join(dir, "*.y*ml") }

// filesAt returns a file, or the files in it if it is a directory, which Patroni accepts too.
func filesAt(facts host.Facts, file string) []string {
	if inside := filesIn(facts, file); len(inside) > 0 {
		return inside
	}
	return []string{file}
}

func filesIn(facts host.Facts, dir string) (files []string) {
	for _, file := range facts.Globs[inDirectory(dir)] {
		if ext := path.Ext(file); ext == ".yml" || ext == ".yaml" {
			files = append(files, file)
		}
	}
	slices.Sort(files)
	return files
}

func processes(facts host.Facts, k Kind) (all []host.Process) {
	for _, name := range programs[k] {
		all = append(all, facts.Processes[name]...)
	}
	return all
}

// units returns the units that may run a program.
func units(facts host.Facts, k Kind) []string {
	names := []string{Usual(k).Unit}
	for _, p := range processes(facts, k) {
		names = append(names, p.Unit)
	}
	for _, file := range matches(facts, unitFiles(k)) {
		names = append(names, path.Base(file))
	}
	for name, u := range facts.Units { // a unit that was found by its process may have stopped since
		if binary, _ := commandLine(k, u.Args, nil, ""); binary != "" {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return name == "" || strings.HasSuffix(name, "@.service") })
}

// started returns the clients that processes and units name. A Path may be a directory.
func started(facts host.Facts, k Kind) (all []Client) {
	for _, p := range processes(facts, k) {
		c, u := Client{Kind: k, PID: p.PID}, facts.Units[p.Unit]
		// A unit such as cron's or a supervisor's must not be reloaded or restarted.
		if binary, _ := commandLine(k, u.Args, nil, ""); binary != "" || u.PID == p.PID || strings.Contains(p.Unit, string(k)) {
			c.Unit, c.PID = p.Unit, 0
		}
		_, c.Path = commandLine(k, p.Args, p.Env, p.Dir)
		if c.Path == "" && k == Patroni && needsNoFile(p.Env) {
			c.Path = Usual(k).Path
		}
		if c.Path != "" {
			all = append(all, c)
		}
	}
	for _, name := range units(facts, k) {
		c, u := Client{Kind: k, Unit: name}, facts.Units[name]
		var binary string
		binary, c.Path = commandLine(k, u.Args, c.Env(facts), cmp.Or(u.Dir, "/"))
		if c.Path == "" && !slices.ContainsFunc(all, func(o Client) bool { return o.Unit == name }) {
			c.Path = Usual(k).Path
		}
		if u.Load == "loaded" && c.Path != "" && (binary != "" || name == Usual(k).Unit) {
			all = append(all, c)
		}
	}
	return all
}

// commandLine returns the program in a command line, which may follow an interpreter or a
// shell, and the absolute path of its configuration. Each is empty if it is not found.
func commandLine(k Kind, args, env []string, dir string) (binary, file string) {
	if k == VIPManager {
		file = lastValue(env, "VIP_CONFIG")
	}
	words := wordsOf(args, env)
	for i, word := range words {
		value, isOption := strings.CutPrefix(word, "--config=")
		switch {
		case binary == "":
			if slices.Contains(programs[k], path.Base(word)) {
				binary = word
			}
		case k == Patroni && file == "" && !strings.HasPrefix(word, "-"):
			file = word
		case k == VIPManager && (isOption || words[i-1] == "--config"):
			file = value
		}
	}
	if file != "" && !path.IsAbs(file) {
		file = path.Join(dir, file)
	}
	if !path.IsAbs(file) {
		return binary, ""
	}
	return binary, path.Clean(file)
}

// wordsOf returns a command line without its variables and quotes. systemd splits the value of $NAME, but
// not that of ${NAME}.
func wordsOf(args, env []string) (words []string) {
	for _, arg := range args {
		value := os.Expand(arg, func(name string) string { return lastValue(env, name) })
		parts := []string{value}
		if strings.HasPrefix(arg, "$") && !strings.HasPrefix(arg, "${") {
			parts = strings.Fields(value)
		}
		for _, part := range parts {
			words = append(words, strings.Trim(part, `"';`))
		}
	}
	return words
}
