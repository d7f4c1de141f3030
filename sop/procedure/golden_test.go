package procedure_test

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/auth"
	"github.com/etcdrill/etcdrill/sop/procedure/backup"
	"github.com/etcdrill/etcdrill/sop/procedure/lifecycle"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/procedure/rollout"
	"github.com/etcdrill/etcdrill/sop/procedure/rotation"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

// TestPlans compares the printed plans with the golden files in testdata/plan. Each file sets
// up a cluster and requests plans. The -rewrite flag regenerates the expected output.
//
//	cluster voters=3 [saved] [certs] [etcd=V] [leader=H] [dead=(H,H)] [off=(H)] [pending=H] [vars=TEXT]
//	        [lost=(H,H)] [behind=(H)] [unheard=(H)]
//	cut addMember H before=promote_to_voter     kill the run before that step
//	done removeMember H                         run it to completion
//	plan addMember H [waive=(NAME,NAME)]        print its plan or its refusal
//	review addMember H                          print the summary of its plan, as -plan does
//	references addMember H                      print only the endpoint list stage of its plan
//	client host=H [patroni=LIST] [vip=LIST] [runs=LIST] [version=V] [off] [leads]
//	                                            change the state of a PostgreSQL host
//
// In the cluster directive, postgres=(H,H) names the PostgreSQL hosts, of which the first is
// the leader. infra=H adds an infra host.
//
// With certs, clients have certificates from the cluster's CA, and a connection between a
// member and a client fails if one does not trust the other. With saved, a snapshot was taken
// and more was written afterwards.
//
// On a dead host, etcd was killed. A lost host has no data. A host that is behind has fewer
// log entries. An unheard host does not know that its last entries are committed. A host that
// is off has no power. A pending host is in the member list and has never started.
//
// Member IDs are printed as ID-OF-HOST. No plan and no run may print a sentence twice.
func TestPlans(t *testing.T) {
	t.Parallel()
	datadriven.Walk(t, "../testdata/plan", func(t *testing.T, path string) {
		synctest.Test(t, func(t *testing.T) {
			var g *fake.Rig
			datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
				if d.Cmd == "cluster" {
					g = clusterOf(t, d)
					return text(g, rolesByHost(g))
				}
				require.NotNil(t, g, "cluster comes first")
				if d.Cmd == "client" {
					return g.Client(d)
				}
				return text(g, runCommand(g, d))
			})
		})
	})
}

func clusterOf(t *testing.T, d *datadriven.TestData) *fake.Rig {
	t.Helper()
	var voters int
	d.ScanArgs(t, "voters", &voters)
	inFile := voters
	d.MaybeScanArgs(t, "inventory", &inFile)
	// IDs are made from the time, and must not depend on how fast procedures are.
	time.Sleep(time.Until(time.Now().Truncate(time.Hour).Add(time.Hour)))
	g := fake.NewRig(t, fake.TempDir(t), max(voters, inFile))
	g.World.TimelessIDs = true
	var etcd string
	if d.MaybeScanArgs(t, "etcd", &etcd) {
		g.Runs(etcd)
	}
	if voters > 0 {
		g.UpWith()
	}
	var name string
	if d.MaybeScanArgs(t, "leader", &name) {
		g.Lead(name)
	} else if voters > 0 {
		g.Lead(fake.Hosts[0])
	}
	var postgres, infra []string
	for _, a := range d.CmdArgs {
		switch a.Key {
		case "postgres":
			postgres = a.Vals
		case "infra":
			infra = a.Vals
		}
	}
	if len(postgres) > 0 {
		g.Postgres("pg-test", "10.10.10.2", postgres...)
		g.Write(fake.WithPostgres(max(voters, inFile), infra, map[string][]string{"pg-test": postgres}))
	}
	for _, h := range infra {
		g.Infra(h)
	}
	if d.HasArg("certs") {
		g.Certs()
	}
	if d.HasArg("saved") {
		g.Must(g.Snapshot())
		g.Etcd().Revision = 9
	}
	for _, a := range d.CmdArgs {
		for _, v := range a.Vals {
			switch a.Key {
			case "dead":
				g.World.Machines[v].Kill()
			case "off":
				g.World.Machines[v].PowerOff()
			case "lost":
				g.Lose(v)
			case "behind":
				g.FallBehind(v, 3)
			case "unheard":
				g.KnowsLess(v, 2)
			case "pending":
				c := g.Etcd()
				_, err := c.AddLearner(c.Leader, "https://"+v+":2380", time.Now())
				require.NoError(t, err)
			case "revisions":
				g.Revisions(int64(fake.Atoi(v)))
			case "size":
				g.Etcd().DBSize = int64(fake.Atoi(v)) << 20
			case "unused":
				g.Waste(500<<20, v)
			case "corrupt": // and etcd has raised the alarm
				g.Corrupt(v)
				g.Alarm(v)
			case "alarm":
				c := g.Etcd()
				c.Alarms[c.Leader] = v
			case "foreign":
				g.Lie(v, func(r *pb.StatusResponse) { r.Header.ClusterId = 0xbad })
			case "vars":
				g.Write(fake.InventoryText(max(voters, inFile), "", "        "+strings.ReplaceAll(v, "=", ": ")+"\n"))
			}
		}
	}
	time.Sleep(6 * time.Second)
	return g
}

