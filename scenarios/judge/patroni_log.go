package judge

import (
	"fmt"
	"regexp"

	"github.com/etcdrill/etcdrill/scenarios/result/wording"
)

// The clients' files show only the end of a run. A Patroni that runs also logs a lockout that has ended.

var (
	// patroniRejected matches what Patroni logs about a request that a running member has turned away.
	patroniRejected = regexp.MustCompile(`etcdserver: (user name is empty|authentication failed|permission denied)` +
		`|certificate verify failed|alert (bad certificate|unknown ca|certificate \w+)|wrong version number`)
	// patroniGaveUp matches what it logs once neither another member nor a new login has helped.
	patroniGaveUp = regexp.MustCompile(`Error communicating with DCS|(?i:failed to update (leader )?lock)` +
		`|authentication is not possible`)
)

// NotePatroniLog compares the log of the Patroni on a host with the one before the script. If that
// shows a lockout, the check clients fails.
func (ev *Evidence) NotePatroniLog(name, before, after string) {
	newMatch := func(pattern *regexp.Regexp) string {
		all := pattern.FindAllString(after, -1)
		if len(all) <= len(pattern.FindAllString(before, -1)) {
			return ""
		}
		return all[len(all)-1]
	}
	if why := newMatch(patroniRejected); why != "" && newMatch(patroniGaveUp) != "" {
		text := fmt.Sprintf("Patroni on %s was locked out while the script ran: %s", name, why)
		ev.patroniLockouts = append(ev.patroniLockouts, wording.HostText{Host: name, Text: text})
	}
}
