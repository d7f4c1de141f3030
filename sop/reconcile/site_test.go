package reconcile_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/reconcile"
	"github.com/etcdrill/etcdrill/sop/runbook"
)

func TestMain(m *testing.M) { fake.Main(m) }

// The members are on a, b and c, and run etcd 3.6.16.
var a, b, c, d, e = fake.Hosts[0], fake.Hosts[1], fake.Hosts[2], fake.Hosts[3], fake.Hosts[4]

// A site is a fake cluster with a CI runner.
type site struct {
	*fake.Rig
	groups    string // of the inventory, beside etcd
	mayCreate bool
}

func onSite(t *testing.T, situation string, test func(s *site)) {
	t.Helper()
	t.Run(situation, func(t *testing.T) {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			g.Runs("3.6.16")
			g.UpWith()
			test(&site{Rig: g})
		})
	})
}

// wants writes the inventory. The members are numbers of fake.Hosts, and the variables are lines of YAML.
func (s *site) wants(members []int, variables ...string) {
	text := "all:\n  children:\n    etcd:\n      hosts:\n"
	for _, seq := range members {
		text += fmt.Sprintf("        %s: { etcd_seq: %d }\n", fake.Hosts[seq-1], seq)
	}
	text += "      vars:\n        etcd_cluster: etcd\n"
	for _, line := range variables {
		text += "        " + line + "\n"
	}
	s.Write(text + s.groups)
}

func members(seqs ...int) []int { return seqs }

func (s *site) edit(old, replacement string) {
	require.Contains(s.T, s.Read(), old)
	s.Write(strings.Replace(s.Read(), old, replacement, 1))
}

// withPostgres adds a PostgreSQL cluster and an infra host.
func (s *site) withPostgres() {
	own := s.Read()
	s.Postgres("pg-test", fake.VIP, fake.PgHosts...)
	s.Infra(fake.InfraHost)
	const initialize = "/pg/pg-test/initialize"
	s.Etcd().Keys[initialize] = &mvccpb.KeyValue{Key: []byte(initialize), Value: []byte("7000000000000000001")} // the fake database's
	all := fake.WithPostgres(3, []string{fake.InfraHost}, map[string][]string{"pg-test": fake.PgHosts})
	s.groups = strings.TrimPrefix(all, fake.InventoryText(3, "", ""))
	s.Write(own + s.groups)
	s.Settle()
}

func (s *site) powerOff(hosts ...string) {
	for _, name := range hosts {
		s.World.Machines[name].PowerOff()
	}
}

// newRunner leaves the admin host without .etcdrill.
func (s *site) newRunner() { require.NoError(s.T, os.RemoveAll(filepath.Join(s.Dir, ".etcdrill"))) }

func (s *site) prepare() (*fake.Operator, reconcile.Procedure) {
	op := s.Operator()
	if login := s.rootPassword(); login != "" {
		op.User, op.Site.User, op.Site.Password = "root", "root", login
	}
	op.AllowOtherLogins()
	op.HasOwnSteps = true
	return op, runbook.ForApply(procedure.Apply{Began: time.Now(), MayCreate: s.mayCreate})
}

func (s *site) rootPassword() string {
	_, rest, _ := strings.Cut(s.Read(), "etcd_root_password: ")
	password, _, _ := strings.Cut(rest, "\n")
	return password
}

// A dryRun is the result of apply -plan.
type dryRun struct {
	commands, differences []string
	hash                  string
	err                   error
}

func (s *site) dryRun() (r dryRun) {
	op, p := s.prepare()
	res, err := op.Runner.Preflight(s.T.Context(), p)
	if r.err = err; err == nil {
		r.hash = engine.DigestOf(p, res.Plan, res.View)
	}
	for _, f := range p.Forecasts() {
		r.commands, r.differences = append(r.commands, f.CommandLine()), append(r.differences, f.Text())
	}
	require.NoError(s.T, op.Site.Close())
	return r
}

func (s *site) review() string {
	s.T.Helper()
	r := s.dryRun()
	require.NoError(s.T, r.err)
	return r.hash
}

func (s *site) apply(hash string) (*fake.Operator, error) {
	op, p := s.prepare()
	op.Runner.Expect = hash
	_, err := op.Do(p)
	return op, err
}

// mustApply requires a reviewed run to leave the inventory alone, and no difference for any admin host.
func (s *site) mustApply(hash string) {
	s.T.Helper()
	inventory := s.Read()
	op, err := s.apply(hash)
	require.NoError(s.T, err, op.Transcript())
	require.Equal(s.T, inventory, s.Read())
	require.Empty(s.T, op.Site.StateDir().RunbookNames())
	s.newRunner()
	again := s.dryRun()
	require.NoError(s.T, again.err)
	require.Empty(s.T, again.differences)
}

// mustRefuse requires a new runner's dry run and run to be refused, without any change.
func (s *site) mustRefuse(safeguard string, says ...string) {
	s.T.Helper()
	s.newRunner()
	var refusal *plan.Refusal
	require.ErrorAs(s.T, s.dryRun().err, &refusal)
	require.Equal(s.T, safeguard, refusal.Safeguard, refusal.Text())
	for _, part := range says {
		require.Contains(s.T, strings.Join(strings.Fields(refusal.Text()), " "), part)
	}
	op, p := s.prepare()
	s.Refusal(op, p, safeguard)
}
