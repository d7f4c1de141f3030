package execute

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/scenarios/moment"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
)

// A script begins with a disaster if the commands of before have left a cluster that does not work, or
// if the faults at its start take the quorum away until the script acts.

// mayBeginWithDisaster reports whether the lab has to record the keys until the script begins.
func (p *scenarioRunner) mayBeginWithDisaster() bool {
	mayBreak := len(p.sc.Start.Before) > 0 || slices.ContainsFunc(p.sc.Strikes, lastsFromStart)
	return p.scope.IsScript && p.hasLoad() && mayBreak
}

func lastsFromStart(k scenario.Strike) bool {
	return k.At == moment.At{} && k.For == 0
}

// recordKeys is called before each command of before.
func (p *scenarioRunner) recordKeys(ctx context.Context, ex *Executor) {
	if p.scope.IsScript {
		ex.RecordKeys(ctx) // the script's invocation notices a disaster
	}
}

// noteDisaster is called after the faults at the start, just before the script.
func (p *scenarioRunner) noteDisaster(ctx context.Context, ex *Executor) error {
	defer ex.StopRecordingKeys()
	halted, damaged := p.injector.lastingHarm()
	if ex.Load != nil && ex.HasQuorumWithout(halted) {
		return nil
	}
	dial, err := ex.Rig.Dial(embedded.Client)
	if err != nil {
		return err
	}
	if ex.RecordDisaster(ctx, dial, damaged); ex.Disaster.KeepsLoad {
		return nil
	}
	if err := ex.discardLoad(); err != nil {
		return err
	}
	return ex.startLoadLater(ctx, dial)
}

// lastingHarm returns the hosts whose members stay down because of the faults at the start, and those
// among them whose data is damaged.
func (k *Injector) lastingHarm() (halted, damaged []string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, p := range k.strikes {
		if p.wound == nil || !lastsFromStart(p.Strike) || p.wound.Returns() || !p.wound.Effects().LosesVote {
			continue
		}
		if halted = append(halted, p.wound.Hosts...); p.Fault.Band() == fault.Disk {
			damaged = append(damaged, p.wound.Hosts...)
		}
	}
	return halted, damaged
}

// noteRecovery ends the damage of the faults at the start. The script answers for later outages.
func (k *Injector) noteRecovery(at time.Time) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, p := range k.strikes {
		if lastsFromStart(p.Strike) {
			p.replaced = at
		}
	}
}

// discardLoad ends the load, whose history says nothing about the cluster that a script will build.
func (ex *Executor) discardLoad() error {
	if ex.Load == nil {
		return nil
	}
	ex.cancelLoad()
	if ex.LeaseHolder != nil {
		ex.LeaseHolder.Stop()
	}
	_, _ = ex.Load.Stop() // the file is removed
	ex.Load, ex.LeaseHolder = nil, nil
	return os.Remove(ex.Dir.Path(result.HistoryFile))
}

// A pendingLoad starts as soon as the cluster works again.
type pendingLoad struct {
	endpoints   func() []string
	scriptEnded chan struct{}
	done        chan struct{} // closed when the fields below are set

	load *workload.Load
	err  error
}

func (ex *Executor) startLoadLater(ctx context.Context, probe workload.Dial) error {
	ctx, ex.cancelLoad = context.WithCancel(ctx)
	spec, err := ex.loadSpec(ctx)
	if err != nil {
		return err
	}
	spec.Prefix, spec.StartWithin = judge.RecoveredLoadPrefix, 24*time.Hour // awaitLoad has the limit
	log, err := workload.CreateLog(ex.Dir.Path(result.HistoryFile))
	if err != nil {
		return err
	}
	pending := &pendingLoad{endpoints: spec.Endpoints, scriptEnded: make(chan struct{}), done: make(chan struct{})}
	ex.pending = pending
	disaster := *ex.Disaster
	go func() {
		defer close(pending.done)
		judge.AwaitService(ctx, disaster, ex.Rig, probe, pending.scriptEnded)
		pending.load, pending.err = workload.Start(ctx, spec, log)
	}()
	return nil
}

// adoptLoad makes a pending load the executor's if it has started, and otherwise gives it up.
func (ex *Executor) adoptLoad() error {
	pending := ex.pending
	if pending == nil {
		return nil
	}
	ex.pending = nil
	select {
	case <-pending.done:
		if ex.Load = pending.load; ex.Load != nil {
			return nil
		}
	default:
	}
	ex.cancelLoad()
	<-pending.done
	if ex.Load = pending.load; ex.Load != nil { // it has started just now, and its calls were cancelled
		return errors.Join(context.DeadlineExceeded, ex.discardLoad())
	}
	return errors.Join(pending.err, os.Remove(ex.Dir.Path(result.HistoryFile)))
}

// awaitLoad waits until the pending load has run on the recovered cluster for a moment.
func (ex *Executor) awaitLoad(ctx context.Context) error {
	pending, began := ex.pending, time.Now()
	close(pending.scriptEnded)
	waiting, stop := ex.Meter.WithTimeout(ctx, startLimit)
	defer stop()
	select {
	case <-pending.done:
	case <-waiting.Done():
	}
	if err := ex.adoptLoad(); err != nil {
		return ex.Meter.Excuse(fmt.Errorf("%w: clients are not served: %w", fault.ErrBroken, err), began, startLimit/2)
	}
	if ex.usesGateway {
		if err := ex.HoldLease(ctx, pending.endpoints); err != nil {
			return err
		}
	}
	return rig.Pause(ctx, QuietWindow)
}

var backupWords = regexp.MustCompile(`(?i)snapshot|backup|restor|\.db\b`)

func mentionsBackup(sc scenario.Scenario) bool {
	text := strings.Join(commandTexts(sc, func(string, string) bool { return true }), "\n")
	return sc.Start.Snapshot != "" || backupWords.MatchString(text)
}
