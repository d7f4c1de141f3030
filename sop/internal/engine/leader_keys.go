package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/internal/parallel"
	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/sop/internal/observe"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/internal/state/journal"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// A leader key expires a few seconds after the quorum is back, and one observation of a silent host can take
// longer. So the keys are kept beside the steps, from the first one on. recovery.KeyWatch decides what to do.

const keyPollDelay = 500 * time.Millisecond

// A keyKeeper keeps the leader keys of a plan.
type keyKeeper struct {
	run       *run // a lane, whose view is that of the plan
	keys      map[string]*keptKey
	hasQuorum atomic.Bool // it has seen one
}

// A keptKey is the leader key of one scope.
type keptKey struct {
	*recovery.KeyWatch
	pause   plan.PausePatroni
	report  atomic.Pointer[recovery.PatroniReport]
	waiting atomic.Pointer[string] // why it is still kept
	done    chan struct{}

	// These are final once done is closed.
	pausedFor string // why the run pauses the scope; empty if it does not
	failure   error
}

func (k *keptKey) isDone() bool {
	select {
	case <-k.done:
		return true
	default:
		return false
	}
}

// actKeepingKeys is act beside a keyKeeper, if the plan has a key to keep.
func (r *run) actKeepingKeys(ctx context.Context) error {
	state := r.observer.Run()
	state.SkipsWAL.Store(state.OnlyRepairs && len(resumedPrefixes(r.plan)) == 0)
	defer state.SkipsWAL.Store(false)
	r.keeper = r.newKeyKeeper()
	if len(r.keeper.keys) == 0 {
		return r.act(ctx)
	}
	keeping, stop := context.WithCancel(ctx)
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	running.Go(func() { r.keeper.askPatronis(keeping) })
	running.Go(func() { r.keeper.keep(keeping) })

	err := r.act(ctx)
	if err != nil && r.changed.Load() {
		r.keeper.finish(ctx)
	}
	stop()
	running.Wait()
	return r.keeper.outcome(err)
}

func (r *run) newKeyKeeper() *keyKeeper {
	k := &keyKeeper{run: r.newLane(), keys: map[string]*keptKey{}}
	for _, s := range r.plan.Steps() {
		if pause := plan.StepExtrasOf(&s).KeepsKey; pause != nil {
			k.keys[pause.Prefix] = &keptKey{pause: *pause, done: make(chan struct{})}
		}
	}
	if len(k.keys) == 0 {
		return k
	}
	for _, scope := range recovery.ScopesInUse(r.view) {
		if key := k.keys[scope.Prefix]; key != nil {
			key.KeyWatch = scope.WatchKey(r.view)
			key.report.Store(&recovery.PatroniReport{})
			key.waiting.Store(new("the leader key of " + scope.Name() + " has not been read yet"))
		}
	}
	return k
}

func (k *keyKeeper) open() (all []*keptKey) {
	for _, key := range k.keys {
		if !key.isDone() {
			all = append(all, key)
		}
	}
	return all
}

// askPatronis is apart from keep, so that a slow host delays no renewal.
func (k *keyKeeper) askPatronis(ctx context.Context) {
	v := k.run.view
	for wait.Sleep(ctx, keyPollDelay) == nil {
		if !k.hasQuorum.Load() {
			continue
		}
		open := k.open()
		k.run.observer.ForEachHost(ctx, len(open), func(i int) {
			key := open[i]
			h := k.run.observer.AskPatroni(ctx, v, key.Primary.Host, key.Primary.Config)
			key.report.Store(new(key.ReportOf(v, h)))
		}, func(int) {})
	}
}

// keep connects again after any error, because its member may have been restarted.
func (k *keyKeeper) keep(ctx context.Context) {
	for len(k.open()) > 0 && ctx.Err() == nil {
		c, err := k.run.observer.DialQuorum(ctx, k.run.view)
		if err != nil {
			continue
		}
		k.hasQuorum.Store(true)
		for err == nil && len(k.open()) > 0 {
			failures := parallel.Errors(observe.MaxParallelRequests, k.open(), func(key *keptKey) error { return k.tend(ctx, c, key) })
			err = cmp.Or(wait.Sleep(ctx, keyPollDelay), errors.Join(failures...))
		}
		_ = c.Close() // every request has been answered
	}
}

// tend reads the keys of one scope, and acts on them once.
func (k *keyKeeper) tend(ctx context.Context, c observe.Etcd, key *keptKey) error {
	ctx, cancel := context.WithTimeout(ctx, k.run.observer.Deadlines[plan.Calling])
	defer cancel()
	scope, err := observe.ReadScopeKeys(ctx, c, key.pause.Prefix)
	if err != nil {
		return err
	}
	verdict, why := key.Judge(scope.Keys, *key.report.Load(), k.run.observer.Now())
	key.waiting.Store(&why)
	switch verdict {
	case recovery.ReleaseKey:
		key.pausedFor = "" // an attempt to pause may have failed
		close(key.done)
		return nil
	case recovery.IsPaused:
		close(key.done)
		return nil
	}
	renewal := renewIfHalfSpent(ctx, c, clientv3.LeaseID(scope.LeaderLease))
	if verdict == recovery.RenewKey {
		return cmp.Or(renewal, k.updateStatus(ctx, c, key, scope))
	}
	key.pausedFor = why
	key.failure = key.CheckNotOvertaken(scope.Keys)
	err = k.pause(ctx, c, key, scope)
	if plan.IsEtcdError(err, rpctypes.ErrNoSpace, rpctypes.ErrPermissionDenied) { // another attempt would fail too
		key.failure = cmp.Or(key.failure, fmt.Errorf("%s has to be paused, because %s: %w", key.Name(), why, ExplainedError{err}))
	} else if err != nil {
		return err
	}
	close(key.done)
	return nil
}

