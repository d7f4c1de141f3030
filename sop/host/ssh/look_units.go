package ssh

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/system/unitsyntax"
)

// units parses the output of systemctl show, which has one block per unit. The blocks of their
// dependents follow.
func (a *reading) units(r result) error {
	blocks := strings.Split(strings.TrimSpace(r.text()), "\n\n")
	if len(blocks) < len(a.q.Units) {
		return fmt.Errorf("systemctl show reported %d units instead of %d", len(blocks), len(a.q.Units))
	}
	a.facts.Units = map[string]host.Unit{}
	for i, block := range blocks[:len(a.q.Units)] {
		u, began, err := unitOf(block)
		if err != nil {
			return fmt.Errorf("unit %s: %w", a.q.Units[i], err)
		}
		u.Requires = shownUnit(block).required()
		u.Dependents, err = dependentsOf(a.q.Units[i], shownUnit(block), blocks[len(a.q.Units):])
		if err != nil {
			u.DependentsProblem = err.Error()
		}
		a.facts.Units[a.q.Units[i]] = u
		a.began = append(a.began, began)
		a.known.starts.record(a.q.Units[i], u, began, block)
	}
	return nil
}

func unitOf(block string) (u host.Unit, began uint64, err error) {
	for l := range strings.Lines(block) {
		key, value, _ := strings.Cut(strings.TrimRight(l, "\n"), "=")
		var bad error
		switch key {
		case "LoadState":
			u.Load = value
		case "ActiveState":
			u.Active = value
		case "SubState":
			u.Sub = value
		case "UnitFileState":
			u.Enabled = value
		case "MainPID":
			u.PID, bad = strconv.Atoi(value)
		case "ExecMainStartTimestampMonotonic":
			began, bad = strconv.ParseUint(value, 10, 64)
		case "ExecMainStatus":
			u.Exit, bad = strconv.Atoi(value)
		case "FragmentPath":
			u.Path = value
		case "User":
			u.User = value
		case "Group":
			u.Group = value
		case "WorkingDirectory":
			u.Dir = strings.TrimLeft(value, "!-") // marks a directory that may be missing
		case "KillMode":
			u.KillMode = value
		case "NeedDaemonReload":
			u.Stale = value == "yes"
		case "Environment":
			if u.Env, bad = shownWords(value); bad != nil {
				value = "..." // it may contain passwords
			}
		case "EnvironmentFiles", "EnvironmentFile": // one line per file; old systemd uses the singular
			if i := strings.LastIndex(value, " (ignore_errors="); i > 0 {
				u.EnvFiles = append(u.EnvFiles, value[:i])
			}
		case "ExecStart":
			if _, command, ok := strings.Cut(value, " argv[]="); ok {
				command, _, _ = strings.Cut(command, " ; ignore_errors=")
				u.Args = strings.Fields(command)
			}
		case "DropInPaths":
			u.DropIns, bad = shownWords(value)
		}
		if bad != nil {
			err = fmt.Errorf("%s=%s: %w", key, value, bad)
		}
	}
	return u, began, err
}

// shownWord matches one item of a list that systemctl shows. Newer versions quote a whole item
// if it has special characters. systemd 239 quotes nothing, so a quote within an item is text.
var shownWord = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|\$'(?:[^'\\]|\\.)*'|'[^']*'|[^ ]+`)

// shownWords splits a list that systemctl shows.
func shownWords(value string) (words []string, err error) {
	for _, word := range shownWord.FindAllString(value, -1) {
		unquoted := []string{word}
		if word[0] == '"' || word[0] == '\'' || strings.HasPrefix(word, "$'") {
			if unquoted, err = Words(word); err != nil {
				return nil, err
			}
		}
		words = append(words, unquoted...)
	}
	return words, nil
}

// unprintable is what systemd 239 shows instead of an item that has a blank or a newline.
const unprintable = "[unprintable]"

// unitFiles is the text of a unit, followed by that of its drop-ins.
type unitFiles struct {
	text       []byte
	incomplete bool
}

func (a *reading) unitsProblem(r result) error {
	return fmt.Errorf("systemctl show: %s", strings.TrimSpace(r.text()))
}

func (a *reading) unitFile(r result) error {
	return update(a.unitText, a.q.Units, r, func(files *unitFiles, r result) {
		files.text = slices.Concat(files.text, r.content, []byte("\n"))
	})
}

func (a *reading) unreadUnitFile(r result) error {
	return update(a.unitText, a.q.Units, r, func(files *unitFiles, _ result) { files.incomplete = true })
}

func (a *reading) journal(r result) error {
	return update(a.facts.Journals, a.q.Journals, r, func(log *string, r result) { *log = r.text() })
}

// withHiddenVariables takes the variables that systemd did not show from the unit's files. It
// sets EnvIncomplete unless the files account for exactly those.
func withHiddenVariables(u host.Unit, files unitFiles) host.Unit {
	shown := slices.DeleteFunc(slices.Clone(u.Env), func(v string) bool { return v == unprintable })
	if len(shown) == len(u.Env) {
		return u
	}
	written, err := unitsyntax.Environment(files.text)
	var hidden []string
	for _, v := range written {
		name, _, _ := strings.Cut(v, "=")
		// A later assignment replaces an earlier one.
		hidden = slices.DeleteFunc(hidden, func(earlier string) bool { return strings.HasPrefix(earlier, name+"=") })
		isLiteral := !strings.ContainsAny(v, "%$")
		if isLiteral && strings.Contains(v, " ") {
			hidden = append(hidden, v)
		}
	}
	u.EnvIncomplete = err != nil || files.incomplete || len(shown)+len(hidden) != len(u.Env)
	if u.Env = shown; !u.EnvIncomplete {
		u.Env = append(u.Env, hidden...)
	}
	return u
}
