package scenarios

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"syscall"

	"go.yaml.in/yaml/v3"

	"github.com/etcdrill/etcdrill/lab/workload"
)

// workloadCheck fails if the user's own client does.
const workloadCheck = "workload"

// load reads the rate and the mix of the built-in clients.
func (f *scenarioFile) load(n *yaml.Node) {
	p := loadOfScenario()
	positive := func(n *yaml.Node, most int) int {
		if n.Value == "0" {
			f.fail(n, "expected a whole number from 1 to %d", most)
		}
		return f.number(n, most)
	}
	weight := func(w *float64) func(*yaml.Node) {
		return func(n *yaml.Node) { *w = float64(f.number(n, 1000)) }
	}
	f.mapping(n, yamlKeys{
		"rate":    func(n *yaml.Node) { p.Rate = float64(positive(n, 100_000)) },
		"clients": func(n *yaml.Node) { p.Clients = positive(n, 256) },
		"mix": func(n *yaml.Node) {
			errs, m := len(f.errs), workload.Mix{}
			f.mapping(n, yamlKeys{"put": weight(&m.Put), "get": weight(&m.Get), "serializable-get": weight(&m.SerializableGet), "delete": weight(&m.Delete), "txn": weight(&m.Txn)})
			if p.Mix = m; len(f.errs) == errs && (m.Put == 0 || m.Get == 0) {
				f.fail(n, "the checks need writes and reads; give put and get a weight above 0")
			}
		},
	})
	f.extras().load = &p
}

// startWorkload starts the user's own client on the admin host, if the scenario has one.
func (p *scenarioRunner) startWorkload(ctx context.Context, s *executor) error {
	if p.extras().workload == "" {
		return nil
	}
	running, stop := context.WithCancel(ctx)
	var o Outcome
	var err error
	started, ended := make(chan struct{}), make(chan struct{})
	early := false
	go func() {
		defer close(ended)
		spec := shellSpec{line: s.rig.backend.Here(p.extras().workload), dir: p.sc.Dir}
		o, err = s.attendShell(running, s.dir.path("operators", workloadCheck), spec, func(*shellProcess) { close(started) })
		early = running.Err() == nil
	}()
	select {
	case <-started:
	case <-ended:
		if err != nil {
			stop()
			return err
		}
	}
	p.stopWorkload = func() {
		stop()
		<-ended
		stopped := !early && slices.Contains([]int{128 + int(syscall.SIGTERM), 128 + int(syscall.SIGKILL)}, o.Status)
		if err == nil && o.Status != 0 && !stopped {
			err = fmt.Errorf("%s exited with status %d: %s", firstLine(p.extras().workload), o.Status, cmp.Or(lastLines(o.Stdout+o.Stderr), "no output"))
		}
		const most = 16 << 10
		end := func(text string) string { return strings.ToValidUTF8(text[max(0, len(text)-most):], "") }
		s.summary.WorkloadOutput = end(o.Stdout) + end(o.Stderr)
		s.record(ctx, workloadCheck, err)
	}
	return nil
}

// endWorkload stops the user's client, if it was started, and records how it ended.
func (p *scenarioRunner) endWorkload() {
	if stop := p.stopWorkload; stop != nil {
		p.stopWorkload = nil
		stop()
	}
}
