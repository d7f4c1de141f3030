package clients

import (
	"cmp"
	"strconv"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
)

// patronictl reads the same variables as Patroni, and an administrator's shell has none of them. They may hold
// passwords, so a command takes them from where they are on the host.

// A CtlContext is what patronictl needs besides the file to have the configuration of an instance.
type CtlContext struct {
	// Wrapper is a command that runs its further arguments with the instance's variables and in its
	// directory. It is empty if neither matters.
	Wrapper []string
	// HasNoFile is set if the whole configuration is in variables.
	HasNoFile bool
}

func (c Client) ctlContext(facts host.Facts, from patroniSources, hasRelativeTLSFile bool) CtlContext {
	context := CtlContext{HasNoFile: !from.hasFile && needsNoFile(from.env)}
	if !hasRelativeTLSFile && !hasCtlVariable(from.env) {
		return context
	}
	unit, pid := facts.Units[c.Unit], c.MainPID(facts)
	switch {
	case pid != 0 && pid == unit.PID: // this stays right after a restart
		context.Wrapper = inProcessContext(shell.Sprintf("$(systemctl show -p MainPID %s | cut -d= -f2)", c.Unit))
	case pid != 0:
		context.Wrapper = inProcessContext(strconv.Itoa(pid))
	case len(unit.EnvFiles) > 0:
		context.Wrapper = []string{"systemd-run", "-qPG", "-p", "WorkingDirectory=" + cmp.Or(unit.Dir, "/")}
		for _, file := range unit.EnvFiles {
			context.Wrapper = append(context.Wrapper, "-p", "EnvironmentFile=-"+file)
		}
	}
	return context
}

func inProcessContext(pid string) []string {
	script := "p=/proc/" + pid + `; cd $p/cwd || exit; ` +
		`while IFS= read -rd "" v; do [[ $v = PATRONI_* ]] && export "$v"; done <$p/environ; exec "$@"`
	return []string{"bash", "-c", script, "-"}
}
