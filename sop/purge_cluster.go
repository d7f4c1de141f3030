package sop

import (
	"bytes"
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/member"
)

// PurgeCluster stops the whole cluster and deletes its data, including data that was set
// aside, and its configuration, keys, unit and environment. It ignores etcd_clean and
// etcd_safeguard. If the cluster is running, a snapshot is first saved on the admin host.
type PurgeCluster struct {
	Since time.Time // start of the command; an older snapshot does not count as the backup
}

// String implements Procedure.
func (p PurgeCluster) String() string { return "purgeCluster" }

func (p PurgeCluster) traits() procedureTraits { return procedureTraits{removesCluster: true} }

// Lossy implements Destructive.
func (p PurgeCluster) Lossy() {}

// Plan implements Procedure.
func (p PurgeCluster) Plan(v View) (Plan, error) {
	v = withInstallations(v, member.Cluster{Recall: true})
	plan := takingDown(v, mayBeSaved())
	var wipe []Step
	for _, spec := range v.reachableHosts() {
		wipe = append(wipe, purge(v, spec.Name)...)
		plan.Warnings = append(plan.Warnings, keptKey(v, spec.Name)...)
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
	for _, d := range etcdDirs(v, h) {
		steps = append(steps, Step{ID: StepDeleteData, Title: "delete the contents of " + d, Host: h, Act: On{h, host.Delete{Path: d}}, Until: dirGone(h, d), Needs: []Safeguard{isStopped(h)}})
	}
	l := v.layout(h)
	whole := ownsConfDir(v, h) && clientUsing(v, h, l.OwnDir()+"/") == ""
	// The key goes before the configuration that names it. One that is not named for etcd may be
	// the whole host's.
	ownKey := v.installation(h).Own() && clientUsing(v, h, l.Key) == "" && (strings.Contains(l.Key, "etcd") || l.Key == v.Spec(h).KeyFile)
	if l.TLS && ownKey && !(whole && path.Dir(l.Key) == l.OwnDir()) {
		steps = append(steps, guarded(Step{ID: StepRemoveKey, Title: "remove the key", Host: h, Act: On{h, host.RemoveFile{Path: l.Key}}, Until: noSum(h, l.Key)}, isStopped(h)))
	}
	if d := l.OwnDir(); whole {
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

// ownsConfDir reports whether the directory of the configuration has only the member's files
// and their copies. Other tools keep more there, such as the only key of the CA.
func ownsConfDir(v View, h string) bool {
	l := v.layout(h)
	return l.OwnDir() != "" && !slices.ContainsFunc(v.hostView(h).Facts.Dirs[l.OwnDir()].Entries, func(entry string) bool {
		file := path.Join(l.OwnDir(), backupSuffix.ReplaceAllString(entry, ""))
		return !slices.Contains([]string{l.Conf, l.CA, l.Cert, l.Key, config.PassPath}, file)
	})
}

// backupSuffix matches what etcdrill, Ansible, package managers and people append to a copy.
var backupSuffix = regexp.MustCompile(`(\.etcdrill.*|(\.[0-9][0-9.@:-]*)?~|\.(bak|old|orig|rpmnew|rpmsave|dpkg-\w+))$`)

// clientUsing returns a client's configuration on a host that names a path, or "".
func clientUsing(v View, h, file string) string {
	hv := v.hostView(h)
	for _, c := range hv.clients {
		if bytes.Contains(hv.Facts.Files[c.Path].Content, []byte(file)) {
			return c.Path
		}
	}
	return ""
}

func keptKey(v View, h string) []string {
	key := v.layout(h).Key
	if client := clientUsing(v, h, key); client != "" {
		return []string{fmt.Sprintf("%s on %s is not deleted, because %s uses it", key, h, client)}
	}
	return nil
}
