package sop

import (
	"context"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
)

func (g *ground) examine() View {
	g.t.Helper()
	v, err := g.operator().Site.Examine(context.Background())
	require.NoError(g.t, err)
	return v
}

// due are the diagnoses that need action.
func due(v View) []diagnosed {
	return slices.DeleteFunc(v.diagnose(), func(d diagnosed) bool { return d.severity == SeverityInfo })
}

// followAdvice runs the remedies until nothing needs action, and returns the commands.
func (g *ground) followAdvice() (typed []string) {
	g.t.Helper()
	for range 3 {
		v := g.examine()
		for _, d := range due(v) {
			for _, a := range d.remedy {
				p, known := a.procedure(g.examine())
				require.True(g.t, known, "%v", a)
				op := g.operator()
				op.Runner.Waive = a.waived
				if edit, given := a.flag("inventory"); given {
					op.Site.Edit = edit
				} else {
					op.Site.Edit = "edit"
				}
				_, err := op.do(p)
				require.NoError(g.t, err, "%v\n%s", a.words(), op.story())
				typed = append(typed, p.String())
			}
		}
	}
	left := ReportOf(g.examine())
	require.False(g.t, left.NeedsAction(), left.Text())
	return typed
}

func (g *ground) onHost(name string, acts ...host.Act) {
	g.t.Helper()
	_, err := host.DoAll(context.Background(), &fakeHost{m: g.w.machines[name], op: g.operator()}, acts)
	require.NoError(g.t, err)
}

func (g *ground) stopEtcd(names ...string) {
	for _, name := range names {
		g.onHost(name, host.Systemctl{Verb: host.Stop, Unit: config.UnitName})
	}
	time.Sleep(3 * time.Second)
}

func (g *ground) wipeData(names ...string) {
	g.stopEtcd(names...)
	for _, name := range names {
		g.onHost(name, host.Delete{Path: config.DefaultDataDir})
	}
}

func (g *ground) editConf(name, old, replacement string) {
	m := g.w.machines[name]
	require.Contains(g.t, m.text(config.ConfPath), old)
	m.lay(config.ConfPath, "etcd", "etcd", 0o644, strings.ReplaceAll(m.text(config.ConfPath), old, replacement))
}

// ending runs a procedure and returns its last lines.
func (g *ground) ending(p Procedure) string {
	res, err := g.operator().do(p)
	return Ending{Procedure: p, Err: err, Result: res, Command: "x " + p.String(), Prefix: "x "}.Text()
}

func TestRemediesHealTheCluster(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	a, b, c := hosts[0], hosts[1], hosts[2]
	for _, tc := range []struct {
		name   string
		hosts  int
		breaks func(g *ground)
		id     string
		typed  []string
	}{
		{"healthy", 3, func(*ground) {}, "", nil},
		{"one voter is healthy too", 1, func(*ground) {}, "", nil},
		{"initial-cluster-state new is harmless", 3, func(g *ground) { g.editConf(c, `"existing"`, `"new"`) }, "", nil},
		{"stopped", 3, func(g *ground) { g.stopEtcd(c) }, "member-stopped", []string{"startMember " + c}},
		{"killed", 3, func(g *ground) { g.w.machines[c].kill(); time.Sleep(3 * time.Second) }, "member-stopped", []string{"startMember " + c}},
		{"all stopped", 3, func(g *ground) { g.stopEtcd(a, b, c) }, "quorum-lost", []string{"startMember " + a + "," + b + "," + c}},
		{"wiped", 3, func(g *ground) { g.wipeData(c) }, "member-wiped", []string{"removeMember " + c, "addMember " + c}},
		{"stopped beside wiped", 3, func(g *ground) { g.wipeData(c); g.stopEtcd(b) }, "quorum-lost", []string{"startMember " + b, "removeMember " + c, "addMember " + c}},
		{"two of five wiped", 5, func(g *ground) { g.wipeData(b, c) }, "member-wiped", []string{"removeMember " + b, "removeMember " + c, "addMember " + b, "addMember " + c}},
		{"two of five gone", 5, func(g *ground) { g.w.machines[b].powerOff(); g.w.machines[c].powerOff() }, "member-host-unreachable", []string{"removeMember " + b, "removeMember " + c}},
		{"client port", 3, func(g *ground) { g.stopEtcd(c); g.editConf(c, ":2379", ":2479") }, "client-url-wrong", []string{"repairMember " + c}},
		{"configuration deleted", 3, func(g *ground) { g.stopEtcd(c); g.onHost(c, host.RemoveFile{Path: config.ConfPath}) }, "config-unusable", []string{"repairMember " + c}},
		{"key deleted", 3, func(g *ground) { g.onHost(c, host.RemoveFile{Path: config.ServerKeyPath}) }, "tls-file-missing", []string{"repairMember " + c}},
		{"another CA", 3, func(g *ground) {
			g.w.machines[c].lay(config.CAPath, "etcd", "etcd", 0o644, string(newCA(g, "other").CertPEM))
		}, "tls-untrusted-peers", []string{"repairMember " + c}},
		{"host added to the inventory", 3, func(g *ground) { g.write(inventoryText(5, "", "")) }, "host-not-member", []string{"addMember " + hosts[3], "addMember " + hosts[4]}},
		{"host missing from the inventory", 3, func(g *ground) { g.write(inventoryText(2, "", "")) }, "member-not-in-inventory", []string{"addMember " + c}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			bubble(t, tc.hosts, func(g *ground) {
				g.up()
				tc.breaks(g)
				v := g.examine()
				var first string
				if found := due(v); len(found) > 0 {
					first = found[0].rule.id
				}
				require.Equal(g.t, tc.id, first, ReportOf(v).Text())
				require.Equal(g.t, tc.typed, g.followAdvice())
			})
		})
	}
}

