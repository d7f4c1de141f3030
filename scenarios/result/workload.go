package result

import (
	"errors"
	"io/fs"
	"time"

	"github.com/etcdrill/etcdrill/scenarios/result/report"
)

// WorkloadFile has the Instances of a run with a user's own client.
const WorkloadFile = "workload.json"

// An Instance is one copy of a user's own client.
type Instance struct {
	Name    string        `json:"name"`
	Address string        `json:"address,omitempty"` // empty on a container lab
	Runs    []InstanceRun `json:"runs"`
	Terms   []Window      `json:"terms,omitempty"` // in which it acted as the leader
	Lines   []OutputLine  `json:"lines"`
}

// An InstanceRun is one process of an Instance.
type InstanceRun struct {
	Began   time.Time `json:"began"`
	Ended   time.Time `json:"ended"`
	Status  int       `json:"status"`
	Stopped bool      `json:"stopped,omitempty"` // by the lab, at the end
	Failed  bool      `json:"failed,omitempty"`  // the scenario does not allow that exit
}

// reportedInstances is empty for a run without a workload, and for those of earlier releases.
func (d Dir) reportedInstances() (all []report.Instance, err error) {
	var saved []Instance
	if err := d.Read(WorkloadFile, &saved); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, in := range saved {
		shown := report.Instance{Name: in.Name, Address: in.Address}
		for _, run := range in.Runs {
			shown.Runs = append(shown.Runs, report.InstanceRun{From: run.Began, To: run.Ended, Status: run.Status, Stopped: run.Stopped, Failed: run.Failed})
		}
		for _, term := range in.Terms {
			shown.Terms = append(shown.Terms, report.Span(term))
		}
		for _, line := range in.Lines {
			shown.Lines = append(shown.Lines, report.OutputLine(line))
		}
		all = append(all, shown)
	}
	return all, nil
}
