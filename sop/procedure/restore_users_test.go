package procedure_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/crypto/bcrypt"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/datadir"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

func TestRestoreChecksTheLoginsOfTheClients(t *testing.T) {
	hash := func(password string) []byte {
		h, err := bcrypt.GenerateFromPassword([]byte(password), bcrypt.MinCost)
		require.NoError(t, err)
		return h
	}
	for name, c := range map[string]struct {
		users    datadir.Users
		says     string
		addsUser bool
	}{
		"a newer user":     {datadir.Users{"root": hash("root")}, "the snapshot has no user shop", true},
		"a newer password": {datadir.Users{"shop": hash("old")}, "user shop has another password", false},
		"the same login":   {datadir.Users{"shop": hash("hush")}, "", false},
	} {
		t.Run(name, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				loseEtcdAfterSwitchover(g)
				file := g.World.Machines[fake.PgHosts[0]].Files[config.PatroniPath]
				login := "etcd3:\n  username: shop\n"
				file.Content = []byte(strings.Replace(string(file.Content), "etcd3:\n", login, 1))
				p := g.Restore(time.Now())
				p.Snapshot.Auth = true
				p.Snapshot = view.WithSnapshotUsers(p.Snapshot, c.users)
				pl, _, err := g.Operator().Runner.Explain(context.Background(), p)
				require.NoError(t, err)

				shown := strings.Join(pl.Consent.Lines(), "\n")
				require.Contains(t, shown, c.says)
				require.Equal(t, c.says != "", strings.Contains(shown, "user shop"), shown)
				addsUser := false
				for _, s := range pl.Steps() {
					addsUser = addsUser || s.Act == plan.Act(plan.AddClientUser{User: "shop"})
				}
				require.Equal(t, c.addsUser, addsUser)
			})
		})
	}
}
