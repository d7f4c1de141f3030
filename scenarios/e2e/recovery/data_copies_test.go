package recovery

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/bbolt"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/lab/etcdutl"
	"github.com/etcdrill/etcdrill/scenarios/e2e/internal/labtest"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/runs/rehearse"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/host/ssh"
	"github.com/etcdrill/etcdrill/sop/procedure/backup"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/status/diagnose"
	"github.com/etcdrill/etcdrill/sop/status/report"
)

// An incident is a lab whose data is damaged by hand, and then repaired as status advises.
type incident struct {
	t *testing.T
	*labtest.Cluster
}

func newIncident(t *testing.T, inventory string) incident {
	t.Helper()
	testenv.Slow(t)
	in := incident{t, labtest.On(labtest.BuildSpec(t, rig.Spec{Inventory: []byte(inventory), Executable: labtest.Program(t)}))}
	labtest.EnsureCluster(t, in.Cluster)
	return in
}

// giveToEtcd gives the files in a data directory the owner of that directory.
func (in incident) giveToEtcd(name string) {
	dir := in.file(name, "")
	require.NoError(in.t, exec.Command("chown", "-R", "--reference="+dir, dir).Run())
}

func (in incident) file(name, below string) string {
	return filepath.Join(in.Lab.Root(name), config.DefaultDataDir, below)
}

func (in incident) put(name, key string) {
	in.Ask(in.t, []string{name}, func(ctx context.Context, c *clientv3.Client) {
		labtest.Eventually(in.t, "a write on "+name, func() bool { _, err := c.Put(ctx, "/data/"+key, "value of "+key); return err == nil })
	})
}

func (in incident) keys(name string) (keys []string) {
	in.Ask(in.t, []string{name}, func(ctx context.Context, c *clientv3.Client) {
		r, err := c.Get(ctx, "/data/", clientv3.WithPrefix())
		require.NoError(in.t, err)
		for _, kv := range r.Kvs {
			keys = append(keys, strings.TrimPrefix(string(kv.Value), "value of "))
		}
	})
	return keys
}

func (in incident) stop(names ...string) {
	for _, name := range names {
		labtest.Act(in.t, in.Rig, name, host.Systemctl{Verb: host.Stop, Unit: config.UnitName})
	}
}

func (in incident) start(names ...string) {
	for _, name := range names {
		labtest.Act(in.t, in.Rig, name, host.Systemctl{Verb: host.Start, Unit: config.UnitName, NoBlock: true})
	}
	for _, name := range names {
		labtest.Eventually(in.t, name+" serves", func() bool { return labtest.UnitOf(in.t, in.Rig, name).Active == "active" })
	}
}

func (in incident) replace(file, pattern, with string) {
	content, err := os.ReadFile(file)
	require.NoError(in.t, err)
	changed := regexp.MustCompile(pattern).ReplaceAll(content, []byte(with))
	require.False(in.t, bytes.Equal(content, changed), "%s has no %s", file, pattern)
	require.NoError(in.t, os.WriteFile(file, changed, 0o600))
}

func (in incident) configure(name, pattern, with string) {
	in.replace(filepath.Join(in.Lab.Root(name), config.ConfPath), pattern, with)
}

func (in incident) remove(name, below string) {
	require.NoError(in.t, os.RemoveAll(in.file(name, below)))
}

// bootstrap starts stopped members as a new cluster.
func (in incident) bootstrap(names ...string) {
	for _, name := range names {
		in.remove(name, "member")
		in.configure(name, `"existing"`, `"new"`)
	}
	in.start(names...)
}

// force starts each stopped member as a cluster of its own, with its data.
func (in incident) force(names ...string) {
	for _, name := range names {
		in.configure(name, "data-dir:", "force-new-cluster: true\ndata-dir:")
		in.start(name)
		in.configure(name, "force-new-cluster: true\n", "")
		in.stop(name) // otherwise it would notify the next member of its removal
	}
	in.start(names...)
}

