// These tests show package etcdtest. Copy them into your own module, or run them here:
//
//	go test ./cmd/etcdtest/_examples
package examples

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/cmd/etcdtest"
	"github.com/etcdrill/etcdrill/scenarios"
)

// put writes a key, and gives up after two seconds.
func put(ctx context.Context, client *clientv3.Client) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	_, err := client.Put(ctx, "greeting", "hello")
	return err
}

func TestOnlyTheMajorityAcceptsWrites(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	c := etcdtest.Start(t)

	leader, err := c.Leader(ctx)
	require.NoError(t, err)
	config, err := c.ClientConfig(leader)
	require.NoError(t, err)
	pinned, err := clientv3.New(config)
	require.NoError(t, err)
	defer pinned.Close()

	require.NoError(t, c.Inject(ctx, "isolate:leader"))
	require.Error(t, put(ctx, pinned))
	require.Eventually(t, func() bool { return put(ctx, c.Client()) == nil }, time.Minute, 100*time.Millisecond)

	require.NoError(t, c.Heal(ctx))
	require.Eventually(t, func() bool { return put(ctx, pinned) == nil }, time.Minute, 100*time.Millisecond)
}

func TestAddMemberResumesOnATwin(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	c := etcdtest.Start(t, etcdtest.WithInventory("testdata/pigsty.yml"), etcdtest.WithSpares(1))
	require.NoError(t, put(ctx, c.Client()))
	host := c.Spares()[0]

	outcome, err := c.Run(ctx, "addMember", host, "-fault=kill-operator@promote")
	require.Error(t, err)
	require.True(t, outcome.Killed, err)
	_, err = c.Run(ctx, "addMember", host)
	require.NoError(t, err)

	require.Contains(t, c.Members(), host)
	require.Len(t, c.Client().Endpoints(), 4)
	got, err := c.Client().Get(ctx, "greeting")
	require.NoError(t, err)
	require.Equal(t, "hello", string(got.Kvs[0].Value))
}

func TestScenarioWithOwnCheck(t *testing.T) {
	t.Parallel()
	faults, err := scenarios.ParseFaults("pause:follower@promote+1s", "addMember")
	require.NoError(t, err)
	fourVoters := scenarios.NewInspection("four-voters", func(ctx context.Context, c *scenarios.Cluster) error {
		list, err := c.Client().MemberList(ctx)
		if err == nil && len(list.Members) != 4 {
			err = fmt.Errorf("there are %d members", len(list.Members))
		}
		return err
	})

	result := etcdtest.RunScenario(t, scenarios.Scenario{
		Name:        "add-with-a-paused-follower",
		Suites:      []string{"payments"},
		Start:       scenarios.Start{Spares: 1},
		Procedure:   "addMember 10.10.10.13",
		Strikes:     faults,
		Ending:      scenarios.Ending{Statuses: []int{0, 1, 4}, Then: []string{"AGAIN"}},
		Inspections: []scenarios.Inspection{fourVoters},
	})
	require.Contains(t, result.Summary.Checks, scenarios.Finding{Checker: "four-voters", Verdict: scenarios.Pass})
	require.Zero(t, result.Summary.LostWrites)
}
