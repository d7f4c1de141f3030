package execute

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/scenarios/judge/rules"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
)

// A userWorkload runs the instances of a user's own client. It implements fault.Instances.
type userWorkload struct {
	ex        *Executor
	injector  *Injector
	command   string
	options   scenario.WorkloadOptions
	instances []*instance
	key       *keyWriter // nil without a key

	ready, recovered time.Time
	doubts           map[string]error // see judge.WorkloadEnd

	stop    context.CancelFunc // nil unless it runs
	running sync.WaitGroup
}

func newUserWorkload(ex *Executor, sc scenario.Scenario, k *Injector) *userWorkload {
	w := &userWorkload{ex: ex, injector: k, command: sc.Workload, options: sc.WorkloadOptions.WithDefaults(), doubts: map[string]error{}}
	w.options.Dir = cmp.Or(w.options.Dir, sc.Dir)
	if w.options.Key != "" {
		w.key = &keyWriter{ex: ex, key: w.options.Key, template: w.options.Value}
	}
	patterns := compilePatterns(w.options)
	for _, name := range sc.InstanceHosts() {
		w.instances = append(w.instances, &instance{name: name, patterns: patterns, onExit: w.options.OnExit, key: w.key})
	}
	return w
}

// start starts the instances, and waits until they are ready.
func (w *userWorkload) start(ctx context.Context) error {
	running, stop := context.WithCancel(ctx)
	w.stop = stop
	if w.key != nil {
		if err := w.key.begin(ctx); err != nil {
			return err
		}
		w.running.Go(func() { w.key.keepWriting(running) })
	}
	for _, in := range w.instances {
		spec, err := w.shellSpec(in)
		if err != nil {
			return err
		}
		if err := in.start(running, w.ex, spec); err != nil {
			return err
		}
		w.running.Go(func() { in.supervise(running, w.ex, spec) })
	}
	return w.awaitReady(ctx)
}

func (w *userWorkload) shellSpec(in *instance) (rig.ShellSpec, error) {
	spec, err := w.ex.completeShell(rig.ShellSpec{Line: w.ex.Rig.Backend.Here(w.command), Dir: w.options.Dir, Instance: in.name})
	spec.Env["ETCDRILL_INSTANCE"] = in.name
	if lab := w.ex.Rig.Lab; lab != nil {
		in.address = lab.Info().Addresses[in.name][0].String()
		spec.Env["ETCDRILL_ADDRESS"] = in.address
	}
	return spec, err
}

// Hosts implements fault.Instances.
func (w *userWorkload) Hosts() (names []string) {
	for _, in := range w.instances {
		names = append(names, in.name)
	}
	return names
}

// Acting implements fault.Instances.
func (w *userWorkload) Acting() string {
	return slices.MaxFunc(w.instances, func(a, b *instance) int { return a.lastLed().Compare(b.lastLed()) }).name
}

// Signal implements fault.Instances.
func (w *userWorkload) Signal(host string, sig syscall.Signal) error {
	return w.instances[slices.Index(w.Hosts(), host)].signal(sig)
}

// Notify implements fault.Instances.
func (w *userWorkload) Notify(ctx context.Context) error {
	if w.key == nil {
		return rig.Pause(ctx, w.options.Lease/2) // a client renews its lease in that time
	}
	const burst = 20 // more bytes than a client's other requests bring meanwhile
	value := w.key.write(ctx, burst)
	waiting, stop := w.ex.Meter.WithTimeout(ctx, time.Second) // one that polls, or has a fault, is not waited for
	defer stop()
	for slices.ContainsFunc(w.instances, func(in *instance) bool { return !in.hasSeen(value) }) {
		if rig.Pause(waiting, 10*time.Millisecond) != nil {
			break
		}
	}
	return ctx.Err()
}

// renewCertificates gives the instances a new CA, as a site's configuration management would.
func (w *userWorkload) renewCertificates(ctx context.Context) error {
	if w == nil || w.stop == nil {
		return nil
	}
	for _, in := range w.instances {
		err := w.ex.Rig.RenewCertificate(ctx, in.currentProcess(), w.ex.Members)
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // its files are gone if it has exited
			return fmt.Errorf("%w: renew the certificate of %s: %w", rig.ErrInfrastructure, in.name, err)
		}
	}
	return nil
}

// record returns what has happened so far.
func (w *userWorkload) record() judge.WorkloadEnd {
	r := rules.WorkloadRecord{
		Ready: w.ready, Recovered: w.recovered, Writes: w.key.acknowledged(),
		StepsDown: w.options.Follower != "", Lease: w.options.Lease, Within: w.options.Within,
	}
	wounds := w.injector.wounds() // first, because it waits for a fault that is being injected
	for _, in := range w.instances {
		r.Instances = append(r.Instances, rules.InstanceRecord{Name: in.name, Events: in.eventsSoFar()})
	}
	r.End, r.Stalls = time.Now(), w.ex.Meter.Stalls()
	for i := range r.Instances {
		in := &r.Instances[i]
		for _, wound := range wounds {
			during := result.Window{From: wound.Struck, To: cmp.Or(wound.Mended, r.End)}
			if slices.Contains(wound.PausedInstances(), in.Name) {
				in.Pauses = append(in.Pauses, during)
			}
			if slices.Contains(wound.PartitionedInstances(), in.Name) {
				in.Partitions = append(in.Partitions, during)
			}
		}
	}
	return judge.WorkloadEnd{WorkloadRecord: r, Doubts: maps.Clone(w.doubts)}
}

// StopWorkload ends the user's client, saves its output, and returns what it has done.
func (ex *Executor) StopWorkload(context.Context) (judge.WorkloadEnd, bool) {
	w := ex.workload
	if w == nil || w.stop == nil {
		return judge.WorkloadEnd{}, false
	}
	end := w.record()
	w.stop()
	w.stop = nil
	w.running.Wait()
	var saved []result.Instance
	for i, in := range w.instances {
		saved = append(saved, result.Instance{
			Name: in.name, Address: in.address, Lines: in.lines.all(), Runs: in.runs, Terms: end.Terms(end.Instances[i]),
		})
		events := end.Instances[i].Events
		end.Instances[i].Events = append(events, in.crashesAfter(len(events))...)
		ex.noteLimit(in.limit)
		if in.err != nil {
			result.Blame(ex.Summary, result.Infra, "%s: %v", in.name, in.err)
		}
	}
	ex.Summary.WorkloadOutput = endOfOutput(saved)
	if err := result.WriteJSON(ex.Dir.Path(result.WorkloadFile), saved); err != nil {
		result.Blame(ex.Summary, result.Infra, "%v", err)
	}
	return end, true
}

// endOfOutput returns the last lines of each instance.
func endOfOutput(all []result.Instance) string {
	const most = 50
	var b strings.Builder
	for _, in := range all {
		for _, line := range in.Lines[max(0, len(in.Lines)-most):] {
			if len(all) > 1 {
				b.WriteString(in.Name + ": ")
			}
			b.WriteString(line.Text + "\n")
		}
	}
	return b.String()
}
