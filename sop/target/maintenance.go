package target

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/auth"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/rollout"
	"github.com/etcdrill/etcdrill/sop/procedure/rotation"
	"github.com/etcdrill/etcdrill/sop/view"
)

func maintenanceTargets() []Target {
	return []Target{{
		Name: "reloadConfig", Summary: "updates every file that lists the endpoints",
		Flags: append(procedureFlags(
			each("only", anyElement).about("only these hosts or kinds of file, comma separated: 10.10.10.10, "+
				"etcd.conf, etcdctl.sh, patroni.yml, vip-manager.yml, patronictl.yml, targets, client-files"),
			boolean("settings").about("also apply the inventory's timing, quota and etcd_extra_config to the "+
				"members; with -restart, also its ports, data directories and names"),
			boolean("restart").about("restart the members afterwards, one at a time"),
			boolean("vips").about("restart each vip-manager that has an old list, or whose VIP does not follow the primary"),
		), soak(), twinData()),
		Examples: []string{
			"etcdrill reloadConfig -plan",
			"etcdrill reloadConfig -only=patroni.yml",
			"etcdrill reloadConfig -settings -restart # apply new settings",
		},
		See:   "reference/clients.md",
		Build: buildReloadConfig,
	}, {
		Name: "restart", Summary: "restarts the members one at a time, the leader last",
		About:    "The leader transfers its leadership before it is restarted.",
		Flags:    append(procedureFlags(), soak(), twinData()),
		Examples: []string{"etcdrill restart", "etcdrill restart -soak=1m -notAfter=05:00 # in a maintenance window"},
		See:      "tasks/restart.md",
		Build:    buildRestart,
	}, {
		Name: "upgrade", Summary: "changes the etcd version of the members, one at a time, the leader last",
		Args: []Arg{{"VERSION", "a release such as 3.6.16; one minor version at a time"}},
		Flags: append(procedureFlags(
			boolean("downgrade").about("go to an older version, or roll back an upgrade"),
		), soak(), twinData()),
		Examples: []string{
			"etcdrill upgrade 3.6.18 -rehearse",
			"etcdrill upgrade 3.6.18",
			"etcdrill upgrade 3.5.37 -downgrade",
		},
		See: "tasks/upgrade.md",
		Build: func(_ context.Context, b Builder) (plan.Procedure, error) {
			version := strings.TrimPrefix(b.arg(0), "v")
			return maintenance.Upgrade{Version: version, Down: b.Bool("downgrade"), Soak: b.soak()}, nil
		},
	}, {
		Name: "moveLeader", Summary: "transfers the leadership",
		Flags: append(procedureFlags(
			text("to").about("inventory name of the new leader; by default the most up-to-date follower"),
		), twinData()),
		Examples: []string{"etcdrill moveLeader", "etcdrill moveLeader -to=10.10.10.11"},
		See:      "tasks/restart.md",
		Build:    buildMoveLeader,
	}, {
		Name: "defrag", Summary: "defragments the databases, one member at a time",
		About: "This returns unused space to the file system. The leader is last, and transfers its leadership " +
			"first. The plan shows how much each member would free.",
		Flags: append(procedureFlags(
			size("least").about("skip a member that would free less than this (100MiB)").
				more("A value below 1MiB counts as 1MiB. A member is also skipped if less than 45 % of its database is unused, "+
					"unless NOSPACE is raised or the database exceeds 80 % of its quota"),
		), soak(), twinData()),
		Examples: []string{"etcdrill defrag -plan", "etcdrill defrag -least=10MiB"},
		See:      "tasks/free-space.md",
		Build:    buildDefrag,
	}, {
		Name: "compact", Summary: "compacts the key history up to a revision",
		About: "It reports how many watches are open, and how many of them are behind. Give either `-revision` or `-keep`.",
		Flags: append(procedureFlags(
			positive("revision").about("the oldest revision to keep").
				more("A future revision is refused"),
			natural("keep").about("instead of -revision: how many of the latest revisions to keep"),
		), twinData()),
		Examples: []string{"etcdrill compact -keep=1000", "etcdrill compact -revision=52000"},
		See:      "tasks/free-space.md",
		Check:    checkCompact,
		Build:    buildCompact,
	}, {
		Name: "alarm:disarm", Summary: "disarms the alarms whose cause is gone",
		About:    "It refuses to disarm an alarm whose cause is still there.",
		Flags:    append(procedureFlags(), twinData()),
		Examples: []string{"etcdrill alarm:disarm"},
		See:      "tasks/free-space.md",
		Build: func(context.Context, Builder) (plan.Procedure, error) {
			return maintenance.DisarmAlarm{}, nil
		},
	}, {
		Name: "rotateCerts", Summary: "renews the members' certificates without a restart; with -ca it replaces the CA",
		About: "Members keep their keys, and no connection is closed. They are renewed one at a time, or all at once " +
			"if expired certificates lock members out. The certificates of clients are listed, but not renewed.",
		Flags: append(procedureFlags(
			choice("ca", rotation.CAPhases()...).about("phase of replacing the CA: trust, then sign, then retire; "+
				"abandon rolls back before sign; renew extends a CA that has expired"),
			beside(boolean("clients"), "ca").about("with -ca=sign: also reissue client certificates that are "+
				"valid for servers too, such as PostgreSQL's"),
		), soak(), twinData()),
		Examples: []string{"etcdrill rotateCerts", "etcdrill rotateCerts -ca=trust # first phase of replacing the CA"},
		See:      "tasks/certificates.md",
		Check:    checkRotateCerts,
		Build:    buildRotateCerts,
	}, {
		Name: "enableAuth", Summary: "enables authentication, or changes a password",
		About: "It creates etcd's root user with the password in `ETCDCTL_PASSWORD` or `etcd_root_password`, and " +
			"writes `etcd.pass` and the login in `etcdctl.sh` on the members. It creates the users that Patroni and " +
			"vip-manager log in as. A client without a login gets one, with the password in `pg_etcd_password`, and " +
			"is reloaded or restarted before authentication is enabled. If one of those two variables has " +
			"changed, it changes that password in etcd and in the files that have it.",
		Flags:    append(procedureFlags(), twinData()),
		Examples: []string{"etcdrill enableAuth -plan", "etcdrill enableAuth"},
		See:      "tasks/authentication.md",
		Build: func(context.Context, Builder) (plan.Procedure, error) {
			return auth.EnableAuth{}, nil
		},
	}}
}

