package rehearse

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/execute"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/target"
)

// runbookSetup is the twinSetup of a target from package sop/runbook, or of any other list of steps. The setups of
// its built-in procedures come first.
func runbookSetup() twinSetup {
	return twinSetup{
		prepare: func(rh *rehearsal, _ []string, _ RehearseSpec) error {
			data := rh.twinData()
			rh.Limits = append(rh.Limits, slices.Compact(slices.Sorted(slices.Values(data.Limits)))...)
			if len(data.Keys) > 0 {
				rh.Limits = append(rh.Limits, "the values of the keys that the runbook reads: they are empty, unless -snapshot has them")
			}
			return nil
		},
		adjust: func(rh *rehearsal, _ []string, ex *execute.Executor, main *execute.Invocation) []execute.Step {
			answers, _ := json.Marshal(rh.twinAnswers(ex.Rig.Backend.Here)) // it has only maps of plain values
			env := map[string]string{target.EnvRehearsal: string(answers)}
			maps.Copy(env, ex.Env)
			ex.Env = env
			if rh.production == nil || !rh.Serves() {
				return nil
			}
			copyData := func(ctx context.Context, ex *execute.Executor) error { return copyToTwin(ctx, ex, rh.twinData()) }
			// Under load, it follows the start of the lab's PostgreSQL.
			return []execute.Step{execute.Action{Name: "copy the names of keys, users and roles", UnderLoad: main.UnderLoad, Do: copyData}}
		},
	}
}

// isList reports whether the command runs a list of steps, as a runbook does.
func (rh *rehearsal) isList() bool {
	custom, _ := target.CustomNamed(rh.args[0])
	return custom.Runbook != nil || len(rh.twinData().Calls) > 0
}

// twinAnswers returns production's answers for the hosts that the twin has, with their names there.
func (rh *rehearsal) twinAnswers(inLab func(string) string) target.TwinAnswers {
	production := rh.twinData().Answers
	answers := target.TwinAnswers{
		Checks:    production.Checks,
		Variables: map[string]map[string]string{},
		Renamed:   map[string]string{},
	}
	for _, name := range slices.Concat(rh.Members, rh.Spares) {
		if rh.Captured != nil && rh.Captured.LeavesOut(name) {
			continue
		}
		if inLab(name) != name {
			answers.Renamed[name] = inLab(name)
		}
		if variables := production.Variables[name]; variables != nil {
			answers.Variables[inLab(name)] = variables
		}
	}
	if rh.restoredFile != "" {
		answers.Renamed[rh.restoredFile] = rh.Snapshot.Path
	}
	return answers
}

func (rh *rehearsal) twinData() target.TwinData {
	if rh.production == nil {
		return target.TwinData{}
	}
	return rh.production.TwinData
}

// copyToTwin adds what the twin lacks. Its values and passwords stay.
func copyToTwin(ctx context.Context, ex *execute.Executor, data target.TwinData) error {
	leader, _, _, err := ex.Roles(ctx)
	if err != nil {
		return err
	}
	etcd, err := ex.Rig.Client(ctx, leader)
	if err != nil {
		return err
	}
	defer etcd.Close()
	keys := maps.Clone(data.Keys)
	if ex.Postgres != nil && ex.Postgres.Database != nil { // an empty value would mislead the lab's own Patroni
		maps.DeleteFunc(keys, func(key string, _ target.TwinKey) bool {
			return strings.HasPrefix(key, ex.Postgres.Database.Prefix)
		})
	}
	if err := errors.Join(copyKeys(ctx, etcd, keys), copyRoles(ctx, etcd, data), copyUsers(ctx, etcd, data)); err != nil {
		return fmt.Errorf("give the twin what the runbook reads: %w", err)
	}
	return nil
}

// copyKeys writes the keys that the twin lacks. Those that have a lease in production get one that outlasts the rehearsal.
func copyKeys(ctx context.Context, c workload.Etcd, keys map[string]target.TwinKey) error {
	if len(keys) == 0 {
		return nil
	}
	lease, err := c.Grant(ctx, int64(24*time.Hour/time.Second))
	if err != nil {
		return err
	}
	const perTransaction = 32 // etcd allows 128 operations
	for batch := range slices.Chunk(slices.Sorted(maps.Keys(keys)), perTransaction) {
		var ops []clientv3.Op
		for _, key := range batch {
			put := clientv3.OpPut(key, keys[key].Value)
			if keys[key].HasLease {
				put = clientv3.OpPut(key, keys[key].Value, clientv3.WithLease(lease.ID))
			}
			isAbsent := clientv3.Compare(clientv3.CreateRevision(key), "=", 0)
			ops = append(ops, clientv3.OpTxn([]clientv3.Cmp{isAbsent}, []clientv3.Op{put}, nil))
		}
		if _, err := c.Txn(ctx).Then(ops...).Commit(); err != nil {
			return err
		}
	}
	return nil
}

func copyRoles(ctx context.Context, c workload.Etcd, data target.TwinData) error {
	for role, permissions := range data.Roles {
		if _, err := c.RoleAdd(ctx, role); err != nil && !errors.Is(err, rpctypes.ErrRoleAlreadyExist) {
			return err
		}
		if role == rig.RootRole { // etcd reports a permission for it that cannot be granted
			continue
		}
		for _, p := range permissions {
			kind := clientv3.PermissionType(p.PermType)
			if _, err := c.RoleGrantPermission(ctx, role, string(p.Key), string(p.RangeEnd), kind); err != nil {
				return err
			}
		}
	}
	return nil
}

func copyUsers(ctx context.Context, c workload.Etcd, data target.TwinData) error {
	for user, roles := range data.Users {
		if _, err := c.UserAdd(ctx, user, rand.Text()); err != nil && !errors.Is(err, rpctypes.ErrUserAlreadyExist) {
			return err
		}
		for _, role := range roles {
			if _, err := c.UserGrantRole(ctx, user, role); err != nil {
				return err
			}
		}
	}
	return nil
}
