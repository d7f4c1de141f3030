package config

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/memo"
	"github.com/etcdrill/etcdrill/sop/internal/system/unitsyntax"
)

// UnitSpec holds the settings of etcd's systemd unit. Unit uses Pigsty's value for a zero
// field.
type UnitSpec struct {
	DataDir  string // WorkingDirectory
	ConfPath string // argument of --config-file
	Binary   string // program that ExecStart runs
	User     string

	// ParseUnit also sets the following fields. Unit does not write them.
	Args             []string // other etcd arguments, which override or supplement etcd.conf
	Environment      []string // NAME=value
	EnvironmentFiles []string // with their leading "-", if any
}

// Unit returns the systemd unit as Pigsty 4.5 writes it.
func Unit(u UnitSpec) []byte {
	return fmt.Appendf(nil, `[Unit]
Description=Etcd Server
Documentation=https://etcd.io/docs/
After=network.target
After=network-online.target
Wants=network-online.target

[Service]
Type=notify
WorkingDirectory=%s
User=%s
ExecStart=%s --config-file %s
Restart=on-failure
RestartSec=5
TimeoutStartSec=60
TimeoutStopSec=60
LimitNOFILE=65536

# the last process to be killed when memory runs out
OOMScoreAdjust=-1000

[Install]
WantedBy=multi-user.target
`,
		escapeSpecifiers(cmp.Or(u.DataDir, DefaultDataDir)),
		escapeSpecifiers(cmp.Or(u.User, User)),
		systemdWord(cmp.Or(u.Binary, BinaryPath)),
		systemdWord(cmp.Or(u.ConfPath, ConfPath)))
}

// JoinDropIn returns a drop-in for the unit of a joining member. A learner is ready only when
// it has received the whole database, and systemd must not kill and restart it before then.
// Remove the drop-in once the member has been promoted.
func JoinDropIn() []byte {
	return []byte(`# Written by etcdrill while this member joins, and removed afterwards. A learner
# is ready when it has fetched the whole database, however long that takes.
[Service]
TimeoutStartSec=infinity
`)
}

func escapeSpecifiers(s string) string { return strings.ReplaceAll(s, "%", "%%") }

// systemdWord escapes and quotes one word of a command line.
func systemdWord(s string) string {
	s = strings.ReplaceAll(escapeSpecifiers(s), "$", "$$")
	if strings.ContainsAny(s, " \t\"'\\;") {
		s = `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(s) + `"`
	}
	return s
}

// ParseUnit parses a systemd unit that runs etcd. Drop-ins may be appended to it.
func ParseUnit(content []byte) (UnitSpec, error) {
	u, err := unitSpecOf(string(content))
	u.Args = slices.Clone(u.Args)
	u.Environment = slices.Clone(u.Environment)
	u.EnvironmentFiles = slices.Clone(u.EnvironmentFiles)
	return u, err
}

var unitSpecOf = memo.Of(decodeUnit)

func decodeUnit(text string) (UnitSpec, error) {
	content := []byte(text)
	environment, err := unitsyntax.Environment(content)
	if err != nil {
		return UnitSpec{}, fmt.Errorf("read unit file: Environment: %w", err)
	}
	u := UnitSpec{Environment: environment}
	var command string
	commands := 0
	for _, s := range unitsyntax.Settings(content) {
		if s.Section != "Service" {
			continue
		}
		switch s.Key {
		case "User":
			u.User = s.Value
		case "WorkingDirectory":
			u.DataDir = strings.ReplaceAll(s.Value, "%%", "%")
		case "EnvironmentFile":
			if s.Value == "" {
				u.EnvironmentFiles = nil
				continue
			}
			u.EnvironmentFiles = append(u.EnvironmentFiles, s.Value)
		case "ExecStart":
			// An empty ExecStart resets the earlier ones.
			command, commands = s.Value, commands+1
			if s.Value == "" {
				commands = 0
			}
		}
	}
	switch commands {
	case 0:
		return UnitSpec{}, errors.New("read unit file: it has no ExecStart")
	case 1:
	default:
		return UnitSpec{}, fmt.Errorf("read unit file: it has %d ExecStart commands", commands)
	}
	words, err := unitsyntax.Words(strings.TrimLeft(command, "-@:+!|"))
	if err != nil {
		return UnitSpec{}, fmt.Errorf("read unit file: ExecStart: %w", err)
	}
	if len(words) == 0 {
		return UnitSpec{}, errors.New("read unit file: ExecStart names no program")
	}
	u.Binary = words[0]
	u.Args, u.ConfPath = configured(words[1:])
	return u, nil
}

// configured splits etcd's arguments into the value of --config-file and the rest.
func configured(words []string) (args []string, conf string) {
	for i := 0; i < len(words); i++ {
		name, value, given := Option(words[i])
		if name != "config-file" {
			args = append(args, words[i])
			continue
		}
		if !given && i+1 < len(words) {
			i++
			value = words[i]
		}
		conf = value
	}
	return args, conf
}

// Option splits an etcd argument into name and value. given reports whether the argument
// includes its value. The name is empty if the argument is not an option.
func Option(arg string) (name, value string, given bool) {
	if !strings.HasPrefix(arg, "-") {
		return "", "", false
	}
	return strings.Cut(strings.TrimLeft(arg, "-"), "=")
}

// Options returns etcd's other arguments after systemd has expanded the variables of Environment.
// ${NAME} expands to the exact value. $NAME as a separate word expands to the value split into
// words (systemd.service(5), "Command lines").
func (u UnitSpec) Options() []string {
	var all []string
	for _, arg := range u.Args {
		if name, alone := strings.CutPrefix(arg, "$"); alone && !strings.HasPrefix(name, "{") {
			value, _ := variableIn(u.Environment, name)
			words, err := unitsyntax.Words(value)
			if err != nil {
				words = strings.Fields(value)
			}
			all = append(all, words...)
			continue
		}
		all = append(all, braced.ReplaceAllStringFunc(arg, func(name string) string {
			value, _ := variableIn(u.Environment, name[2:len(name)-1])
			return value
		}))
	}
	return all
}

// braced matches ${NAME} within a word.
var braced = regexp.MustCompile(`\$\{\w+\}`)