func buildReloadConfig(_ context.Context, b Builder) (plan.Procedure, error) {
	p := rollout.ReloadConfig{
		Only:     b.List("only"),
		Settings: b.Bool("settings"),
		Restart:  b.Bool("restart"),
		VIPs:     b.Bool("vips"),
		Soak:     b.soak(),
	}
	p.Since = b.since(p)
	return p, nil
}

func buildRestart(_ context.Context, b Builder) (plan.Procedure, error) {
	p := maintenance.Restart{Soak: b.soak()}
	p.Since = b.since(p)
	return p, nil
}

// buildMoveLeader without -to moves the leadership away from the current leader, or from
// the one that led when an interrupted run began.
func buildMoveLeader(ctx context.Context, b Builder) (plan.Procedure, error) {
	if b.Has("to") {
		return maintenance.MoveLeadership{To: b.Text("to")}, nil
	}
	if p, wasInterrupted := maintenance.InterruptedMove(b.History, b.Began); wasInterrupted {
		fmt.Fprintf(b.Notices, "resuming an interrupted run: %s\n", p)
		return p, nil
	}
	v, err := b.observeMembers(ctx)
	if err != nil {
		return nil, err
	}
	leader, _ := v.Leader()
	return maintenance.MoveLeadership{From: v.HostOf(leader)}, nil
}

func buildDefrag(_ context.Context, b Builder) (_ plan.Procedure, err error) {
	p := maintenance.Defragment{Least: maintenance.LeastWin, Soak: b.soak()}
	if b.Has("least") {
		p.Least, err = textfmt.ParseBytes(b.Text("least"))
	}
	return p, err
}

func checkCompact(given Flags) error {
	if given.Has("revision") == given.Has("keep") {
		return errors.New("give either -revision=N or -keep=N")
	}
	return nil
}

func buildCompact(ctx context.Context, b Builder) (plan.Procedure, error) {
	if b.Has("revision") {
		return maintenance.Compact{Revision: int64(b.Int("revision"))}, nil
	}
	keep := int64(b.Int("keep"))
	v, err := b.observeMembers(ctx)
	return maintenance.Compact{Revision: v.Revision() - keep, Keep: keep}, err
}

func checkRotateCerts(given Flags) error {
	if given.Bool("clients") && view.CAPhase(given.Text("ca")) != view.Sign {
		return errors.New("-clients requires -ca=sign")
	}
	return nil
}

func buildRotateCerts(_ context.Context, b Builder) (plan.Procedure, error) {
	if b.Has("ca") {
		return rotation.RotateAuthority{
			Phase:   view.CAPhase(b.Text("ca")),
			Clients: b.Bool("clients"),
			Soak:    b.soak(),
			Stamp:   b.stamp(),
		}, nil
	}
	p := rotation.RotateCerts{Soak: b.soak()}
	p.Since = b.since(p)
	return p, nil
}
