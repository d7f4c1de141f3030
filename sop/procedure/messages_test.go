package procedure_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/procedure/auth"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
)

func TestRestoreDoesNotCountTheLockAsLost(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Must(g.Snapshot())
		p := g.Restore(time.Now())
		saved := p.Snapshot.Revision
		g.Etcd().Revision = saved + 3
		for want, own := range map[string][]int64{
			"the writes of 3 revisions":    nil,
			"the writes of revision":       {saved + 3, saved + 1, saved},
			"no write is known to be lost": {saved + 3, saved + 2, saved + 1},
		} {
			v := g.LookAtHosts()
			v.OwnRevisions = own
			pl, err := p.Plan(v)
			require.NoError(t, err)
			require.Contains(t, pl.WarningTexts()[0], want)
		}
	})
}

func TestRestoreAgainDoesNotAdviseAgain(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Must(g.Snapshot())
		g.StopEtcd(fake.Hosts[:3]...)
		p := g.Restore(time.Now())
		g.Must(p)
		for _, p.Again = range []bool{false, true} { // with the same Since, as when an interrupted run is resumed
			warnings := strings.Join(g.Must(p).Plan.WarningTexts(), "\n")
			require.Contains(t, warnings, "has already been restored")
			require.Equal(t, !p.Again, strings.Contains(warnings, "-again"), warnings)
		}
	})
}

func TestAdviceAboutPigstyIsForItsSites(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 4, func(g *fake.Rig) {
		g.UpWith()
		op, p := g.Operator(), membership.RemoveMember{Host: fake.Hosts[3], Stamp: fake.StampNow()}
		res, err := op.Do(p)
		require.NoError(t, err)
		require.Contains(t, op.Printed(p, res, nil), "Pigsty's etcd-rm.yml")

		g.Write("all:\n  children:\n    etcd:\n      hosts:\n        " + strings.Join(fake.Hosts[:3], ":\n        ") + ":\n")
		res.View.Wanted = g.Look().Wanted
		require.Contains(t, op.Printed(p, res, nil), "Data set aside")
		require.NotContains(t, op.Printed(p, res, nil), "Pigsty")
	})
}

// The warning is among the last lines, and nowhere else.
func TestFollowUpIsPrintedOnce(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 4, func(g *fake.Rig) {
		g.UpWith()
		g.World.Machines[fake.Hosts[3]].PowerOff()
		time.Sleep(6 * time.Second)
		op, p := g.Operator(), membership.RemoveMember{Host: fake.Hosts[3], Stamp: fake.StampNow()}
		res, err := op.Do(p)
		require.NoError(t, err)
		printed := op.Printed(p, res, nil)
		require.Equal(t, 1, strings.Count(printed, "purgeHost"), printed)
		require.Regexp(t, `(?s)\nNext: .*purgeHost`, printed)
	})
}

// The login files go into /etc/etcd, which a run creates only if it is missing.
func TestManualCommandsKeepAnExistingDirectory(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		envUsers(g, fake.Hosts[:3]...)
		g.MustAs(g.AsRoot(), auth.EnableAuth{})
		pl, v, err := g.AsRoot().Runner.Explain(g.T.Context(), membership.AddMember{Host: fake.Hosts[3]})
		require.NoError(t, err)
		text := pl.Text(v)
		require.Contains(t, text, "test -d /etc/etcd || install -d -o root -g root -m 0755 /etc/etcd")
		require.NotContains(t, text, "sudo install -d -o root -g root -m 0755 /etc/etcd\n")
		require.Regexp(t, `\n   - \S+ +remove the join drop-in`, text)
	})
}
