package monitor

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/scenarios/internal/quorum"
)

func TestRefusedConnectionsMakeOneStop(t *testing.T) {
	began := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	m := &Recorder{open: map[openStop]int{}}
	for _, after := range []time.Duration{time.Second, 4 * time.Second} {
		m.note(probe{memberReport: memberReport{from: "A"}, sent: began.Add(after), refused: true}, began.Add(after))
	}
	span := quorum.Span{From: began.Add(time.Second), To: began.Add(4*time.Second + probeEvery)}
	require.Equal(t, []quorum.Stop{{Span: span, Host: "A"}}, m.Stops)
}
