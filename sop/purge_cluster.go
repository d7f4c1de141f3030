package sop

import (
	"errors"
	"fmt"
	"path"
	"time"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
)

// PurgeCluster stops the whole cluster and deletes its data, including data that was set
// aside, and its configuration, keys, unit and environment. It ignores etcd_clean and
// etcd_safeguard. If the cluster is running, a snapshot is first saved on the admin host.
type PurgeCluster struct {
	Since time.Time // start of the command; an older snapshot does not count as the backup
}

// String implements Procedure.
func (p PurgeCluster) String() string { return "purgeCluster" }

// Lossy implements Destructive.
func (p PurgeCluster) Lossy() {}

// Plan implements Procedure.
func (p PurgeCluster) Plan(v View) (Plan, error) {
	plan := takingDown(v, mayBeSaved())
	var wipe []Step
	for _, spec := range v.reachableHosts() {
		wipe = append(wipe, purge(v, spec.Name)...)
	}
	plan.Stages = append(saveFirst(v, p.Since), stopAll(v)...)
	plan.Stages = append(plan.Stages, Stage{"delete the remaining files", abreast(wipe)}, forgetCluster("delete the record of the cluster"))
	if plan = plan.ifOpen(v); !plan.Empty() {
		plan.Consent = v.consent("delete", p.String())
	}
	return plan, nil
}

// mayBeSaved is mayAdminister, with a hint for users who have lost the password.
func mayBeSaved() Safeguard {
	s := mayAdminister()
	known := s.Holds
	s.Holds = func(v View) error {
		err := known(v)
		var r *Refusal
		if errors.As(err, &r) {
			r.Hint += "; if the password is lost, stop etcd on every host (systemctl stop etcd) and run the same command again, " +
				"which then saves no snapshot"
		}
		return err
	}
	return s
}

// purge returns the steps that delete etcd's remaining files on one host: data, key, unit and
// environment.
func purge(v View, h string) []Step {
	var steps []Step
	for _, d := range dataDirs(v.Spec(h)) {
		steps = append(steps, Step{ID: StepDeleteData, Title: "delete the contents of " + d, Host: h, Act: On{h, host.Delete{Path: d}}, Until: dirGone(h, d), Needs: []Safeguard{isStopped(h)}})
	}
	l := v.layout(h)
	if d := l.OwnDir(); d != "" {
		steps = append(steps, Step{ID: StepDeleteConfigDir, Title: "delete configuration and key", Host: h, Act: On{h, host.Delete{Path: d}}, Until: dirGone(h, d), Needs: []Safeguard{isStopped(h)}})
	} else {
		steps = append(steps, keepConf(v, h)...)
		steps = append(steps, guarded(removeFile(StepRemoveConfig, h, l.Conf, "remove the configuration"), isStopped(h)))
		if v.passFile(h) != "" {
			gone := func(v View) error {
				if _, err := v.facts(h); err != nil || v.passFile(h) == "" {
					return err
				}
				return fmt.Errorf("%s exists on %s", config.PassPath, h)
			}
			steps = append(steps, Step{ID: StepRemoveKey, Title: "remove etcd.pass", Host: h, Act: On{h, host.RemoveFile{Path: config.PassPath}}, Until: gone})
		}
	}
	if l.TLS && path.Dir(l.Key) != l.OwnDir() {
		steps = append(steps, guarded(Step{ID: StepRemoveKey, Title: "remove the key", Host: h, Act: On{h, host.RemoveFile{Path: l.Key}}, Until: noSum(h, l.Key)}, isStopped(h)))
	}
	steps = append(steps, keepUnit(v, h)...)
	steps = append(steps, unblockStart(v, h)...)
	steps = append(steps,
		unmaskUnit(v, h),
		removeFile(StepRemoveUnit, h, l.UnitPath(), "remove the unit file"),
		removeFile(StepRemoveDropIn, h, l.JoinDropInPath(), "remove the join drop-in"),
		removeFile(StepRemoveClientEnv, h, config.EnvPath, "remove etcdctl's environment"),
	)
	return append(together(steps...), daemonReload(h))
}

// noSum holds when a file that is observed only by its checksum does not exist.
func noSum(name, path string) Condition {
	return func(v View) error {
		facts, err := v.facts(name)
		if err != nil {
			return err
		}
		if _, there := facts.Sums[path]; there {
			return fmt.Errorf("%s exists on %s", path, name)
		}
		return nil
	}
}