// rolesByHost is like roles, but also works if no cluster is running.
func rolesByHost(g *fake.Rig) string {
	if g.OnlyID() == 0 {
		return "no member runs\n"
	}
	return strings.ReplaceAll(g.Roles(), ", ", "\n") + "\n"
}

func procedureOf(g *fake.Rig, d *datadriven.TestData) plan.Procedure {
	g.T.Helper()
	const stamp = "20260102T150405Z"
	verb := d.CmdArgs[0].Key
	subject := ""
	if len(d.CmdArgs) > 1 {
		subject = d.CmdArgs[1].Key
	}
	flag := func(name string) *bool {
		for _, a := range d.CmdArgs {
			if a.Key == name {
				b := a.Vals[0] == "true"
				return &b
			}
		}
		return nil
	}
	switch verb {
	case "addMember":
		return membership.AddMember{Host: subject}
	case "removeMember":
		return membership.RemoveMember{Host: subject, Stamp: stamp}
	case "replaceMember":
		return membership.ReplaceMember{Old: subject, New: d.CmdArgs[2].Key, Stamp: stamp}
	case "migrate":
		return membership.Migrate{Hosts: strings.Split(subject, "+"), Stamp: stamp, Patient: true}
	case "upgrade":
		return maintenance.Upgrade{Version: subject, Down: flag("downgrade") != nil, Soak: plan.Soak}
	case "moveLeader":
		if subject != "" {
			return maintenance.MoveLeadership{To: subject}
		}
		leader, _ := g.Look().Leader()
		return maintenance.MoveLeadership{From: view.HostOfURL(leader.PeerURLs[0])}
	case "defrag":
		return maintenance.Defragment{Least: maintenance.LeastWin, Soak: plan.Soak}
	case "rotateCerts":
		for _, a := range d.CmdArgs {
			if a.Key == "ca" {
				return rotation.RotateAuthority{Phase: view.CAPhase(a.Vals[0]), Clients: flag("clients") != nil, Soak: plan.Soak, Stamp: stamp}
			}
		}
		return rotation.RotateCerts{Since: time.Now(), Soak: plan.Soak}
	case "enableAuth":
		envUsers(g, fake.Hosts[:3]...)
		return auth.EnableAuth{}
	case "compact":
		if subject == "keep" {
			return maintenance.Compact{Revision: g.Look().Revision() - 10, Keep: 10}
		}
		return maintenance.Compact{Revision: int64(fake.Atoi(subject))}
	case "alarm:disarm":
		return maintenance.DisarmAlarm{}
	case "restart":
		return maintenance.Restart{Since: time.Now(), Soak: plan.Soak}
	case "reloadConfig":
		p := rollout.ReloadConfig{}
		for _, a := range d.CmdArgs[1:] {
			if a.Key == "only" {
				p.Only = a.Vals
			}
			p.VIPs = p.VIPs || a.Key == "vips"
		}
		return p
	case "createCluster":
		return lifecycle.CreateCluster{Clean: flag("clean"), Safeguard: flag("safeguard"), Token: "etcd-20260102T150405Z-0123456789abcdef", Stamp: stamp}
	case "destroyCluster":
		return lifecycle.DestroyCluster{Clean: flag("clean"), Safeguard: flag("safeguard"), Stamp: stamp}
	case "purgeCluster":
		return lifecycle.PurgeCluster{}
	case "purgeHost":
		return lifecycle.PurgeHost{Host: subject}
	case "snapshot":
		p := backup.Snapshot{File: subject, Since: time.Now()}
		if subject == "survivors" {
			p.File, p.Survivors = "s.db", true
		}
		return p
	case "restore":
		p := g.Restore(time.Now())
		p.Token, p.Stamp = "etcd-restore-20260102T150405Z-0123456789abcdef", stamp
		return p
	case "clientEnv":
		return auth.InstallClientEnv{}
	}
	g.T.Fatalf("%s: unknown procedure %s", d.Pos, verb)
	return nil
}

