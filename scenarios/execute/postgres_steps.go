package execute

import (
	"context"
	"errors"
	"os"
	"regexp"
	"strings"

	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
)

func enableSynchronousMode(ctx context.Context, ex *Executor) error {
	return ex.Postgres.Database.EnableSynchronousMode(ctx)
}

// postgresSetUp prepares PostgreSQL for the procedure of a scenario.
func postgresSetUp(steps scenario.PostgresSteps) (all []Step) {
	add := func(wanted bool, name string, do func(ctx context.Context, ex *Executor) error) {
		if wanted {
			all = append(all, Action{Name: name, Do: do, needsPostgres: true})
		}
	}
	add(steps.SwitchOverBefore, "switch over", func(ctx context.Context, ex *Executor) error {
		if err := ex.raiseRevision(ctx); err != nil {
			return err
		}
		if err := ex.Postgres.Database.SwitchOver(ctx); err != nil {
			return err
		}
		if steps.Synchronous {
			if err := ex.Postgres.Database.AwaitSynchronousStandby(ctx); err != nil {
				return err
			}
		}
		return ex.Postgres.Database.Hears(ctx)
	})
	add(steps.WithoutLogin, "set pg_etcd_password", func(_ context.Context, ex *Executor) error {
		content, err := os.ReadFile(ex.Rig.Inventory())
		if err != nil {
			return err
		}
		content = rig.DisableVariables(content, "pg_etcd_password") // the twin of a user's inventory may have it
		withPassword := postgresVariable.ReplaceAll(content, []byte("${0}\n${1}pg_etcd_password: "+rig.LabPassword+"-pg"))
		return os.WriteFile(ex.Rig.Inventory(), withPassword, 0o600)
	})
	add(steps.Pause, "pause Patroni", func(ctx context.Context, ex *Executor) error { return ex.Postgres.Database.SetPause(ctx, true) })
	add(steps.Var != "", "set "+strings.ReplaceAll(steps.Var, "\n", ", "), func(_ context.Context, ex *Executor) error {
		content, err := os.ReadFile(ex.Rig.Inventory())
		if err != nil {
			return err
		}
		if err := ex.Rig.KeepClientURLs(ex.Members); err != nil {
			return err
		}
		indented := strings.ReplaceAll("${0}\n"+steps.Var, "\n", "\n${1}")
		return os.WriteFile(ex.Rig.Inventory(), clusterVariable.ReplaceAll(content, []byte(indented)), 0o600)
	})
	return all
}

// clusterVariable matches a variable that the etcd group of every built-in inventory has.
var clusterVariable = regexp.MustCompile(`(?m)^( +)etcd_cluster: .*$`)

// postgresVariable matches a variable of the group that rig.WithPostgres adds.
var postgresVariable = regexp.MustCompile(`(?m)^( +)pg_cluster: .*$`)

// raiseRevision makes more writes than Patroni does during a scenario, and leaves no key.
func (ex *Executor) raiseRevision(ctx context.Context) error {
	const key, writes = "/etcdrill-revision", 500
	etcd, err := ex.Rig.Client(ctx, ex.Members[0])
	if err != nil {
		return err
	}
	defer etcd.Close()
	for range writes {
		if _, err := etcd.Put(ctx, key, ""); err != nil {
			return err
		}
	}
	_, err = etcd.Delete(ctx, key)
	return err
}

// SwitchOver ends a scenario with a switchover. The SQL load has stopped by then, so that the
// other checks describe only the outage and the procedure.
func (ex *Executor) SwitchOver(ctx context.Context) error {
	steps := ex.postgresSteps
	ex.Progress("switching over")
	var err error
	d := ex.Postgres.Database
	if steps.Pause {
		err = errors.Join(d.CheckPause(ctx, true), d.SetPause(ctx, false))
	}
	if err == nil && steps.Synchronous {
		err = d.AwaitSynchronousStandby(ctx)
	}
	if err == nil {
		err = d.SwitchOver(ctx)
	}
	if err != nil {
		err = errors.New(err.Error()) // a timeout is the finding here, not a failure of the lab
	}
	return err
}