func (in incident) report() (r report.Report) {
	o := labtest.RunCommand(in.t, in.Cluster, rig.Command{Args: []string{"status", "-sudo", "-json"}})
	require.NoError(in.t, json.Unmarshal([]byte(o.Stdout), &r), o.Stderr)
	return r
}

// paste runs commands, confirms what they ask, and returns their prompts.
func (in incident) paste(lines []string) (asked string) {
	for _, line := range lines {
		words, err := ssh.Words(line)
		require.NoError(in.t, err)
		args := words[slices.IndexFunc(words, func(w string) bool { return filepath.Base(w) == "etcdrill" })+1:]
		o := labtest.RunCommand(in.t, in.Cluster, rig.Command{Args: args})
		if code := regexp.MustCompile(`-confirm=[0-9a-f]+`).FindString(o.Stdout + o.Stderr); code != "" {
			asked += o.Stderr
			o = labtest.RunCommand(in.t, in.Cluster, rig.Command{Args: append(args, code)})
		}
		require.Zero(in.t, o.Status, "%s\n%s%s", line, o.Stdout, o.Stderr)
	}
	return asked
}

func TestAdviceKeepsTheData(t *testing.T) {
	t.Parallel()
	two := strings.Replace(labtest.ThreeHosts, "        "+h12+": { etcd_seq: 3 }\n", "", 1)
	wipedMajority := func(in incident) {
		in.stop(h10, h11, h12)
		in.bootstrap(h11, h12)
		for range 20 { // it overtakes the old cluster
			in.put(h11, "new")
		}
	}
	rolledBack := func(in incident) {
		labtest.MustRun(in.t, in.Rig, backup.Snapshot{File: filepath.Join(in.t.TempDir(), "backup.db"), Since: time.Now()})
		in.stop(h10)
		in.bootstrap(h10)
	}
	rotten := func(in incident, h string) { // in place, because etcd has the file open
		file := in.file(h, "member/wal/0000000000000000-0000000000000000.wal")
		content, err := os.ReadFile(file)
		require.NoError(in.t, err)
		f, err := os.OpenFile(file, os.O_WRONLY, 0)
		require.NoError(in.t, err)
		defer f.Close()
		_, err = f.WriteAt([]byte("X"), int64(bytes.Index(content, []byte("value of old"))))
		require.NoError(in.t, err)
		_, err = labtest.Run(in.t, in.Rig, maintenance.Restart{Since: time.Now()})
		require.ErrorContains(in.t, err, "its WAL is damaged")
	}
	corrupted := func(in incident) {
		in.stop(h11)
		in.replace(in.file(h11, "member/snap/db"), "value of old", "value of odd")
		in.start(h11)
		in.Ask(in.t, []string{h10}, func(ctx context.Context, c *clientv3.Client) { // etcd names no member without a majority
			_, err := pb.NewMaintenanceClient(c.ActiveConnection()).Alarm(ctx, &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, Alarm: pb.AlarmType_CORRUPT})
			require.NoError(in.t, err)
		})
	}
	for _, tc := range []struct {
		name, inventory string
		diagnosis       string
		choose          string // is in the choice to take; empty if there must be none
		asks            string // is in a prompt
		keys            string // at the end, on every member
		damage          func(in incident)
	}{
		{"wiped majority, old data", labtest.ThreeHosts, "split-cluster", h10, "", "old", wipedMajority},
		{"wiped majority, new data", labtest.ThreeHosts, "split-cluster", h11, "LAST COPY", "new", wipedMajority},
		{"two histories, all stopped", labtest.ThreeHosts, "split-cluster", h10, "", "old", func(in incident) {
			wipedMajority(in)
			in.stop(h11, h12)
			_, err := labtest.Run(in.t, in.Rig, maintenance.StartMember{Hosts: []string{h10, h11, h12}})
			require.ErrorContains(in.t, err, "last-copy")
		}},
		{"another ID and no record", labtest.ThreeHosts, "split-cluster", h10, "", "old", func(in incident) {
			require.NoError(in.t, os.RemoveAll(in.State()))
			in.configure(h11, "token:.*", "token: other")
			in.configure(h12, "token:.*", "token: other")
			wipedMajority(in)
		}},
		{"three clusters", labtest.ThreeHosts, "split-cluster", h11, "", h11, func(in incident) {
			in.stop(h10, h11, h12)
			for i, h := range []string{h10, h11, h12} {
				in.configure(h, "initial-cluster:.*", fmt.Sprintf("initial-cluster: etcd-%d=https://%s:2380", i+1, h))
				in.bootstrap(h)
				in.put(h, h)
			}
		}},
		{"each member was forced", labtest.ThreeHosts, "split-cluster", h11, "", "new old", func(in incident) {
			in.stop(h10, h11, h12)
			in.force(h10, h11, h12)
			in.put(h11, "new")
		}},
		{"a stale member was forced", labtest.ThreeHosts, "split-cluster", h11, "", "new old", func(in incident) {
			in.stop(h10)
			in.put(h11, "new")
			in.stop(h11, h12)
			in.force(h10)
		}},
		{"a stray member beside a stopped majority", labtest.ThreeHosts, "split-cluster", h10, "", "old", func(in incident) {
			in.stop(h10, h11, h12)
			in.configure(h12, "initial-cluster:.*", "initial-cluster: etcd-3=https://"+h12+":2380")
			in.bootstrap(h12)
			in.put(h12, "new")
			require.Contains(in.t, in.report().Diagnoses[0].Choices[1].Commands[0], "stopMember "+h12)
		}},
		{"restored on one host", labtest.ThreeHosts, "member-foreign", "", "", "new old", func(in incident) {
			file := filepath.Join(in.t.TempDir(), "backup.db")
			labtest.MustRun(in.t, in.Rig, backup.Snapshot{File: file, Since: time.Now()})
			in.put(h10, "new")
			in.stop(h12)
			in.remove(h12, "member")
			require.NoError(in.t, etcdutl.Run([]string{"snapshot", "restore", file, "--data-dir=" + in.file(h12, ""), "--name=default",
				"--initial-cluster=default=http://localhost:2380", "--initial-advertise-peer-urls=http://localhost:2380"}))
			in.giveToEtcd(h12)
			in.start(h12)
			in.put(h10, "new") // the others have a leader
		}},
		{"data-dir is mistyped", labtest.ThreeHosts, "member-wiped", "", "", "old", func(in incident) {
			in.stop(h12)
			in.configure(h12, "/data/etcd", "/data/etdc")
			d := in.report().Diagnoses[0]
			require.Contains(in.t, strings.Join(textfmt.Strings(d.Evidence), "\n"), "/data/etcd on "+h12+" has data of member")
			require.Contains(in.t, d.Manual, "data-dir")
			require.Len(in.t, d.Remedy, 1)
			in.configure(h12, "/data/etdc", "/data/etcd")
			in.remove(h12, "member")
			require.NotContains(in.t, in.report().Text(), "has data of member")
		}},
		{"every peer port was changed", labtest.ThreeHosts, "addresses-changed", "", "", "old", func(in incident) {
			in.stop(h10, h11, h12)
			for _, h := range []string{h10, h11, h12} {
				in.configure(h, ":2380", ":2390")
				labtest.Act(in.t, in.Rig, h, host.Systemctl{Verb: host.Start, Unit: config.UnitName, NoBlock: true})
			}
		}},
		{"rolled back, restored", labtest.OneHost, "data-rolled-back", "backup.db", "", "old", rolledBack},
		{"rolled back, accepted", labtest.OneHost, "data-rolled-back", "as it is", "", "", rolledBack},
		{"deleted under the only member", labtest.OneHost, "data-not-on-disk", "", "", "old", func(in incident) { in.remove(h10, "member/snap/db") }},
		{"deleted under one of three", labtest.ThreeHosts, "data-not-on-disk", "", "", "old", func(in incident) { in.remove(h10, "member/snap/db") }},
		{"damaged WAL", labtest.OneHost, "majority-lost", "", "", "old", func(in incident) {
			in.stop(h10)
			in.replace(in.file(h10, "member/wal/0000000000000000-0000000000000000.wal"), "value of old", "value of odd")
		}},
		{"the only member with a WAL is corrupt", labtest.ThreeHosts, "majority-lost", "", "", "old", func(in incident) {
			in.stop(h11, h12, h10)
			in.replace(in.file(h10, "member/snap/db"), "value of old", "value of odd")
			in.remove(h11, "member/wal")
			in.remove(h12, "member/wal")
		}},
		{"renamed data is given up", labtest.ThreeHosts, "majority-lost", "other copies", "", "old", func(in incident) {
			in.stop(h10, h11, h12)
			for _, h := range []string{h10, h11} {
				require.NoError(in.t, os.Rename(in.file(h, "member"), in.file(h, "member.bak")))
			}
			require.Contains(in.t, in.report().Diagnoses[0].Choices[0].Commands[0], "-T /data/etcd/member.bak /data/etcd/member")
		}},
		{"replaced under the only member", labtest.OneHost, "data-not-on-disk", "", "", "old", func(in incident) {
			in.remove(h10, "member/snap/db")
			require.NoError(in.t, os.WriteFile(in.file(h10, "member/snap/db"), nil, 0o600))
			in.giveToEtcd(h10)
		}},
		{"a copy of another member's data", labtest.ThreeHosts, "member-wiped", "", "", "old", func(in incident) {
			in.stop(h12, h11)
			in.remove(h12, "member")
			require.NoError(in.t, exec.Command("cp", "-a", in.file(h11, "member"), in.file(h12, "member")).Run())
			in.start(h11)
		}},
		{"damaged WAL under the only member", labtest.OneHost, "data-not-on-disk", "", "", "old", func(in incident) { rotten(in, h10) }},
		{"damaged WAL under one of three", labtest.ThreeHosts, "data-not-on-disk", "", "", "old", func(in incident) { rotten(in, h11) }},
		{"every database is older than its raft snapshot", labtest.ThreeHosts, "majority-lost", "", "", "old", func(in incident) {
			all, before := []string{h10, h11, h12}, map[string][]byte{}
			in.stop(all...)
			for _, h := range all {
				before[h], _ = os.ReadFile(in.file(h, "member/snap/db"))
				in.configure(h, "data-dir:", "snapshot-count: 5\ndata-dir:")
			}
			in.start(all...)
			for range 20 {
				in.put(h10, "old")
			}
			in.stop(all...)
			for _, h := range all {
				require.NoError(in.t, os.WriteFile(in.file(h, "member/snap/db"), before[h], 0o600))
			}
			_, err := labtest.Run(in.t, in.Rig, maintenance.StartMember{Hosts: all})
			require.Error(in.t, err)
		}},
		{"missing WAL", labtest.OneHost, "majority-lost", "", "", "old", func(in incident) { in.stop(h10); in.remove(h10, "member/wal") }},
		{"only data that was set aside", labtest.OneHost, "majority-lost", "", "", "old", func(in incident) {
			in.stop(h10)
			labtest.Act(in.t, in.Rig, h10, host.SetAside{Path: config.DefaultDataDir, Stamp: "20260101T000000Z"})
		}},
		{"a member has lost a write", labtest.ThreeHosts, "data-corrupt", "", "", "old", func(in incident) {
			in.stop(h11)
			db, err := bbolt.Open(in.file(h11, "member/snap/db"), 0o600, nil)
			require.NoError(in.t, err)
			require.NoError(in.t, db.Update(func(tx *bbolt.Tx) error {
				c := tx.Bucket([]byte("key")).Cursor()
				c.Last()
				return c.Delete()
			}))
			require.NoError(in.t, db.Close())
			in.start(h11)
		}},
		{"CORRUPT without a majority", two, "data-corrupt", h10, "", "old", corrupted},
		{"CORRUPT for no member", labtest.ThreeHosts, "data-corrupt", "", "", "old", corrupted},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			in := newIncident(t, tc.inventory)
			names := labtest.Voters(labtest.Observe(t, in.Rig))
			everyMemberHas := func(keys string) {
				for _, name := range names {
					require.Equal(t, keys, strings.Join(in.keys(name), " "), name)
				}
			}
			in.put(h10, "old")
			everyMemberHas("old")
			tc.damage(in)

			r := in.report()
			require.True(t, r.NeedsAction(), r.Text())
			d := r.Diagnoses[0]
			require.Equal(t, tc.diagnosis, d.ID, r.Text())
			require.Equal(t, tc.choose != "", len(d.Choices) > 1, r.Text())
			if len(d.Choices) == 1 && d.Choices[0].OnlyIf != "" {
				in.paste(d.Choices[0].Commands)
				r = in.report()
			}
			if tc.choose != "" {
				require.Greater(t, len(r.Copies), 1)
				require.Len(t, d.Remedy, 1)
				require.Contains(t, d.Remedy[0], " status")
				i := slices.IndexFunc(d.Choices, func(c report.Choice) bool { return strings.Contains(c.Keeps, tc.choose) })
				require.NotEqual(t, -1, i, r.Text())
				require.Contains(t, in.paste(d.Choices[i].Commands), tc.asks)
				r = in.report()
			}
			for round := 0; r.NeedsAction(); round++ {
				require.Less(t, round, 3, r.Text())
				in.paste(rehearse.Actionable(r)[0].Remedy)
				r = in.report()
			}
			everyMemberHas(tc.keys)
		})
	}
}

