package diagnose_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
)

// The fake replica has received WAL up to 5000 (0/1388), where the primary is, and has replayed it up to 4000 (0/FA0).
func TestReplicaThatCannotFollowItsPrimary(t *testing.T) {
	testenv.Slow(t)
	const rejected = "LOG:  record with incorrect prev-link 0/21 at 0/FA0\n"
	notStreaming := []string{`"streaming"`, `""`}
	ahead := []string{`"replayed_location":4000`, `"replayed_location":6000`}
	for name, row := range map[string]struct {
		replies []string // pairs of old and new text
		log     string
		seen    string // empty if it is not stuck
	}{
		"it is ahead of the primary":     {replies: ahead, seen: "has replayed WAL up to 0/1770"},
		"it rejects the primary's WAL":   {replies: notStreaming, log: rejected + rejected, seen: "invalid record at 0/FA0"},
		"it is only behind":              {},
		"it has only lost its stream":    {replies: notStreaming},
		"it streams after those errors":  {log: rejected + rejected},
		"it has just begun to stream":    {replies: []string{`"received_location":5000`, `"received_location":3000`}},
		"it is on an earlier timeline":   {replies: append([]string{`"timeline":1`, `"timeline":0`}, ahead...)},
		"the primary was read before it": {replies: append([]string{`"received_location":5000`, `"received_location":7000`}, ahead...)},
	} {
		t.Run(name, func(t *testing.T) {
			inClientSite(t, func(c *remedyCase, _ *fake.Postgres) {
				c.amend(func(_ string, q host.Question, f *host.Facts) {
					for url, reply := range f.HTTP {
						reply.Body = []byte(strings.NewReplacer(row.replies...).Replace(string(reply.Body)))
						f.HTTP[url] = reply
					}
					for _, s := range q.Services {
						f.Services = map[string]host.ServiceState{s.Name: {Logs: []host.Log{{Source: host.JournalLog, Text: row.log}}}}
					}
				}, fake.PgHosts[1])
				d, isFound := diagnosesByID(c.status())["postgres-replica-stuck"]
				require.Equal(t, row.seen != "", isFound)
				if isFound {
					require.Contains(t, textfmt.Strings(d.Evidence)[0], row.seen)
					require.Contains(t, d.Choices[0].Commands[0], "reinit pg-test pg-test-2 --force")
					require.NotEmpty(t, d.Choices[0].OnlyIf)
					require.NotEmpty(t, d.Choices[0].Loses)
				}
			})
		})
	}
}

func TestReplicaThatStreamsWithAnotherHistory(t *testing.T) {
	for forkedEarly, isDiverged := range map[int]bool{8: true, 0: false} {
		inClientSite(t, func(c *remedyCase, pg *fake.Postgres) {
			pg.Timeline = 2
			c.World.Machines[fake.PgHosts[1]].Patroni.ForkedEarly = forkedEarly
			d, isFound := diagnosesByID(c.status())["postgres-replica-stuck"]
			require.Equal(t, isDiverged, isFound)
			if isFound {
				require.Contains(t, textfmt.Strings(d.Evidence)[0], "00000002.history leaves timeline 1 at 0/1380")
				require.Contains(t, d.Choices[0].Commands[0], "reinit pg-test pg-test-2 --force")
			}
		})
	}
}
