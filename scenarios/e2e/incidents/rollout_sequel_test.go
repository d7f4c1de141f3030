package incidents

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/rig/layout"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/status/report"
)

// A sequel is what the user does after a rollout was killed. Then status is followed.
type sequel string

const (
	uninterrupted sequel = "uninterrupted"
	continued     sequel = "continued"
	reverted      sequel = "reverted"
	restored      sequel = "restored"
	memberRemoved sequel = "member removed"
)

// killPoints estimates how many the rollout has. A run that has fewer is not interrupted.
func (w *rollout) killPoints() int {
	const perRound = 30
	rounds := 1
	for _, hasRound := range []bool{w.dataDir+w.walDir != "", w.clientPort != 0, w.clientPort+w.peerPort != 0} {
		if hasRound {
			rounds++
		}
	}
	return rounds * perRound
}

func (w *rollout) interrupt() {
	if w.sequel == uninterrupted {
		return
	}
	snapshot := w.Dir.Path("before.db")
	if w.sequel == restored {
		w.mustRun("snapshot", snapshot)
	}
	o := w.etcdrill(&rig.Kill{Point: w.killPoint}, "reloadConfig", "-settings", "-restart")
	if !o.Killed {
		require.Zero(w.t, o.Status, o.Stdout+o.Stderr)
		return
	}
	last := o.Journal[len(o.Journal)-1]
	w.t.Logf("killed at %q on %s", last.Title, last.Host)
	isComplete := slices.ContainsFunc(o.Journal, func(r journal.Record) bool { return r.StepID == plan.StepFinishRollout })
	switch {
	case w.sequel == reverted && !isComplete: // a complete change stays when its variable is removed
		w.abandoned, w.wanted = w.wanted, wanted{}
		w.editInventory()
	case w.sequel == restored:
		for _, h := range w.members() {
			w.do(h, host.Systemctl{Verb: host.Stop, Unit: layout.Unit})
		}
		w.mustRun("restore", snapshot)
	case w.sequel == memberRemoved:
		w.removeMember(w.Rig.Address(last.Host))
	}
}

// removeMember removes the member on which the rollout was killed. The first host has the lists of the clients.
func (w *rollout) removeMember(h string) {
	if h == w.hosts[0] || !slices.Contains(w.members(), h) {
		return
	}
	w.mustRun("removeMember", w.Rig.ListedAs(h), "-waive=spare", "-reason=test")
	w.removed = h
	dirs := []string{w.oldDir, cmp.Or(w.dataDir, w.oldDir), cmp.Or(w.walDir, w.oldDir)}
	facts, err := w.Rig.Lab.Host(h).Look(w.t.Context(), host.Question{Dirs: dirs})
	require.NoError(w.t, err)
	for _, dir := range dirs {
		require.False(w.t, facts.Dirs[dir].WAL, "the removed member still has a WAL in %s", dir)
	}
}

func (w *rollout) mustRun(args ...string) {
	o := w.withConsent(args)
	require.Zero(w.t, o.Status, o.Stdout+o.Stderr)
}

// readInstallerFiles keeps the files that the next playbook writes again. The other layouts have no playbook.
func (w *rollout) readInstallerFiles() {
	if !slices.Contains([]string{"pigsty", "autobase", "kubespray"}, w.layout) {
		return
	}
	w.installed = map[string]map[string]string{}
	for _, h := range w.members() {
		w.installed[h] = map[string]string{}
		for _, file := range []string{w.Rig.ConfPath(), config.UnitPath} {
			text, err := os.ReadFile(filepath.Join(w.Rig.Lab.Root(h), file))
			require.NoError(w.t, err)
			w.installed[h][file] = string(text)
		}
	}
}

// templateValues puts the variables that the installer reads into its files.
func (w *rollout) templateValues() *strings.Replacer {
	var pairs []string
	if w.layout == "pigsty" || w.tellsInstaller {
		pairs = append(pairs, w.oldDir, cmp.Or(w.dataDir, w.oldDir))
	}
	if w.layout == "pigsty" {
		pairs = append(pairs, ":2379", fmt.Sprint(":", cmp.Or(w.clientPort, 2379)), ":2380", fmt.Sprint(":", cmp.Or(w.peerPort, 2380)))
	}
	return strings.NewReplacer(pairs...)
}

// namedDanger matches the warnings that excuse an outage after the next playbook.
var namedDanger = regexp.MustCompile(`would\s+(change\s+the|remove\s+wal-dir)`)

// tomorrow deletes the old directories, reboots all hosts, and runs the installer's playbook.
func (w *rollout) tomorrow(run rig.Outcome, written keySet) {
	for _, h := range w.members() {
		old := []string{w.abandoned.dataDir, w.abandoned.walDir}
		if w.dataDir != "" {
			old = append(old, w.oldDir)
		}
		for _, dir := range slices.DeleteFunc(old, func(dir string) bool { return dir == "" }) {
			require.NoError(w.t, os.RemoveAll(filepath.Join(w.Rig.Lab.Root(h), dir)))
		}
	}
	for _, isOn := range []bool{false, true} {
		for _, h := range w.members() {
			require.NoError(w.t, w.Rig.Lab.Power(w.t.Context(), h, isOn))
		}
	}
	w.requireServing("after the reboot", written)

	if slices.ContainsFunc(w.status().Diagnoses, func(d report.Diagnosis) bool { return namedDanger.MatchString(d.Message) }) {
		isRollout := len(run.Journal) > 0 && strings.Contains(run.Journal[0].Procedure, "-settings")
		require.True(w.t, !isRollout || namedDanger.MatchString(run.Stdout+run.Stderr), "only status names the danger")
		w.t.Log("the playbook is not run: its danger was named")
		return
	}
	for _, h := range w.members() {
		for file, text := range w.installed[h] {
			require.NoError(w.t, os.WriteFile(filepath.Join(w.Rig.Lab.Root(h), file), []byte(w.templateValues().Replace(text)), 0o644))
		}
		if w.installed != nil {
			w.do(h, host.Systemctl{Verb: host.DaemonReload}, host.Systemctl{Verb: host.Stop, Unit: layout.Unit})
			w.restartByHand(h)
		}
	}
	w.requireServing("after the playbook", written)
}

// requireServing waits until each member answers a linearizable read with every key.
func (w *rollout) requireServing(when string, written keySet) {
	for _, h := range w.members() {
		var err error
		keys := keySet{}
		w.until(2*electionLimit, func() bool {
			err = w.request(w.wantedURL(h), func(ctx context.Context, c *clientv3.Client) error {
				stored, err := c.Get(ctx, simPrefix, clientv3.WithPrefix())
				for i := 0; err == nil && i < len(stored.Kvs); i++ {
					keys[string(stored.Kvs[i].Key)] = true
				}
				return err
			})
			return err == nil
		})
		require.NoError(w.t, err, "%s does not serve %s", h, when)
		require.Empty(w.t, written.without(keys), when)
		require.Empty(w.t, w.confirmed.without(keys), when)
	}
}
