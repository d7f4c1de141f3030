package diagnose_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/auth"
	"github.com/etcdrill/etcdrill/sop/procedure/backup"
	"github.com/etcdrill/etcdrill/sop/procedure/lifecycle"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/status/diagnose"
	"github.com/etcdrill/etcdrill/sop/status/report"
	"github.com/etcdrill/etcdrill/sop/view"
)

func TestRemediesHealTheCluster(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	a, b, c := fake.Hosts[0], fake.Hosts[1], fake.Hosts[2]
	for _, tc := range []struct {
		name   string
		hosts  int
		breaks func(g *fake.Rig)
		id     string
		typed  []string
	}{
		{"healthy", 3, func(*fake.Rig) {}, "", nil},
		{"one voter is healthy too", 1, func(*fake.Rig) {}, "", nil},
		{"initial-cluster-state new is harmless", 3, func(g *fake.Rig) { g.EditConf(c, `"existing"`, `"new"`) }, "", nil},
		{"stopped", 3, func(g *fake.Rig) { g.StopEtcd(c) }, "member-stopped", []string{"startMember " + c}},
		{"killed", 3, func(g *fake.Rig) { g.World.Machines[c].Kill(); time.Sleep(3 * time.Second) }, "member-stopped", []string{"startMember " + c}},
		{"all stopped", 3, func(g *fake.Rig) { g.StopEtcd(a, b, c) }, "quorum-lost", []string{"startMember " + a + "," + b + "," + c}},
		{"wiped", 3, func(g *fake.Rig) { g.WipeData(c) }, "member-wiped", []string{"removeMember " + c, "addMember " + c}},
		{"stopped beside wiped", 3, func(g *fake.Rig) { g.WipeData(c); g.StopEtcd(b) }, "quorum-lost", []string{"startMember " + b, "removeMember " + c, "addMember " + c}},
		{"two of five wiped", 5, func(g *fake.Rig) { g.WipeData(b, c) }, "member-wiped", []string{"removeMember " + b, "removeMember " + c, "addMember " + b, "addMember " + c}},
		{"two of five gone", 5, func(g *fake.Rig) { g.World.Machines[b].PowerOff(); g.World.Machines[c].PowerOff() }, "member-host-unreachable", []string{"removeMember " + b, "removeMember " + c}},
		{"client port", 3, func(g *fake.Rig) { g.StopEtcd(c); g.EditConf(c, ":2379", ":2479") }, "client-url-wrong", []string{"repairMember " + c}},
		{"configuration deleted", 3, func(g *fake.Rig) { g.StopEtcd(c); g.OnHost(c, host.RemoveFile{Path: config.ConfPath}) }, "config-unusable", []string{"repairMember " + c}},
		{"key deleted", 3, func(g *fake.Rig) { g.OnHost(c, host.RemoveFile{Path: config.ServerKeyPath}) }, "tls-file-missing", []string{"repairMember " + c}},
		{"another CA", 3, func(g *fake.Rig) {
			g.World.Machines[c].Lay(config.CAPath, "etcd", "etcd", 0o644, string(fake.NewCA(g, "other").CertPEM))
		}, "tls-untrusted-peers", []string{"repairMember " + c}},
		{"host added to the inventory", 3, func(g *fake.Rig) { g.Write(fake.InventoryText(5, "", "")) }, "host-not-member", []string{"addMember " + fake.Hosts[3], "addMember " + fake.Hosts[4]}},
		{"host missing from the inventory", 3, func(g *fake.Rig) { g.Write(fake.InventoryText(2, "", "")) }, "member-not-in-inventory", []string{"addMember " + c}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			fake.InFakeTime(t, tc.hosts, func(g *fake.Rig) {
				g.UpWith()
				tc.breaks(g)
				v := g.Examine()
				fake.RequireSaidOnce(g.T, report.ReportOf(v).Format("PROD", false))
				fake.RequireSameCommands(g.T, report.ReportOf(v))
				var first string
				if found := fake.Due(v); len(found) > 0 {
					first = found[0].Rule.ID
				}
				require.Equal(g.T, tc.id, first, report.ReportOf(v).Text())
				require.Equal(g.T, tc.typed, g.FollowAdvice())
			})
		})
	}
}

