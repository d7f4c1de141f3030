package ssh

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/host"
)

func (a *reading) clock(value string) error {
	now, up, _ := strings.Cut(value, " ")
	var err error
	if a.facts.Clock, err = unixTime(now); err != nil {
		return err
	}
	ticks, err := strconv.ParseInt(up, 10, 64)
	if err != nil {
		return err
	}
	a.up, a.clocked = time.Duration(ticks)*10*time.Millisecond, true
	return nil
}

// unixTime parses seconds since 1970, with an optional fraction.
func unixTime(text string) (time.Time, error) {
	sec, frac, _ := strings.Cut(text, ".")
	s, err := strconv.ParseInt(sec, 10, 64)
	if err != nil {
		return time.Time{}, err
	}
	ns, err := strconv.ParseInt((frac + "000000000")[:9], 10, 64)
	if err != nil {
		ns = 0 // no sub-second precision available
	}
	return time.Unix(s, ns), nil
}

func (a *reading) system(word, value, content string) {
	s := &a.facts.System
	switch word {
	case "name":
		s.Hostname = value
	case "platform":
		s.Platform = value
	case "problem":
		s.Problem = "systemctl show-environment: " + cmp.Or(strings.TrimSpace(content), "failed")
	case "env":
		for l := range strings.SplitSeq(content, "\n") {
			_, text, ok := strings.Cut(l, "=")
			// systemd quotes special characters as $'...'. Old versions quote nothing.
			if w, _ := Words(l); strings.HasPrefix(text, "$'") && len(w) == 1 {
				l = w[0]
			}
			if ok {
				s.Env = append(s.Env, l)
			}
		}
	}
}

// units parses the output of systemctl show, which has one block per unit.
func (a *reading) units(word, text string) error {
	if word != "are" {
		return fmt.Errorf("systemctl show: %s", strings.TrimSpace(text))
	}
	blocks := strings.Split(strings.TrimSpace(text), "\n\n")
	if len(blocks) != len(a.q.Units) {
		return fmt.Errorf("systemctl show reported %d units instead of %d", len(blocks), len(a.q.Units))
	}
	a.facts.Units = map[string]host.Unit{}
	for i, block := range blocks {
		u, began, err := unitOf(block)
		if err != nil {
			return fmt.Errorf("unit %s: %w", a.q.Units[i], err)
		}
		a.facts.Units[a.q.Units[i]] = u
		a.began = append(a.began, began)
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
		case "NeedDaemonReload":
			u.Stale = value == "yes"
		case "Environment":
			if u.Env, bad = Words(value); bad != nil {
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
			u.DropIns, bad = Words(value)
		}
		if bad != nil {
			err = fmt.Errorf("%s=%s: %w", key, value, bad)
		}
	}
	return u, began, err
}
