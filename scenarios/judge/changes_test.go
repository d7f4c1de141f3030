package judge

import (
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// listedChanges describes the changes, and what could not be compared.
func listedChanges(l *lab) string {
	l.ev.ListChanges(l.ctx)
	var all []string
	for _, c := range l.ev.Summary.Changes {
		all = append(all, c.Text)
	}
	for _, w := range l.ev.Summary.Warnings {
		all = append(all, "warning "+w.Checker)
	}
	return strings.Join(append(all, l.ev.Summary.Unknown...), " | ")
}

func rewrittenByClients(prefix string) edit {
	return func(l *lab) { l.ev.Changes.Volatile = []string{prefix} }
}

func TestWhatChanged(t *testing.T) {
	const unread = "changes of what could not be read before or after the run: "
	edited := file(A, confFile, "other settings")
	row := rows(t, listedChanges, put("/app", "1"), leased("/lock", "1"), put("/pg/x", "1"), rewrittenByClients("/pg/"), scriptBegins)
	row("nothing", nothing)
	row("a key", `1 key was changed: "/app" | warning keys-kept`, put("/app", "2"))
	row("a key with a lease", nothing, leased("/lock", "2"))
	row("a key of Patroni", nothing, put("/pg/x", "2"))
	row("authentication", "authentication was enabled", authentication("read"))
	row("a setting", "changed on A: "+confFile, edited)
	row("a setting, before a second script", "changed on A: "+confFile, edited, scriptBegins)
	row("a setting, while another host is off", "changed on A: * | "+unread+"* C", edited, poweredOff(C))
	row("a file outside /etc", nothing, file(A, "/tmp/x", "x"))
	row("the accounts", nothing, file(A, "/etc/passwd", "x"))
	row("a directory on an embedded host", nothing, file(A, "/etc/new", "drwx"))
	row("a directory in a container", nothing, file(A, "/etc/new", "755 d "))
	row("a member without a leader has an outdated list", nothing, leaderless(A), forcedAlone(A))
	row("a learner has an outdated list", "*learner*", isLearner(A), forcedAlone(A))
	row("the cluster is split", unread+"alarms, authentication, keys, members", inOtherCluster(C))
	row("the keys cannot be read", "* | warning keys-kept | "+unread+"keys", rejects("Range", rpctypes.ErrGRPCTimeout, A, B, C))
	row("logins time out", "* | warning authentication-kept | "+unread+"authentication", rejects("Authenticate", rpctypes.ErrGRPCTimeout, A))
	row("the run was interrupted", nothing, edited, interrupted)

	row = rows(t, listedChanges)
	row("a built-in scenario has checks of its own", nothing, builtInScenario, scriptBegins, edited)
	row("there is no cluster", nothing, noCluster, scriptBegins)
	row("a host was off at the start", unread+"* C", poweredOff(C), scriptBegins, poweredOn(C))
}

func TestScheduledJobs(t *testing.T) {
	row := rows(t, func(l *lab) string {
		l.ev.ListChanges(l.ctx)
		l.ev.CheckJobs()
		return strings.Join(l.ev.Summary.Reasons, " | ")
	})
	row("a new job", "/etc/cron.d/defrag on A schedules a job*", scriptBegins, file(A, "/etc/cron.d/defrag", "x"))
	row("a new job that cannot be read", "/etc/cron.d/defrag on A *", scriptBegins, file(A, "/etc/cron.d/defrag", ""))
	row("another new file", nothing, scriptBegins, file(A, "/etc/motd", "x"))
	row("the command never ran", nothing)
}