func TestWipedMemberIsNotBlamedOnItsEndpoints(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.WipeData(fake.Hosts[2])
		g.EditConf(fake.Hosts[2], `"existing"`, `"new"`)
		r := report.ReportFor(g.Examine(), advice.Caller{Prefix: "INVENTORY='a b.yml' etcdrill ", Tunnel: true})
		require.NotContains(g.T, r.Text()+strings.Join(r.Findings, "\n"), "outdated endpoints")
		require.Equal(g.T, []string{
			"INVENTORY='a b.yml' etcdrill removeMember " + fake.Hosts[2] + " -inventory=none -tunnel",
			"INVENTORY='a b.yml' etcdrill addMember " + fake.Hosts[2] + " -tunnel",
		}, r.Diagnoses[0].Remedy)
		require.Contains(g.T, g.Ending(maintenance.StartMember{Hosts: fake.Hosts[2:3]}), "Go on:   x removeMember ")
	})
}

// Missing data is replaced without a question only if the member's own directory is in place.
func TestEmptiedDirectoryIsDistinguishedFromAnUnmountedDisk(t *testing.T) {
	testenv.Slow(t)
	const dir = config.DefaultDataDir
	untouched := func(m *fake.Machine) { m.Mkdir(dir, "etcd", "etcd", 0o700) }
	emptied := func(m *fake.Machine) { untouched(m); m.Files[dir].Since = time.Now() }
	renamed := func(m *fake.Machine) { emptied(m); m.Mkdir(dir+"/member.old", "etcd", "etcd", 0o700) }
	startedEmpty := func(m *fake.Machine) { emptied(m); m.Mkdir(dir+"/member", "etcd", "etcd", 0o700) }
	for name, c := range map[string]struct {
		leave func(m *fake.Machine)
		lost  int
		asks  bool
	}{
		"emptied":                      {emptied, 1, false},
		"emptied on a majority":        {emptied, 2, false},
		"untouched on a majority":      {untouched, 2, true},
		"the others have a disk there": {func(m *fake.Machine) { emptied(m); delete(m.Mounts, dir) }, 1, true},
		"renamed":                      {renamed, 1, true},
		"started empty":                {startedEmpty, 1, false},
		"started empty on a majority":  {startedEmpty, 2, true},
		"a mount point without a disk": {func(m *fake.Machine) { m.Mkdir(dir, "root", "root", 0o755) }, 1, true},
		"no directory":                 {func(m *fake.Machine) { delete(m.Files, dir) }, 1, true},
	} {
		t.Run(name, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.UpWith()
				time.Sleep(time.Second)
				for _, h := range fake.Hosts[3-c.lost : 3] {
					g.WipeData(h)
					delete(g.World.Machines[h].Files, dir)
					c.leave(g.World.Machines[h])
				}
				time.Sleep(3 * time.Second)
				d := report.ReportOf(g.Examine()).Diagnoses[0]
				require.Equal(g.T, c.asks, strings.Contains(d.Manual, "disk is mounted"), d.Text())
				require.Equal(g.T, c.asks, len(d.Choices) > 0, d.Text())
				require.Equal(g.T, c.asks, len(d.Remedy) == 1, d.Text())
			})
		})
	}
}

func TestLostMajorityLeadsToRestore(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.World.Machines[fake.Hosts[1]].PowerOff()
		g.World.Machines[fake.Hosts[2]].PowerOff()
		time.Sleep(3 * time.Second)
		d := report.ReportOf(g.Examine()).Diagnoses[0]
		require.Equal(g.T, "majority-lost", d.ID)
		require.Equal(g.T, []string{"etcdrill status"}, d.Remedy, "the hosts may be rebooting")
		require.NotEmpty(g.T, d.Choices[0].Loses)
		require.Contains(g.T, d.Choices[0].OnlyIf, "gone for good")
		require.Regexp(g.T, `(?s)stopMember .*snapshot \S+ -survivors .*forgetHost .*restore `, strings.Join(d.Choices[0].Commands, "\n"))
		end := g.Ending(membership.RemoveMember{Host: fake.Hosts[1], Stamp: fake.StampNow()})
		require.Contains(g.T, end, "Go on:   x status -sudo\n")
		require.NotContains(g.T, end, "x removeMember", "it would be refused again")
		require.Contains(g.T, end, "NOT safe to walk away")
	})
}

