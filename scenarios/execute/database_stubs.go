package execute

import (
	"context"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/scenarios/result/wording"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
)

// postgresNotRun is the limit of a run without PostgreSQL.
const postgresNotRun = "Patroni and vip-manager: they do not run in this test"

// unseenByFiles is what the clients' files at the end of a script do not show.
const unseenByFiles = "a missing reload of a client, and a lockout that ends before the script does; " +
	"only a scenario with postgres shows those"

// hasDatabaseStubs reports whether the database hosts get the files and units of Patroni and vip-manager.
// The twin of a capture has only the files, which are its own.
func (p *scenarioRunner) hasDatabaseStubs() bool {
	return p.scope.IsScript && p.sc.Start.Postgres == nil && p.twin.Captured == nil
}

// untilLastProcedure counts the commands up to the last that is etcdrill's own. The stubs come after it,
// because a procedure would wait for them to answer.
func untilLastProcedure(commands []string) (n int) {
	for i, c := range commands {
		if !strings.HasPrefix(c, scenario.ShellPrefix) {
			n = i + 1
		}
	}
	return n
}

func installDatabaseStubs(ctx context.Context, ex *Executor) error {
	hosts, err := ex.Rig.InstallDatabaseStubs(ctx, ex.Members, ex.databaseUser())
	if err != nil {
		return err
	}
	ex.StubHosts = hosts
	checked := ", and the inventory has no database host with their files"
	if len(hosts) > 0 {
		checked = "; their files on " + wording.List(hosts) + " are tried at the end"
	}
	if i := slices.Index(ex.Summary.Unknown, postgresNotRun); i >= 0 {
		ex.Summary.Unknown[i] += checked
	}
	return nil
}

// databaseUser returns the etcd user of Patroni and vip-manager. It is empty if they do not log in.
func (ex *Executor) databaseUser() string {
	if ex.postgresSteps.WithoutLogin {
		return ""
	}
	if ex.user == rig.LoadUser {
		return rig.PostgresUser
	}
	return ex.user
}
