package workload_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/lab/workload"
)

const ms = time.Millisecond

// acks returns a history of acknowledged writes. Each argument lists one client's reply times
// in milliseconds.
func acks(clients ...[]int) *workload.History {
	h := &workload.History{Header: workload.Header{Clients: len(clients)}}
	for c, times := range clients {
		for _, t := range times {
			h.Ops = append(h.Ops, workload.Op{Client: c, Kind: workload.Put, Outcome: workload.OK, Return: time.Duration(t) * ms, Revision: 1})
		}
	}
	return h
}

func TestWriteGap(t *testing.T) {
	two := acks([]int{10, 20, 90}, []int{15, 60, 95})
	for _, row := range []struct {
		name     string
		h        *workload.History
		from, to int
		want     workload.Gap
	}{
		{"over all clients, and the slowest's own", two, 10, 100,
			workload.Gap{Longest: 40 * ms, At: 20 * ms, SlowestClient: 0, SlowestLongest: 70 * ms, Acked: 6}},
		{"the first edge counts", two, 0, 21, workload.Gap{Longest: 10 * ms, At: 0, SlowestClient: 1, SlowestLongest: 15 * ms, Acked: 3}},
		{"the last edge counts", two, 60, 200, workload.Gap{Longest: 105 * ms, At: 95 * ms, SlowestClient: 0, SlowestLongest: 110 * ms, Acked: 3}},
		{"a window without writes is one gap", two, 30, 50, workload.Gap{Longest: 20 * ms, At: 30 * ms, SlowestClient: 0, SlowestLongest: 20 * ms}},
		{"no window", two, 50, 50, workload.Gap{At: 50 * ms}},
		{"nothing at all", acks(nil), 0, 10, workload.Gap{Longest: 10 * ms, SlowestLongest: 10 * ms}},
	} {
		t.Run(row.name, func(t *testing.T) {
			row.want.From, row.want.To = time.Duration(row.from)*ms, time.Duration(row.to)*ms
			require.Equal(t, row.want, workload.WriteGap(row.h, row.want.From, row.want.To))
		})
	}
	// Only acknowledged writes end a gap.
	other := acks([]int{10, 90})
	other.Ops = append(other.Ops,
		workload.Op{Kind: workload.Get, Outcome: workload.OK, Return: 50 * ms, Revision: 1},
		workload.Op{Kind: workload.Put, Outcome: workload.Unknown, Return: 60 * ms},
		workload.Op{Kind: workload.Put, Outcome: workload.Fail, Return: 70 * ms})
	require.Equal(t, 80*ms, workload.WriteGap(other, 10*ms, 90*ms).Longest)
}