func TestWipedMemberIsNotBlamedOnItsEndpoints(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		g.wipeData(hosts[2])
		g.editConf(hosts[2], `"existing"`, `"new"`)
		r := ReportFor(g.examine(), Caller{Prefix: "INVENTORY='a b.yml' etcdrill ", Tunnel: true})
		require.NotContains(g.t, r.Text()+strings.Join(r.Findings, "\n"), "outdated endpoints")
		require.Equal(g.t, []string{
			"INVENTORY='a b.yml' etcdrill removeMember " + hosts[2] + " -inventory=none -tunnel",
			"INVENTORY='a b.yml' etcdrill addMember " + hosts[2] + " -tunnel",
		}, r.Diagnoses[0].Remedy)
		require.Contains(g.t, g.ending(StartMember{Hosts: hosts[2:3]}), "Go on:   x removeMember "+hosts[2])
	})
}

func TestLostMajorityLeadsToRestore(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		g.w.machines[hosts[1]].powerOff()
		g.w.machines[hosts[2]].powerOff()
		time.Sleep(3 * time.Second)
		d := ReportOf(g.examine()).Diagnoses[0]
		require.Equal(g.t, "majority-lost", d.ID)
		require.NotEmpty(g.t, d.Loses)
		end := g.ending(RemoveMember{Host: hosts[1], Stamp: stampNow()})
		for _, text := range []string{strings.Join(d.Remedy, "\n"), end} {
			require.Regexp(g.t, `(?s)stopMember .*snapshot \S+ -survivors .*forgetHost .*restore `, text)
		}
		require.NotContains(g.t, end, "x removeMember", "it would be refused again")
		require.Contains(g.t, end, "NOT safe to walk away")
	})
}

func TestNotSafeWhileNobodyServes(t *testing.T) {
	t.Parallel()
	bubble(t, 3, func(g *ground) {
		g.up()
		g.stopEtcd(hosts[0])
		g.wipeData(hosts[1], hosts[2])
		g.waive = perHost("survivors", hosts[1:3])
		end := g.ending(Snapshot{File: g.dir + "/s.db", Since: time.Now(), Survivors: true})
		require.Contains(g.t, end, "NOT safe to walk away: the goal is reached, but no member answers")
		require.Contains(g.t, end, "Go on:   x restore "+g.dir+"/s.db\n")
	})
	bubble(t, 3, func(g *ground) {
		g.up()
		require.Equal(g.t, "Safe to walk away: the goal is reached.", strings.SplitN(g.ending(PurgeCluster{Since: time.Now()}), "\n", 2)[0])
	})
}

func TestUnsafeEndingNamesTheRepair(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		end := g.ending(StopMember{Hosts: hosts[2:3]})
		require.Contains(g.t, end, "NOT safe to walk away: the goal is reached, but only 2 of 3")
		require.Contains(g.t, end, "Go on:   x startMember "+hosts[2]+"\n")
	})
}

