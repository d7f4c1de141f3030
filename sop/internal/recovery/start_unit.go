package recovery

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A paused Patroni starts PostgreSQL only on a request to its REST API, but it adopts one that somebody else starts.

// startUnit runs the program that last ran on the data. Patroni has written all settings to postgresql.conf.
// With ExecStartPost, the start fails if PostgreSQL exits at once.
const startUnit = `# etcdrill has started PostgreSQL with this unit, because Patroni's REST API could not be used.
[Service]
User=%s
ExecStart=/bin/sh -c 'read -r last _ <"$$1/postmaster.opts"; exec "$${last:-$$3}" -D "$$1" --config-file="$$2"' sh %s %s %s
ExecStartPost=/bin/sleep 1
KillMode=mixed
KillSignal=SIGINT
`

// StartBySystemd returns the actions that start PostgreSQL with the variables of its Patroni's unit. The new unit
// ends when Patroni next restarts PostgreSQL, and its file at the next boot.
func (i Instance) StartBySystemd(v view.View) []host.Act {
	noSpecifiers := strings.NewReplacer("%", "%%").Replace
	argument := func(text string) string { return strings.ReplaceAll(noSpecifiers(strconv.Quote(text)), "$", "$$") }
	settings, program := i.Config.Location().SettingsFile(), i.Config.PostgresProgram()
	text := fmt.Appendf(nil, startUnit, i.Data.Owner, argument(i.Config.DataDir), argument(settings), argument(program))

	ofPatroni := v.HostOrZero(i.Host).Facts.Units[i.Config.Unit]
	for _, variable := range ofPatroni.Env {
		text = fmt.Appendf(text, "Environment=%s\n", noSpecifiers(strconv.Quote(variable)))
	}
	for _, file := range ofPatroni.EnvFiles {
		text = fmt.Appendf(text, "EnvironmentFile=-%s\n", noSpecifiers(file))
	}
	unit := "etcdrill-postgres-" + slotName(i.Config.Scope+"-"+i.Name) + ".service"
	return []host.Act{
		host.WriteFile{Path: "/run/systemd/system/" + unit, Content: text, Owner: "root", Group: "root", Mode: 0o600},
		host.Systemctl{Verb: host.DaemonReload},
		host.Systemctl{Verb: host.Start, Unit: unit},
	}
}
