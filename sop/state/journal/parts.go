package journal

import "slices"

// SplitRuns returns the runs in one journal. The built-in procedures that a runbook has called count as runs of
// their own, so that they are resumed and given up as if they had been typed. They come after the runbook's.
func SplitRuns(records []Record) History {
	var own []Record
	var called History
	for i, r := range records {
		switch {
		case r.Procedure == records[0].Procedure:
			own = append(own, r)
		case r.Procedure != records[i-1].Procedure, records[i-1].State == Finished:
			called = append(called, []Record{r})
		default:
			last := len(called) - 1
			called[last] = append(called[last], r)
		}
	}
	return slices.Insert(called, 0, own)
}