func TestNotSafeWhileNobodyServes(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.StopEtcd(fake.Hosts[0])
		g.WipeData(fake.Hosts[1], fake.Hosts[2])
		g.Waive = advice.WaiversPerHost("survivors", fake.Hosts[1:3])
		end := g.Ending(backup.Snapshot{File: g.Dir + "/s.db", Since: time.Now(), Survivors: true})
		require.Contains(g.T, end, "NOT safe to walk away: the goal is reached, but no member answers")
		require.Contains(g.T, end, "Go on:   x restore "+g.Dir+"/s.db\n")
	})
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		require.Equal(g.T, "Safe to walk away: the goal is reached.", strings.SplitN(g.Ending(lifecycle.PurgeCluster{Since: time.Now()}), "\n", 2)[0])
	})
}

func TestUnsafeEndingNamesTheRepair(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		end := g.Ending(maintenance.StopMember{Hosts: fake.Hosts[2:3]})
		require.Contains(g.T, end, "NOT safe to walk away: the goal is reached, but only 2 of 3")
		require.Contains(g.T, end, "Go on:   x startMember "+fake.Hosts[2]+"\n")
	})
}

func TestEndingOffersNoRefusedCommand(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		end := g.Ending(membership.AddMember{Host: fake.Hosts[0]})
		require.Contains(g.T, end, "no-member-yet")
		require.NotContains(g.T, end, "x addMember")

		g.StopEtcd(fake.Hosts[2])
		end = g.Ending(membership.AddMember{Host: fake.Hosts[3]})
		require.Contains(g.T, end, "Go on:   x startMember "+fake.Hosts[2]+"\nLater:   x addMember "+fake.Hosts[3])
		g.Must(maintenance.StartMember{Hosts: fake.Hosts[2:3]})

		op := g.Operator()
		op.On = func(r journal.Record) {
			if r.StepID == plan.StepAddLearner && r.State == journal.Done {
				g.World.Machines[fake.Hosts[1]].PowerOff()
				g.World.Machines[fake.Hosts[2]].PowerOff()
			}
		}
		p := membership.AddMember{Host: fake.Hosts[3]}
		res, err := op.Do(p)
		require.Error(g.T, err)
		res.View = g.Examine()
		end = output.Ending{Procedure: p, Err: err, Result: res, Command: "x " + p.String(), Prefix: "x "}.Text()
		require.NotContains(g.T, end, "Give up:")
		require.NotContains(g.T, end, "Go on:   x addMember")
	})
}

func TestMissingCredentialsAreNamed(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Etcd().Auth = true
		r := report.ReportOf(g.Examine())
		require.Len(g.T, r.Diagnoses, 1, r.Text())
		require.Equal(g.T, "credentials-missing", r.Diagnoses[0].ID)
		require.NotContains(g.T, r.Text(), "0 of 0")
	})
}

func TestPasswordChangedByHand(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.MustAs(g.AsRoot(), auth.EnableAuth{})
		_, text := g.Status(g.AsRoot())
		require.NotContains(t, text, config.PassPath)
		g.Etcd().Users["root"].Password = "changed"

		op := g.Operator()
		op.Site.DialAs = func(string, string) observe.Dialer { return op.Site.Dial }
		_, text = g.Status(op)
		require.Contains(t, text, "etcd rejects the password in the members' "+config.PassPath)
		require.NotContains(t, text, "-sudo reads the password")

		op = g.AsRoot()
		op.Site.Password = "changed"
		r, text := g.Status(op)
		require.True(t, r.NeedsAction(), text)
		require.Equal(t, "password-file-outdated", r.Diagnoses[0].ID)
		require.Equal(t, []string{"etcdrill clientEnv -install"}, r.Diagnoses[0].Remedy)
	})
}

