package dcs_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/pgdata"
)

// healthyKeys are in the format of Patroni 4.0, after one failover.
func healthyKeys() dcs.Keys {
	return dcs.Keys{
		"initialize": "7590000000000000000",
		"leader":     "b",
		"config":     `{"ttl":20,"loop_wait":"3","synchronous_mode":"quorum"}`,
		"members/a":  `{"api_url":"http://db-a:8008/patroni","state":"running","role":"replica","replication_state":"streaming"}`,
		"members/b":  `{"api_url":"https://[fd00::2]:8008/patroni","state":"running","role":"master","xlog_location":90,"timeline":2}`,
		"status":     `{"optime":90,"retain_slots":["a","b"]}`,
		"sync":       `{"leader":"b","quorum":0,"sync_standby":"a,c"}`,
		"failover":   `{"leader":"b","member":"a","scheduled_at":"2027-01-05T02:00:00+00:00"}`,
		"history":    `[[1,70,"no recovery target specified","2027-01-04T01:02:03.5+00:00","b"],[2,80,"promoted"]]`,
		"failsafe":   `{"a":"http://db-a:8008/patroni"}`,
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func TestKeysOfAHealthyCluster(t *testing.T) {
	keys := healthyKeys()
	require.Empty(t, keys.Undecodable())
	require.True(t, keys.ArePatronis())
	require.Equal(t, []string{"a", "b"}, keys.MemberNames())

	leader := must(keys.Member(keys.Leader()))
	require.Equal(t, dcs.RolePrimary, leader.Role, "a primary was called master")
	require.Equal(t, "fd00::2", leader.Address())
	require.Equal(t, pgdata.LSN(90), leader.Position)

	config := must(keys.Config())
	require.True(t, config.IsSynchronous())
	require.Equal(t, dcs.Timing{TTL: 20 * time.Second, LoopWait: 3 * time.Second, RetryTimeout: 10 * time.Second}, config.Timing())
	require.Equal(t, dcs.Status{Position: 90, RetainedSlots: []string{"a", "b"}}, must(keys.Status()))
	require.Equal(t, []string{"a", "c"}, must(keys.Sync()).StandbyNames())
	require.Equal(t, dcs.Failover{Leader: "b", Candidate: "a", ScheduledAt: "2027-01-05T02:00:00+00:00"}, must(keys.Failover()))
	require.Equal(t, map[string]string{"a": "db-a"}, must(keys.Failsafe()))

	history := must(keys.History())
	require.Len(t, history, 2)
	require.Equal(t, pgdata.Fork{From: 1, At: 70}, history[0].Fork)
	require.Equal(t, 2027, history[0].Time.Year())
	require.True(t, history[1].Time.IsZero())
}

func TestAnUndecodableKeyIsNotAnAbsentOne(t *testing.T) {
	for _, name := range []string{"config", "members/a", "status", "sync", "failover", "history", "failsafe"} {
		keys := healthyKeys()
		delete(keys, name)
		require.Empty(t, keys.Undecodable(), "without %s", name)

		for _, value := range []string{healthyKeys()[name][:9], `"text"`, `[1]`} {
			keys[name] = value
			invalid := keys.Undecodable()
			require.Len(t, invalid, 1, "%s is %s", name, value)
			require.ErrorContains(t, invalid[0], "the key "+name+" cannot be decoded")
		}
	}
}

func TestWhatPatroniLeavesAfterASwitchoverIsNoRequest(t *testing.T) {
	for _, value := range []string{"", "{}"} {
		require.False(t, must(dcs.Keys{"failover": value}.Failover()).IsPending())
	}
}

func TestKeysOfAnotherProgram(t *testing.T) {
	require.False(t, dcs.Keys{"initialize": "yes", "members/a": `{"port":1}`, "members/b": "text"}.ArePatronis())
	require.True(t, dcs.Keys{"initialize": "", "members/a": healthyKeys()["members/a"]}.ArePatronis(), "during a bootstrap")
}

func TestByPrefix(t *testing.T) {
	require.Equal(t,
		map[string]dcs.Keys{"/db/shop/": {"leader": "a", "members/a": "{}"}, "/db/citus/1/": {"leader": "b"}},
		dcs.ByPrefix(map[string]string{"/db/shop/leader": "a", "/db/shop/members/a": "{}", "/db/citus/1/leader": "b"}))
}
