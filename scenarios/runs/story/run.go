package story

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/container/postgres"
	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/execute"
	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/scenarios/judge/rules"
	"github.com/etcdrill/etcdrill/scenarios/moment"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

// invocations returns the commands of a story on a container lab.
func (spec StorySpec) invocations(ex *execute.Executor, st *rig.Stand) []execute.Invocation {
	ex.Summary.EtcdVersion = spec.Tale.Etcd
	ex.Dial = func(ctx context.Context, endpoint string) (workload.Etcd, error) {
		dial, err := ex.Rig.Dial(embedded.Client) // with a certificate of the current CA
		if err != nil {
			return nil, err
		}
		return dial(ctx, endpoint)
	}
	reconnect := followClientFiles(ex)
	all := []execute.Invocation{{Command: "createCluster", Unlisted: true}}
	version := spec.Tale.Etcd
	for _, c := range spec.Tale.Chapters {
		version = cmp.Or(c.Etcd, version)
		r := execute.Invocation{Name: c.Name, Args: spec.Tale.words(c), UnderLoad: true, Check: c.check(version)}
		if c.Etcd != "" {
			r.Begin = func(ctx context.Context, _ []string) error {
				if c.Etcd != spec.Tale.Etcd {
					ex.VersionRange = spec.Tale.Etcd + " to " + c.Etcd
				}
				dir, err := st.Containers.Programs(ctx, c.Etcd, spec.Report)
				if err != nil {
					return err
				}
				return setEtcdVersion(ex.Rig.Inventory(), c.Etcd, filepath.Join(dir, "etcd"))
			}
		}
		if c.Until != "" {
			r.Statuses = []int{output.ExitInterrupted, output.ExitOK}
		}
		signalled := false
		r.Moments = func(ctx context.Context, o *rig.Held, m moment.Moment) {
			if c.Until != "" && !signalled && m.State == journal.Done && moment.MatchesStep(moment.At{Step: c.Until}, m) {
				signalled = o.Signal(os.Interrupt) == nil
			}
			if m.State == journal.Done {
				reconnect(ctx, m.StepID)
			}
		}
		all = append(all, r)
	}
	return all
}

// words returns a chapter's command with the tale's spare hosts.
func (t Tale) words(c Chapter) []string {
	var spares []string
	for _, m := range t.Spares {
		spares = append(spares, m.Host)
	}
	words := strings.Fields(c.Command)
	for i, w := range words {
		if w == "SPARE" && len(spares) > 0 {
			words[i] = spares[0]
		} else if w == "SPARES" {
			words[i] = strings.Join(spares, ",")
		}
	}
	return words
}

// followClientFiles returns a function that makes the etcd clients reconnect if the CA or the
// endpoint list in Patroni's file has changed, like clients that are notified of a change.
func followClientFiles(ex *execute.Executor) func(context.Context, plan.StepID) {
	var last string
	var urls []string
	return func(ctx context.Context, done plan.StepID) {
		if urls == nil || done == plan.StepRefreshPatroni { // etcdrill waits while the hosts are read, so not after every step
			d := ex.Postgres.Database
			all, err := d.Listed(ctx)
			if urls = nil; err != nil {
				return // try again after the next step
			}
			urls = rig.MapHosts(all[d.Instances()[0]].Patroni, func(member string) string { return "https://" + member })
		}
		ca, err := os.ReadFile(ex.Rig.PKI().CACertPath())
		if now := fmt.Sprint(urls, string(ca)); err == nil && now != last {
			ex.Load.UseEndpoints(urls)
			last = now
		}
	}
}

// check returns the check after a chapter: of the inventory, of the endpoint lists in the
// clients' files, and that the members run an etcd version.
func (c Chapter) check(version string) func(context.Context, *execute.Executor, rig.Outcome) error {
	return func(ctx context.Context, ex *execute.Executor, o rig.Outcome) error {
		if c.Until != "" && o.Status == output.ExitOK {
			result.Blame(ex.Summary, result.Unknown, "%s: etcdrill finished before it could be interrupted after %q", c.Name, c.Until)
			return nil
		}
		return errors.Join(checkClientFiles(ctx, ex), rig.CheckInventoryLists(ex.Rig.Inventory(), ex.Rig.Group, ex.Members), checkVersions(ctx, &ex.Evidence, version, c.Until != ""))
	}
}