func runCommand(g *fake.Rig, d *datadriven.TestData) string {
	p := procedureOf(g, d)
	g.Waive = nil
	for _, a := range d.CmdArgs {
		if a.Key == "waive" {
			g.Waive = a.Vals
		}
	}
	op := g.Operator()
	if _, auth := p.(auth.EnableAuth); auth {
		op = g.AsRoot()
	}
	switch d.Cmd {
	case "plan", "review", "references":
		pl, v, err := op.Runner.Explain(context.Background(), p)
		if err == nil {
			checkPlanIdentified(g.T, pl)
			require.Empty(g.T, fake.UndeclaredReads(pl, v))
			fake.RequireSaidOnce(g.T, pl.Summary(v, g.Waive...))
			fake.RequireSaidOnce(g.T, pl.Details(v, g.Waive...))
			if d.Cmd == "review" {
				return pl.Summary(v, g.Waive...)
			}
			// Run the preflight checks, as a real run does before its first change.
			v, err = op.Runner.Guard(context.Background(), p, pl, v)
		}
		var r *plan.Refusal
		switch {
		case errors.As(err, &r):
			fake.CheckHint(g.T, r.Hint)
			return refusalText(r)
		case err != nil:
			return err.Error() + "\n"
		}
		if d.Cmd == "references" { // keep only that stage and the warnings
			for _, s := range pl.Stages {
				if slices.ContainsFunc(s.Steps, func(s plan.Step) bool { return s.ID == plan.StepRefreshClientEnv || s.ID == plan.StepRefreshPatroni }) {
					pl.Stages = []plan.Stage{s}
					break
				}
			}
			pl.Needs = nil
		}
		text := pl.Text(v)
		if _, ok := p.(rotation.RotateAuthority); ok { // the transferee depends on timing
			text = heirPattern.ReplaceAllString(text, "move-leader HEIR")
		}
		if pl.Consent != nil {
			text = "consent to " + pl.Consent.Verb + ", code " + pl.Consent.Code + "\n  " + strings.Join(pl.Consent.Lines(), "\n  ") + "\n" + text
		}
		return text
	case "cut":
		var title string
		d.ScanArgs(g.T.(*testing.T), "before", &title)
		title = strings.ReplaceAll(title, "_", " ")
		var at engine.Point
		op.Runner.Point = func(pt engine.Point) {
			if pt.State == journal.Began && pt.Title == title {
				at = pt
				op.Dead.Store(true)
				fake.Abandon(op)
				panic(fake.KilledAt{Point: pt})
			}
		}
		err := func() (err error) {
			defer func() {
				if k, ok := recover().(fake.KilledAt); ok {
					err = nil
					at = k.Point
				}
			}()
			_, err = op.Do(p)
			return err
		}()
		require.NoError(g.T, err, op.Transcript())
		require.NotZero(g.T, at.N, "it has no step %q", title)
		time.Sleep(6 * time.Second)
		where := " " + at.Host
		if pl, err := p.Plan(op.Site.LastObservation()); err == nil && slices.ContainsFunc(pl.Steps(), func(s plan.Step) bool { return s.Title == title && s.InParallel }) {
			where = "" // the hosts are handled in parallel, so any may be first
		}
		return fmt.Sprintf("killed before %s%s\n", at.Title, where) + rolesByHost(g)
	case "done":
		res, err := op.Do(p)
		require.NoError(g.T, err, op.Transcript())
		fake.RequireSaidOnce(g.T, op.Printed(p, res, err))
		time.Sleep(6 * time.Second)
		return rolesByHost(g)
	}
	g.T.Fatalf("%s: unknown command %s", d.Pos, d.Cmd)
	return ""
}

func refusalText(r *plan.Refusal) string {
	var b strings.Builder
	fmt.Fprintf(&b, "refused by %s\n", r.Safeguard)
	for _, line := range [][2]string{{"host", r.Host}, {"found", r.Found}, {"needed", r.Needed}, {"hint", r.Hint.String()}, {"show", r.ShowCommand().String()}, {"risk", r.Risk}} {
		if line[1] != "" {
			fmt.Fprintf(&b, "  %-7s %s\n", line[0], line[1])
		}
	}
	return b.String()
}

// text normalizes output. It replaces member IDs with their hosts, removes the test's
// directory from paths, and masks fingerprints.
func text(g *fake.Rig, s string) string {
	g.World.Mu.Lock()
	defer g.World.Mu.Unlock()
	for _, c := range g.World.Clusters {
		for id, e := range c.Members {
			s = strings.NewReplacer(view.ID(id), "ID-OF-"+view.HostOfURL(e.PeerURL), fmt.Sprint(id), "ID-OF-"+view.HostOfURL(e.PeerURL)).Replace(s)
		}
		s = strings.ReplaceAll(s, view.ID(c.ID), "CLUSTER-ID")
	}
	s = printPattern.ReplaceAllString(s, "(FINGERPRINT)")
	s = timePattern.ReplaceAllString(s, "TIME")
	return codePattern.ReplaceAllString(strings.ReplaceAll(s, g.Dir+"/", ""), "code CODE")
}

// printPattern matches a CA fingerprint, which differs in each test run because the keys do.
var printPattern = regexp.MustCompile(`\((?:[0-9A-F]{2}:){3}[0-9A-F]{2}\)`)

var timePattern = regexp.MustCompile(`2000-\d\d-\d\d \d\d:\d\d:\d\d UTC|2000\d{4}T\d{6}Z`)

var heirPattern = regexp.MustCompile(`move-leader [0-9a-f]+`)

// codePattern matches the confirmation code that is used when there is no cluster ID. That
// code depends on the inventory's path.
var codePattern = regexp.MustCompile(`(?m)code [0-9a-f]{12}$`)