func TestRepairTargetsRefuse(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Refusal(g.Operator(), maintenance.StopMember{Hosts: fake.Hosts[:2]}, "votes")
		g.Refusal(g.Operator(), maintenance.StartMember{Hosts: fake.Hosts[3:4]}, "known-host")
		g.Refusal(g.Operator(), maintenance.StartMember{Hosts: []string{fake.Hosts[0], fake.Hosts[0]}}, "valid-hosts")
		g.Refusal(g.Operator(), membership.ForgetHost{Hosts: fake.Hosts[:1]}, "host-lost")
		require.True(g.T, g.Must(membership.RepairMember{Hosts: fake.Hosts[:3], Since: time.Now()}).Plan.Empty(), "members without a fault are left alone")
		g.Lead(fake.Hosts[0])
		g.Must(maintenance.StopMember{Hosts: fake.Hosts[:1]})
		g.Refusal(g.Operator(), maintenance.StopMember{Hosts: fake.Hosts[1:2]}, "votes")
		g.WipeData(fake.Hosts[0])
		g.Refusal(g.Operator(), maintenance.StartMember{Hosts: fake.Hosts[:1]}, "member-data")
		g.Refusal(g.Operator(), membership.RepairMember{Hosts: fake.Hosts[:1]}, "member-data")
	})
}

func TestDecidingLineOfALog(t *testing.T) {
	const served = `{"level":"info","msg":"ready to serve client requests"}` + "\n"
	const noise = "\n" + `{"level":"warn","msg":"prober detected unhealthy status","error":"permission denied"}` + "\netcd.service: Main process exited, code=exited, status=1/FAILURE\n"
	looping := host.Unit{Active: "activating", Sub: "auto-restart"}
	for log, want := range map[string]view.Crash{
		`{"level":"fatal","msg":"discovery failed","error":"member 1f has already been bootstrapped"}`:                                {Kind: view.CrashLostLog, Line: "discovery failed: member 1f has already been bootstrapped"},
		"panic: tocommit(21) is out of range [lastIndex(0)]\n\ngoroutine 1 [running]:":                                                {Kind: view.CrashLostLog, Line: "panic: tocommit(21) is out of range [lastIndex(0)]"},
		`{"level":"fatal","msg":"failed to read WAL, cannot be repaired","error":"walpb: crc mismatch"}`:                              {Kind: view.CrashDamaged, Line: "failed to read WAL, cannot be repaired: walpb: crc mismatch"},
		`{"level":"fatal","msg":"failed to open WAL","error":"open /data/etcd/member/wal/0.tmp: no space left on device"}`:            {Kind: view.CrashDiskFull, Line: "failed to open WAL: open /data/etcd/member/wal/0.tmp: no space left on device"},
		`{"level":"warn","msg":"failed to verify flags","error":"unknown log level"}`:                                                 {Kind: view.CrashConfig, Line: "failed to verify flags: unknown log level"},
		`{"level":"panic","msg":"failed to open database","error":"open db: permission denied"}` + "\npanic: failed to open database": {Kind: view.CrashPermission, Line: "failed to open database: open db: permission denied"},
		`{"level":"fatal","msg":"failed to open WAL","error":"fileutil: file already locked"}`:                                        {Kind: view.CrashOther, Line: "failed to open WAL: fileutil: file already locked"},
		"flag provided but not defined: -enable-v2":                                                                                   {Kind: view.CrashConfig, Line: "flag provided but not defined: -enable-v2"},
		"panic: an old failure\n" + served: {Kind: view.CrashOther},
	} {
		require.Equal(t, want, view.CrashFromLog(looping, served+log+noise), log)
		require.Zero(t, view.CrashFromLog(host.Unit{Active: "inactive"}, log), "a member that was stopped")
	}
}

func TestEveryRuleHasCauseAndSeverity(t *testing.T) {
	for _, r := range diagnose.Rules() {
		require.Regexp(t, `^[A-Za-z].*\.$`, r.Cause.Text, r.ID)
		require.NotEmpty(t, r.Severity, r.ID)
	}
}