// checkSamePrimary adds the check same-primary, which stories have always reported.
func checkSamePrimary(ctx context.Context, ex *execute.Executor) {
	if ex.Summary.Database != nil {
		ex.RunCheckers(ctx, check.Evidence{}, slices.DeleteFunc(ex.Postgres.Seen.Checkers(), func(c check.Checker) bool { return c.Name != rules.SamePrimaryCheck })...)
	}
}

// setEtcdVersion sets an etcd version in an inventory file, along with a binary of that version on the
// admin host.
func setEtcdVersion(path, version, binary string) error {
	content, err := os.ReadFile(binary)
	if err != nil {
		return err
	}
	inventory, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	if inventory, err = withEtcdVersion(inventory, version, binary, fmt.Sprintf("%x", sha256.Sum256(content))); err != nil {
		return err
	}
	return os.WriteFile(path, inventory, 0o600)
}

// withEtcdVersion returns the inventory with another etcd version and binary. It keeps every other
// line, as an administrator's edit would.
func withEtcdVersion(inventory []byte, version, binary, sum string) ([]byte, error) {
	const before = "etcd_cluster:"
	var b bytes.Buffer
	asked := false
	for line := range bytes.Lines(inventory) {
		key := bytes.TrimLeft(line, " ")
		name, _, _ := strings.Cut(string(key), ":")
		if slices.Contains([]string{"etcd_version", "etcd_binary_from", "etcd_binary_sha256"}, name) {
			continue
		}
		b.Write(line)
		if bytes.HasPrefix(key, []byte(before)) {
			indent := line[:len(line)-len(key)]
			fmt.Fprintf(&b, "%[1]setcd_version: %[2]s\n%[1]setcd_binary_from: %[3]s\n%[1]setcd_binary_sha256: %[4]q\n", indent, version, binary, sum)
			asked = true
		}
	}
	if !asked {
		return nil, fmt.Errorf("the inventory has no %s on a line of its own", before)
	}
	return b.Bytes(), nil
}

// checkVersions checks that every member runs the expected version, and that the binary that systemd
// would start has that version too. With some, for an interrupted upgrade, this must hold for
// some members but not for all.
func checkVersions(ctx context.Context, ev *judge.Evidence, version string, some bool) error {
	found := map[string]string{}
	for _, m := range judge.ReadStatuses(ctx, ev.Rig, ev.Members) {
		f, err := ev.Rig.Backend.Host(m.Host).Look(ctx, host.Question{Etcd: config.BinaryPath})
		if err := cmp.Or(m.Err, err); err != nil {
			return fmt.Errorf("read the version on %s: %w", m.Host, err)
		}
		found[m.Host] = m.Version
		if f.Etcd.Version != m.Version {
			found[m.Host] += ", and will restart as " + f.Etcd.Version
		}
	}
	return checkRelease(found, version, some)
}

// checkRelease checks that all members run a release or, with some, that some but not all do. Each
// value of found is a version, possibly followed by more text.
func checkRelease(found map[string]string, release string, some bool) error {
	var others []string
	for _, h := range slices.Sorted(maps.Keys(found)) {
		if found[h] != release {
			others = append(others, h+" runs etcd "+found[h])
		}
	}
	switch n := len(others); {
	case some && n == 0:
		return fmt.Errorf("all members run etcd %s, but only some should", release)
	case some && n < len(found), n == 0:
		return nil
	}
	return fmt.Errorf("%s; expected etcd %s", strings.Join(others, ", "), release)
}

// checkClientFiles checks that the Patroni and vip-manager files on every host list exactly the
// intended voters.
func checkClientFiles(ctx context.Context, ex *execute.Executor) error {
	all, err := ex.Postgres.Database.Listed(ctx)
	if err != nil {
		return err
	}
	var voters []string
	for _, h := range ex.Members {
		voters = append(voters, net.JoinHostPort(h, "2379"))
	}
	slices.Sort(voters)
	var errs []error
	for _, name := range ex.Postgres.Database.Instances() {
		for file, named := range map[string][]string{postgres.PatroniPath: all[name].Patroni, postgres.VIPManagerPath: all[name].VIPManager} {
			if !slices.Equal(named, voters) {
				errs = append(errs, fmt.Errorf("%s of %s lists %v, but the voters are %v", file, name, named, voters))
			}
		}
	}
	slices.SortFunc(errs, func(a, b error) int { return cmp.Compare(a.Error(), b.Error()) })
	return errors.Join(errs...)
}
