package runner

import (
	"fmt"
	"path/filepath"

	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/result/report"
)

// writeIndex writes a page beside the run directories that links to their reports, what
// did not pass first. It returns its path, or "" if there are not several reports.
func (res *SuiteResult) writeIndex(spec SuiteSpec) (string, error) {
	index := report.Index{Name: "scenarios " + spec.Pattern + ShardLabel(spec.Shard), Verdict: string(res.Verdict), Sentence: res.counts()}
	var dirs []string
	for _, verdict := range []result.Verdict{result.Violation, result.Unknown, result.Infra, result.Pass, result.Skipped} {
		for _, r := range res.Results {
			if r.Verdict != verdict {
				continue
			}
			e := report.Entry{
				Name: r.Scenario.Name, Verdict: string(verdict), Reason: FirstReason(r),
				Seconds: r.Seconds, GapMS: r.Summary.MaxWriteGapMS, Acked: r.Summary.AckedWrites, Lost: r.Summary.LostWrites,
			}
			if r.Dir != "" {
				e.Dir, dirs = filepath.Base(r.Dir), append(dirs, r.Dir)
			}
			index.Entries = append(index.Entries, e)
		}
	}
	if len(dirs) < 2 {
		return "", nil
	}
	name := "index.html"
	if spec.Shard.Count > 1 {
		name = fmt.Sprintf("index-%d-of-%d.html", spec.Shard.Index, spec.Shard.Count)
	}
	path := filepath.Join(filepath.Dir(dirs[0]), name)
	return path, result.WritePage(path, index.WriteHTML)
}
