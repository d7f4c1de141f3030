package execute

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/scenarios/moment"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

// A task is one run of a playbook's task or handler.
type task struct {
	rig.TaskNotice
	result.Window // To is zero while it runs
	hosts         []string
	moment        int // its number among the moments of the run
}

// runningTask returns nil unless a playbook is running.
func (m *scriptMonitor) runningTask() *task {
	if n := len(m.tasks); n > 0 && m.tasks[n-1].To.IsZero() {
		return &m.tasks[n-1]
	}
	return nil
}

// noteTask follows the playbook, and injects the faults that start at a task.
func (m *scriptMonitor) noteTask(ctx context.Context, held *rig.Held, notice rig.TaskNotice, at time.Time) {
	running, lab := m.runningTask(), m.executor.Rig
	address := lab.Address(notice.Host)
	if running != nil && running.Run == notice.Run {
		if !slices.Contains(running.hosts, address) { // several hosts may delegate to one
			running.hosts = append(running.hosts, address)
		}
		return
	}
	if running != nil {
		running.To = at
	}
	if notice.Kind == rig.PlaybookEnds {
		return
	}
	target := ""
	if slices.Contains(lab.Backend.Hosts(), address) {
		target = address
	}
	m.passAs(ctx, held, moment.TaskStep(notice.Name), notice.Name, target)
	begun := task{TaskNotice: notice, Window: result.Window{From: at}, hosts: []string{address}, moment: m.moments}
	m.tasks = append(m.tasks, begun)
}

// taskSteps are the tasks as the steps of a report.
func (m *scriptMonitor) taskSteps(end time.Time) (steps []stepWindow) {
	for _, t := range m.tasks {
		steps = append(steps, stepWindow{
			id:     plan.StepID(moment.TaskStep(t.Name)),
			title:  fmt.Sprintf("%s %q", t.Kind, t.Name),
			host:   strings.Join(t.hosts, ", "),
			state:  journal.Done,
			Window: result.Window{From: result.Earlier(t.From, end), To: result.Earlier(cmp.Or(t.To, end), end)},
		})
	}
	return steps
}
