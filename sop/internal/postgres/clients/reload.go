package clients

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
)

// A ReloadLine is an ExecReload= in a file of a client's unit.
type ReloadLine struct {
	file    string
	number  int
	command string
}

// killWithoutProcess matches what is left of the usual command if a shell has expanded $MAINPID.
var killWithoutProcess = regexp.MustCompile(`^\S*\bkill\s+(-s\s+|-)\w+$`)

// reloadsByAPI matches a command that asks Patroni's REST API for the reload.
var reloadsByAPI = regexp.MustCompile(`^\S*\b(patronictl|curl)\s`)

func (l ReloadLine) mayWork() bool { return !killWithoutProcess.MatchString(l.command) }

// String quotes no unknown command, which may have a password.
func (l ReloadLine) String() string {
	if l.mayWork() {
		return fmt.Sprintf("ExecReload= in %s:%d", l.file, l.number)
	}
	return fmt.Sprintf("\"ExecReload=%s\" in %s:%d, which names no process", l.command, l.file, l.number)
}

// ReloadLines returns the lines that a reload of the client's unit runs.
func (c Client) ReloadLines(facts host.Facts) (all []ReloadLine) {
	for _, file := range c.UnitFiles(facts) {
		for i, line := range strings.Split(string(facts.Files[file].Content), "\n") {
			key, value, _ := strings.Cut(line, "=")
			switch command := strings.TrimSpace(value); {
			case strings.TrimSpace(key) != "ExecReload":
			case command == "": // it resets the list
				all = nil
			default:
				all = append(all, ReloadLine{file: file, number: i + 1, command: command})
			}
		}
	}
	return all
}

// MayReload reports whether the client has a unit that is not known to lack a working ExecReload, or to signal
// another process.
func (c Client) MayReload(facts host.Facts) bool {
	if c.Unit == "" || c.ReloadSignalsScript(facts) {
		return false
	}
	isUnread := func(file string) bool { return facts.Files[file].Content == nil }
	files := c.UnitFiles(facts)
	isUnknown := len(files) == 0 || slices.ContainsFunc(files, isUnread)
	return isUnknown || c.systemdSendsReload(facts) || slices.ContainsFunc(c.ReloadLines(facts), ReloadLine.mayWork)
}

// systemdSendsReload reports whether systemd signals the main process by itself, so that no ExecReload is needed.
func (c Client) systemdSendsReload(facts host.Facts) bool {
	return member.DirectivesIn(c.UnitFiles(facts), facts, strings.Clone).Last("Type").Value == "notify-reload"
}

// ReloadSignalsScript reports whether a reload may signal a main process that is not the client. SIGHUP would
// end that process, and the client would keep running with its old settings.
func (c Client) ReloadSignalsScript(facts host.Facts) bool {
	lines := c.ReloadLines(facts)
	maySignal := func(l ReloadLine) bool { return !reloadsByAPI.MatchString(l.command) }
	if len(lines) > 0 && !slices.ContainsFunc(lines, maySignal) {
		return false
	}
	return c.RunsBelowScript(facts)
}

// RunsBelowScript reports whether the client runs in its unit, and is not that unit's main process.
func (c Client) RunsBelowScript(facts host.Facts) (isBelow bool) {
	for _, p := range processes(facts, c.Kind) {
		if p.PID == facts.Units[c.Unit].PID {
			return false
		}
		isBelow = isBelow || p.Unit == c.Unit
	}
	return isBelow
}