func TestEndingOffersNoRefusedCommand(t *testing.T) {
	t.Parallel()
	bubble(t, 3, func(g *ground) {
		g.up()
		end := g.ending(AddMember{Host: hosts[0]})
		require.Contains(g.t, end, "no-member-yet")
		require.NotContains(g.t, end, "x addMember")

		g.stopEtcd(hosts[2])
		end = g.ending(AddMember{Host: hosts[3]})
		require.Contains(g.t, end, "Go on:   x startMember "+hosts[2]+"\nLater:   x addMember "+hosts[3])
		g.must(StartMember{Hosts: hosts[2:3]})

		op := g.operator()
		op.on = func(r Record) {
			if r.StepID == StepAddLearner && r.State == Done {
				g.w.machines[hosts[1]].powerOff()
				g.w.machines[hosts[2]].powerOff()
			}
		}
		p := AddMember{Host: hosts[3]}
		res, err := op.do(p)
		require.Error(g.t, err)
		res.View = g.examine()
		end = Ending{Procedure: p, Err: err, Result: res, Command: "x " + p.String(), Prefix: "x "}.Text()
		require.NotContains(g.t, end, "Give up:")
		require.NotContains(g.t, end, "Go on:   x addMember")
	})
}

func TestMissingCredentialsAreNamed(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		g.etcd().auth = true
		r := ReportOf(g.examine())
		require.Len(g.t, r.Diagnoses, 1, r.Text())
		require.Equal(g.t, "credentials-missing", r.Diagnoses[0].ID)
		require.NotContains(g.t, r.Text(), "0 of 0")
	})
}

func TestRepairTargetsRefuse(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		g.refusal(g.operator(), StopMember{Hosts: hosts[:2]}, "votes")
		g.refusal(g.operator(), StartMember{Hosts: hosts[3:4]}, "known-host")
		g.refusal(g.operator(), StartMember{Hosts: []string{hosts[0], hosts[0]}}, "valid-hosts")
		g.refusal(g.operator(), ForgetHost{Hosts: hosts[:1]}, "host-lost")
		require.True(g.t, g.must(RepairMember{Hosts: hosts[:3], Since: time.Now()}).Plan.Empty(), "members without a fault are left alone")
		g.lead(hosts[0])
		g.must(StopMember{Hosts: hosts[:1]})
		g.refusal(g.operator(), StopMember{Hosts: hosts[1:2]}, "votes")
		g.wipeData(hosts[0])
		g.refusal(g.operator(), StartMember{Hosts: hosts[:1]}, "member-data")
		g.refusal(g.operator(), RepairMember{Hosts: hosts[:1]}, "member-data")
	})
}

func TestDecidingLineOfALog(t *testing.T) {
	const served = `{"level":"info","msg":"ready to serve client requests"}` + "\n"
	const noise = "\n" + `{"level":"warn","msg":"prober detected unhealthy status","error":"permission denied"}` + "\netcd.service: Main process exited, code=exited, status=1/FAILURE\n"
	looping := host.Unit{Active: "activating", Sub: "auto-restart"}
	for log, want := range map[string]crash{
		`{"level":"fatal","msg":"discovery failed","error":"member 1f has already been bootstrapped"}`:                                {crashLostLog, "discovery failed: member 1f has already been bootstrapped"},
		"panic: tocommit(21) is out of range [lastIndex(0)]\n\ngoroutine 1 [running]:":                                                {crashLostLog, "panic: tocommit(21) is out of range [lastIndex(0)]"},
		`{"level":"fatal","msg":"failed to read WAL, cannot be repaired","error":"walpb: crc mismatch"}`:                              {crashDamaged, "failed to read WAL, cannot be repaired: walpb: crc mismatch"},
		`{"level":"fatal","msg":"failed to open WAL","error":"open /data/etcd/member/wal/0.tmp: no space left on device"}`:            {crashDisk, "failed to open WAL: open /data/etcd/member/wal/0.tmp: no space left on device"},
		`{"level":"warn","msg":"failed to verify flags","error":"unknown log level"}`:                                                 {crashConfig, "failed to verify flags: unknown log level"},
		`{"level":"panic","msg":"failed to open database","error":"open db: permission denied"}` + "\npanic: failed to open database": {crashRights, "failed to open database: open db: permission denied"},
		"panic: an old failure\n" + served: {kind: crashOther},
	} {
		require.Equal(t, want, crashOf(looping, served+log+noise), log)
		require.Zero(t, crashOf(host.Unit{Active: "inactive"}, log), "a member that was stopped")
	}
}

func TestTroubleshootingPageHasEveryDiagnosis(t *testing.T) {
	page, err := os.ReadFile("../docs/troubleshooting.md")
	require.NoError(t, err)
	var entries []string
	for _, m := range regexp.MustCompile("(?m)^### ([a-z-]+)$").FindAllStringSubmatch(string(page), -1) {
		entries = append(entries, m[1])
	}
	require.ElementsMatch(t, DiagnosisIDs(), entries, "docs/troubleshooting.md needs one entry for each rule, with its ID as the heading")
	for _, r := range rules() {
		require.Regexp(t, `^[A-Za-z].*\.$`, r.cause, r.id)
		require.NotEmpty(t, r.severity, r.id)
	}
}