func TestSettingsThatEtcdRejectsStopARestart(t *testing.T) {
	t.Parallel()
	in := newIncident(t, labtest.ThreeHosts)
	in.configure(h11, "data-dir:", "log-format: loud\ndata-dir:")
	r := in.report()
	require.True(t, slices.ContainsFunc(r.Diagnoses, func(d report.Diagnosis) bool { return d.ID == "settings-rejected" && d.Host == h11 }), r.Text())
	require.Zero(t, r.Spare)
	_, err := labtest.Run(t, in.Rig, maintenance.Restart{Since: time.Now()})
	require.ErrorContains(t, err, "loud")
	in.configure(h11, "log-format: loud\n", "")
	r = in.report()
	require.False(t, r.NeedsAction(), r.Text())
}

func TestWritesAndCompactionCauseNoFalseAlarm(t *testing.T) {
	t.Parallel()
	in := newIncident(t, labtest.ThreeHosts)
	c, err := in.Client(h10, h11)
	require.NoError(t, err)
	defer c.Close()
	var load sync.WaitGroup
	defer load.Wait()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	for range 8 {
		load.Go(func() {
			for i := 0; i < 100_000 && ctx.Err() == nil; i++ {
				key := fmt.Sprint("/load/", i%7)
				if r, err := c.Put(ctx, key, key); err == nil && i%50 == 0 {
					_, _ = c.Delete(ctx, "/load/", clientv3.WithPrefix())
					_, _ = c.Compact(ctx, r.Header.Revision+1)
				}
			}
		})
	}
	o := in.Operator("status")
	defer o.Site.Close()
	for i := range 100 {
		if i == 97 {
			labtest.Crash(t, in.Rig, h12)
		}
		v, err := diagnose.Examine(t.Context(), o.Site.Observer())
		require.NoError(t, err)
		r := report.ReportOf(v)
		require.Empty(t, r.Copies, r.Text())
		require.NotContains(t, r.Text(), "data-not-on-disk")
	}
}
