package execute

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
)

func TestWhenALimitOfTheLabVoidsTheVerdict(t *testing.T) {
	met := time.Now()
	outageFrom := func(before time.Duration) []result.Outage {
		return []result.Outage{{Began: met.Add(-before), Seconds: 5}}
	}
	for name, c := range map[string]struct {
		optional  bool
		outages   []result.Outage
		was, want result.Verdict
	}{
		"an ignored program":            {was: result.Pass, want: result.Unknown},
		"an ignored kernel setting":     {optional: true, was: result.Pass, want: result.Pass},
		"a kernel setting, and harm":    {optional: true, was: result.Violation, want: result.Unknown},
		"an outage that it may prolong": {outages: outageFrom(time.Second), was: result.Violation, want: result.Unknown},
		"an outage that was over":       {outages: outageFrom(time.Minute), was: result.Violation, want: result.Violation},
	} {
		ex := &Executor{Evidence: judge.Evidence{Summary: &result.Summary{Verdict: c.was, Outages: c.outages}}}
		ex.noteLimit(labLimit{Limit: rig.Limit{What: "this", Optional: c.optional}, lab: rig.ContainerLab, at: met})
		ex.voidIfLimited()
		require.Equal(t, c.want, ex.Summary.Verdict, name)
	}
}
