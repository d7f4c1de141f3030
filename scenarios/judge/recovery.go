package judge

import (
	"context"
	"fmt"

	"github.com/etcdrill/etcdrill/scenarios/judge/rules"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
)

// checkRecovery checks the data that a script has brought back, if it began with a disaster.
func (ev *Evidence) checkRecovery(ctx context.Context) error {
	switch {
	case ev.Disaster == nil:
		return nil
	case ev.GaveUp:
		return goalIsGivenUp
	case ev.isBroken(ctx):
		return clusterIsBroken
	}
	cost, err := ev.checkRestoredCopy(ctx)
	if err != nil {
		return err
	}
	passed := result.Finding{Checker: result.BackupCheck, Verdict: result.Pass, Reason: cost}
	ev.Summary.Checks = append(ev.Summary.Checks, passed)
	return nil
}

func (ev *Evidence) checkRestoredCopy(ctx context.Context) (cost string, err error) {
	etcd, err := ev.Rig.Client(ctx, ev.Members[0])
	if err != nil {
		return "", err
	}
	defer etcd.Close()
	now, _, err := listKeys(ctx, etcd)
	if err != nil {
		return "", fmt.Errorf("%w: %w", rig.ErrInfrastructure, err)
	}
	recovered := rules.RecoveredKeys{
		Disaster: *ev.Disaster, HasBackup: ev.Scope.HasBackup, Past: ev.keys.changes, Now: now,
		Volatile: ev.Changes.Volatile, Intended: ev.Changes.Intended,
	}
	if before := ev.Changes.before; before != nil && !ev.Disaster.KeepsLoad { // ListChanges compares with the restored copy
		before.Keys = rules.RestoredKeys(recovered)
		clear(before.expiry)
	}
	return rules.BackupRestored(recovered)
}
