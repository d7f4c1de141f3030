//go:build linux

package machine

import (
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/host"
)

// unitDir holds the administrator's units and the links that systemctl creates.
const unitDir = "/etc/systemd/system"

// unitDirs returns the unit search path. The first directory that contains a unit takes
// precedence.
func unitDirs() []string {
	return []string{unitDir, "/run/systemd/system", "/lib/systemd/system", "/usr/lib/systemd/system"}
}

// Defaults of systemd.
const (
	defaultTimeout      = 90 * time.Second
	defaultRestartDelay = 100 * time.Millisecond
	defaultBurst        = 5
	defaultInterval     = 10 * time.Second
)

// A definition holds the settings from the files of one unit.
type definition struct {
	load    string // loaded, not-found, masked, bad-setting
	problem string // reason for bad-setting
	path    string
	dropIns []string // paths of the drop-in files
	reading string   // the file that is being read

	dependencies []host.Dependent // without the unit's name and state

	kind          string // Type=
	exec          []string
	commands      int      // the number of ExecStart= settings
	ignoreFailure bool     // ExecStart=-...
	reload        []string // ExecReload=
	env           []string
	envFiles      []string
	restart       string
	restartDelay  time.Duration
	timeoutStart  time.Duration // 0 means no timeout
	timeoutStop   time.Duration // 0 means no timeout
	dir           string        // WorkingDirectory=
	dirOptional   bool
	user, group   string
	maxFiles      uint64 // LimitNOFILE=; 0 means no limit
	burst         int
	interval      time.Duration
	wantedBy      []string
	aliases       []string
	install       bool // has a non-empty [Install] section
}

// definition reads a unit from its files, as daemon-reload does.
func (t tree) definition(name string) *definition {
	d := &definition{
		load:         "not-found",
		kind:         "simple",
		restart:      "no",
		restartDelay: defaultRestartDelay,
		timeoutStart: defaultTimeout,
		timeoutStop:  defaultTimeout,
		burst:        defaultBurst,
		interval:     defaultInterval,
	}
	for _, dir := range unitDirs() {
		file := path.Join(dir, name)
		if t.link(file) == "/dev/null" {
			d.load, d.path = "masked", file
			return d
		}
		text, err := t.read(file)
		if err != nil {
			continue
		}
		d.load, d.path = "loaded", file
		d.reading = file
		if err := d.read(string(text)); err != nil {
			d.load, d.problem = "bad-setting", fmt.Sprintf("%s: %s", file, err)
		}
		break
	}
	if d.load == "not-found" {
		if target, ok := strings.CutSuffix(name, ".target"); ok && slices.Contains(strings.Fields(standardTargets), target) {
			d.load = "loaded"
		}
		return d
	}
	d.dropIns = t.dropIns(name)
	for _, file := range d.dropIns {
		text, err := t.read(file)
		if err == nil {
			d.reading = file
			err = d.read(string(text))
		}
		if err != nil && d.load == "loaded" {
			d.load, d.problem = "bad-setting", fmt.Sprintf("%s: %s", file, err)
		}
	}
	if d.load == "loaded" {
		if err := d.check(); err != nil {
			d.load, d.problem = "bad-setting", fmt.Sprintf("%s: %s", d.path, err)
		}
	}
	return d
}

// dropIns returns a unit's drop-in files, sorted by name. If two have the same name, the one
// in the earlier directory is used.
func (t tree) dropIns(name string) []string {
	found := map[string]string{}
	var names []string
	for _, dir := range unitDirs() {
		in := path.Join(dir, name+".d")
		for _, file := range t.list(in) {
			if _, ok := found[file]; ok || !strings.HasSuffix(file, ".conf") {
				continue
			}
			found[file] = path.Join(in, file)
			names = append(names, file)
		}
	}
	slices.Sort(names)
	for i, file := range names {
		names[i] = found[file]
	}
	return names
}

// commentLine matches a comment, which may stand between continued lines.
var commentLine = regexp.MustCompile(`(?m)^[ \t]*[#;].*\n?`)

// read parses one unit file or drop-in. It ignores settings that do not apply to a lab host
// (most limits, ordering, sandboxing).
func (d *definition) read(text string) error {
	section := ""
	text = strings.ReplaceAll(commentLine.ReplaceAllString(text, ""), "\\\n", " ")
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if line == "" {
			continue
		}
		if line[0] == '[' {
			section = line
			continue
		}
		key, value, ok := strings.Cut(line, "=")
		if !ok {
			continue // systemd warns and continues
		}
		if err := d.set(section, strings.TrimSpace(key), strings.TrimSpace(value)); err != nil {
			return fmt.Errorf("%s=%s: %w", strings.TrimSpace(key), strings.TrimSpace(value), err)
		}
	}
	return nil
}