// renewIfHalfSpent does not renew sooner, because that would delay a failover that has to wait for the expiry.
func renewIfHalfSpent(ctx context.Context, c observe.Etcd, lease clientv3.LeaseID) error {
	if lease == clientv3.NoLease {
		return nil
	}
	left, err := c.Lease().TimeToLive(ctx, lease)
	if err == nil && 2*left.TTL <= left.GrantedTTL {
		_, err = c.Lease().KeepAliveOnce(ctx, lease)
	}
	return err
}

// updateStatus writes only over the value that it has read, because the leader writes that key too.
func (k *keyKeeper) updateStatus(ctx context.Context, c observe.Etcd, key *keptKey, scope view.ScopeKeys) error {
	status, name := key.CurrentStatus(scope.Keys), scope.Prefix+"status"
	if status == "" {
		return nil
	}
	note := fmt.Sprintf("%s gets the position of %s, so that maximum_lag_on_failover counts the rows of the outage", name, key.Primary)
	if err := k.run.record(journal.Record{State: journal.Warned, Note: true, Detail: note}); err != nil {
		return err
	}
	k.run.changed.Store(true)
	isUnchanged := clientv3.Compare(clientv3.Value(name), "=", scope.Keys["status"])
	_, err := c.KV().Txn(ctx).If(isUnchanged).Then(clientv3.OpPut(name, status)).Commit()
	return err
}

// pause waits for no observation, because a replica may be about to take the key.
func (k *keyKeeper) pause(ctx context.Context, c observe.Etcd, key *keptKey, keys view.ScopeKeys) error {
	r := k.run
	rec := journal.Record{State: journal.Recorded, StepID: plan.StepPausePatroni, Title: "pause Patroni of " + key.Name()}
	if err := r.record(journal.RecordWithAction(rec, key.pause)); err != nil {
		return err
	}
	r.changed.Store(true)
	v := view.WithLiveScopes(r.view, []view.ScopeKeys{keys})
	scope, _ := recovery.LiveScope(v, keys.Prefix)
	return editKeys(ctx, c, scope.Scope, scope.ConfigRevision, scope.PauseEdits(v, key.pause))
}

// finish goes on after a step has failed, if the members that were started before it elect a leader.
func (k *keyKeeper) finish(ctx context.Context) {
	r := k.run
	began := r.observer.Now()
	_ = wait.Poll(ctx, keyPollDelay, func() error { // the failure of the step is the result
		timeout := r.observer.Deadlines[plan.Brief]
		if k.hasQuorum.Load() {
			timeout = recovery.CrashRecoveryTime
		}
		if len(k.open()) > 0 && r.observer.Now().Sub(began) < timeout {
			return errors.New("a leader key is still kept")
		}
		return nil
	})
}

// outcome adds the keeper's result to that of the steps.
func (k *keyKeeper) outcome(ofSteps error) error {
	var paused pausedError
	var failed error
	failures := map[string]error{}
	maps.Copy(failures, k.run.keyFailures)
	for _, key := range k.keys {
		switch {
		case key.failure != nil:
			failed, failures[key.pause.Prefix] = PostgresError{key.failure}, key.failure
		case key.pausedFor != "":
			paused = append(paused, key.Name()+" is paused, because "+key.pausedFor)
		}
	}
	if len(paused) == 0 || errors.Is(ofSteps, context.Canceled) {
		return cmp.Or(failed, ofSteps)
	}
	k.run.keyFailures = failures // they must not leave the other scopes paused
	slices.Sort(paused)
	return paused
}

// A pausedError is the setback after which the next plan gives some scopes their primaries by the rule.
type pausedError []string

func (e pausedError) Error() string { return strings.Join(e, "; ") }

func (e pausedError) ruleOut(s *runState) (next string, ok bool) {
	isNew := !slices.Equal(s.pausedForRule, e)
	s.pausedForRule = e
	return "going on under a pause", isNew
}

// runKeyStep waits until the key of a step need not be kept any more, and then for the primary.
func (r *run) runKeyStep(ctx context.Context, s numberedStep, key *keptKey) error {
	began := r.observer.Now()
	var toldAt time.Time
	for !key.isDone() {
		why := *key.waiting.Load()
		if r.observer.Now().Sub(began) > recovery.CrashRecoveryTime+r.timeoutOf(s) {
			return fmt.Errorf("%s: timed out: %s", s.Title, why)
		}
		if r.observer.Now().Sub(toldAt) >= waitRecordInterval {
			toldAt = r.observer.Now()
			if err := r.recordWait(s, why); err != nil {
				return err
			}
		}
		if err := wait.Sleep(ctx, maxPollDelay); err != nil {
			return err
		}
	}
	if key.pausedFor != "" {
		return cmp.Or(key.failure, r.recordEnd(s, journal.Skipped, began)) // see outcome
	}
	if err := r.runWait(ctx, s, r.scopesOf(s.Step).until, began); err != nil {
		return err
	}
	if overtaken := key.CheckNotOvertaken(view.LiveKeysOf(r.view, key.Prefix)); overtaken != nil {
		return r.warn(overtaken.Error())
	}
	return nil
}