func (d *definition) set(section, key, value string) error {
	var err error
	switch section + key {
	case "[Unit]StartLimitBurst", "[Service]StartLimitBurst":
		d.burst, err = strconv.Atoi(value)
	case "[Unit]StartLimitIntervalSec", "[Unit]StartLimitInterval", "[Service]StartLimitInterval":
		d.interval, err = span(value)
	case "[Unit]Requires", "[Unit]Requisite", "[Unit]BindsTo", "[Unit]PartOf", "[Unit]StopPropagatedFrom":
		d.addDependencies(key, value)
	case "[Install]WantedBy", "[Install]RequiredBy":
		d.install = true
		if key == "WantedBy" {
			d.wantedBy = append(d.wantedBy, strings.Fields(value)...)
		}
	case "[Install]Alias":
		d.install = true
		d.aliases = append(d.aliases, strings.Fields(value)...)
	case "[Install]Also":
		d.install = true
	case "[Service]Type":
		d.kind = value
	case "[Service]ExecStart":
		if value == "" {
			d.exec = nil
			d.commands = 0
			return nil
		}
		d.commands++
		prefix := strings.TrimLeft(value, "-@:+!|")
		d.ignoreFailure = strings.Contains(value[:len(value)-len(prefix)], "-")
		d.exec, err = words(prefix)
	case "[Service]ExecReload":
		d.reload, err = words(strings.TrimLeft(value, "-@:+!|"))
	case "[Service]Environment":
		if value == "" {
			d.env = nil
			return nil
		}
		var more []string
		more, err = words(value)
		for _, assignment := range more {
			d.env = assign(d.env, assignment)
		}
	case "[Service]EnvironmentFile":
		if value == "" {
			d.envFiles = nil
			return nil
		}
		d.envFiles = append(d.envFiles, value)
	case "[Service]Restart":
		d.restart = value
	case "[Service]RestartSec":
		d.restartDelay, err = span(value)
	case "[Service]TimeoutStartSec":
		d.timeoutStart, err = span(value)
	case "[Service]TimeoutStopSec":
		d.timeoutStop, err = span(value)
	case "[Service]TimeoutSec":
		d.timeoutStart, err = span(value)
		d.timeoutStop = d.timeoutStart
	case "[Service]WorkingDirectory":
		d.dir, d.dirOptional = strings.CutPrefix(value, "-")
	case "[Service]LimitNOFILE":
		hard := value[strings.LastIndex(value, ":")+1:] // a Go program raises its soft limit to that
		d.maxFiles, _ = strconv.ParseUint(hard, 10, 64) // systemd also takes "infinity"
	case "[Service]User":
		d.user = value
	case "[Service]Group":
		d.group = value
	}
	return err
}

// check returns an error for settings that a lab host cannot emulate. Refusing such a unit is
// better than starting it differently than systemd would.
func (d *definition) check() error {
	switch d.kind {
	case "simple", "exec", "notify", "notify-reload":
	default:
		return saidf("Type=%s is not supported on a lab host", d.kind)
	}
	switch {
	case len(d.exec) == 0:
		return errors.New("service has no ExecStart= setting")
	case d.commands > 1:
		return errors.New("more than one ExecStart")
	case !strings.Contains(d.exec[0], "/"): // systemd searches for it
		return saidf("ExecStart= without an absolute path is not supported on a lab host")
	case !path.IsAbs(d.exec[0]):
		return errors.New("no absolute path")
	}
	switch d.restart {
	case "no", "always", "on-failure", "on-success", "on-abnormal":
	default:
		return saidf("Restart=%s is not supported on a lab host", d.restart)
	}
	return nil
}

func (d *definition) notify() bool { return strings.HasPrefix(d.kind, "notify") }

// assign sets NAME=value in an environment, replacing any earlier value.
func assign(env []string, assignment string) []string {
	name, _, _ := strings.Cut(assignment, "=")
	for i, e := range env {
		if strings.HasPrefix(e, name+"=") {
			env[i] = assignment
			return env
		}
	}
	return append(env, assignment)
}

// words splits a command line as systemd does: at spaces and tabs outside of quotes. A
// backslash escapes the next character.
func words(line string) ([]string, error) {
	var out []string
	var word strings.Builder
	var quote rune
	begun, escaped := false, false
	for _, r := range line {
		switch {
		case escaped:
			word.WriteRune(r)
			escaped = false
		case r == '\\':
			escaped, begun = true, true
		case quote != 0 && r == quote:
			quote = 0
		case quote != 0:
			word.WriteRune(r)
		case r == '"' || r == '\'':
			quote, begun = r, true
		case r == ' ' || r == '\t':
			if begun {
				out = append(out, word.String())
				word.Reset()
				begun = false
			}
		default:
			word.WriteRune(r)
			begun = true
		}
	}
	if quote != 0 || escaped {
		return nil, errors.New("unbalanced quoting")
	}
	if begun {
		out = append(out, word.String())
	}
	return out, nil
}

// valueOf returns the value of a variable, or "".
func valueOf(env []string, name string) string {
	for _, e := range env {
		if v, ok := strings.CutPrefix(e, name+"="); ok {
			return v
		}
	}
	return ""
}

var aVariable = regexp.MustCompile(`\$\$|\$\{[^}]*\}`)

// expand substitutes environment variables in a command line. ${NAME} is expanded anywhere.
// $NAME is expanded only as a whole word, and may become zero or more words. $$ is a dollar sign.
func expand(args, env []string) []string {
	var out []string
	for _, arg := range args {
		if name, ok := strings.CutPrefix(arg, "$"); ok && name != "" && !strings.ContainsAny(name, "{}$") {
			out = append(out, strings.Fields(valueOf(env, name))...)
			continue
		}
		out = append(out, aVariable.ReplaceAllStringFunc(arg, func(v string) string {
			if v == "$$" {
				return "$"
			}
			return valueOf(env, strings.Trim(v, "${}"))
		}))
	}
	return out
}

// span parses a time span such as "5", "1min 30s", "500ms" or "infinity". It returns 0 for
// "infinity", because a timeout of 0 also means no timeout.
func span(text string) (time.Duration, error) {
	if text == "infinity" {
		return 0, nil
	}
	if text == "" {
		return 0, errors.New("no time span")
	}
	var sum time.Duration
	rest := strings.ReplaceAll(text, " ", "")
	for rest != "" {
		n := strings.IndexFunc(rest, func(r rune) bool { return (r < '0' || r > '9') && r != '.' })
		if n < 0 {
			n = len(rest)
		}
		number, err := strconv.ParseFloat(rest[:n], 64)
		if err != nil {
			return 0, fmt.Errorf("%q is not a time span", text)
		}
		rest = rest[n:]
		n = strings.IndexAny(rest, "0123456789.")
		if n < 0 {
			n = len(rest)
		}
		unit, ok := spanUnit(rest[:n])
		if !ok {
			return 0, fmt.Errorf("%q is not a time span", text)
		}
		sum += time.Duration(number * float64(unit))
		rest = rest[n:]
	}
	return sum, nil
}

func spanUnit(name string) (time.Duration, bool) {
	switch name {
	case "", "s", "sec", "second", "seconds":
		return time.Second, true
	case "us", "usec":
		return time.Microsecond, true
	case "ms", "msec":
		return time.Millisecond, true
	case "m", "min", "minute", "minutes":
		return time.Minute, true
	case "h", "hr", "hour", "hours":
		return time.Hour, true
	case "d", "day", "days":
		return 24 * time.Hour, true
	case "w", "week", "weeks":
		return 7 * 24 * time.Hour, true
	}
	return 0, false
}

// standardTargets come with systemd, and a boot can reach them. They have no files here.
const standardTargets = `basic default graphical local-fs multi-user network network-online network-pre paths
	remote-fs sockets sysinit time-sync timers`

// enabledUnits returns the sorted names of the units that are linked in a .target.wants
// directory.
func (t tree) enabledUnits() []string {
	return t.wantedBy(func(string) bool { return true })
}

// bootUnits is like enabledUnits, but leaves out the links of targets that do not exist.
func (t tree) bootUnits() []string {
	return t.wantedBy(func(target string) bool { return t.definition(target).load != "not-found" })
}

func (t tree) wantedBy(counts func(target string) bool) []string {
	var names []string
	for _, entry := range t.list(unitDir) {
		if strings.HasSuffix(entry, ".target.wants") && counts(strings.TrimSuffix(entry, ".wants")) {
			names = append(names, t.list(path.Join(unitDir, entry))...)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// checkAliases fails as systemctl enable does if another enabled unit has one of a unit's aliases.
func (t tree) checkAliases(name string, d *definition) error {
	for _, enabled := range t.enabledUnits() {
		other := t.definition(enabled)
		for _, alias := range d.aliases {
			if enabled != name && slices.Contains(other.aliases, alias) {
				return saidf("Failed to enable unit: File %s already exists and is a symlink to %s.",
					path.Join(unitDir, alias), other.path)
			}
		}
	}
	return nil
}

// enabled returns the state of a unit file, as systemctl is-enabled does.
func (t tree) enabled(name string, d *definition) string {
	switch {
	case d.load == "not-found":
		return ""
	case d.load == "masked":
		return "masked"
	case !d.install:
		return "static"
	case slices.Contains(t.enabledUnits(), name):
		return "enabled"
	}
	return "disabled"
}
