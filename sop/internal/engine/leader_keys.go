package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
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
	earlier   []view.KeptKey // those that earlier runs have abandoned
	hasQuorum atomic.Bool    // it has seen one
	isEnding  atomic.Bool    // the run was interrupted, so a pause has to take the place of each key
}

// A keptKey is the leader key of one scope.
type keptKey struct {
	*recovery.KeyWatch
	pause   plan.PausePatroni
	report  atomic.Pointer[recovery.PatroniReport]
	waiting atomic.Pointer[string] // why it is still kept
	done    chan struct{}

	// These are final once done is closed, or the keeper has stopped.
	pausedFor   string // why the run pauses the scope; empty if it does not
	failure     error
	cannotPause bool      // etcd or the gate has refused the pause for good
	expiresAt   time.Time // of the key's lease; zero until that was read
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
	state.SkipsWAL.Store(r.stepsNeedNoWAL())
	defer state.SkipsWAL.Store(false)
	r.keeper = r.newKeyKeeper()
	if len(r.keeper.keys) == 0 {
		return r.act(ctx)
	}
	r.keeper.earlier = r.observer.StateDir().ReadKeptKeys()
	r.keeper.recordAbandonedKeys()
	keeping, stop := context.WithCancel(context.WithoutCancel(ctx)) // it outlasts an interrupt
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	running.Go(func() { r.keeper.askPatronis(keeping) })
	running.Go(func() { r.keeper.keep(keeping) })

	err := r.act(ctx)
	mayHaveQuorum := r.changed.Load() || r.keeper.run.view.Votes().HasQuorum()
	if mayHaveQuorum {
		r.keeper.finish(ctx, err)
	}
	stop()
	running.Wait()
	r.keeper.recordAbandonedKeys()
	if mayHaveQuorum {
		r.result.rowsAtRisk = r.keeper.risks()
	}
	if r.keeper.isEnding.Load() {
		r.observePauses(ctx)
	}
	return r.keeper.outcome(ctx, err)
}

// stepsNeedNoWAL reports whether the run is a repair that chooses no primary after its plan.
func (r *run) stepsNeedNoWAL() bool {
	return r.observer.Run().OnlyRepairs && len(resumedPrefixes(r.plan)) == 0
}

func (r *run) newKeyKeeper() *keyKeeper {
	k := &keyKeeper{run: r.newLane(), keys: map[string]*keptKey{}}
	k.run.isKeeper = true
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
	for len(k.open()) > 0 {
		if c, err := k.run.observer.DialQuorum(ctx, k.run.view); err == nil {
			k.hasQuorum.Store(true)
			k.keepThrough(ctx, c)
			_ = c.Close() // every request has been answered
		}
		if ctx.Err() != nil {
			return
		}
	}
}

// keepThrough tends the keys on one connection, until none is left or a request fails.
func (k *keyKeeper) keepThrough(ctx context.Context, c observe.Etcd) {
	tend := func(key *keptKey) error { return k.tend(ctx, c, key) }
	for len(k.open()) > 0 {
		failures := parallel.Errors(observe.MaxParallelRequests, k.open(), tend)
		if cmp.Or(wait.Sleep(ctx, keyPollDelay), errors.Join(failures...)) != nil {
			return
		}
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
	renewal := k.renewIfHalfSpent(ctx, c, key, clientv3.LeaseID(scope.LeaderLease))
	switch {
	case verdict == recovery.PauseNow:
		return k.pause(ctx, c, key, scope, why)
	case k.isEnding.Load():
		return k.pause(ctx, c, key, scope, "the run was interrupted")
	}
	return cmp.Or(renewal, k.updateStatus(ctx, c, key, scope))
}

// renewIfHalfSpent does not renew sooner, because that would delay a failover that has to wait for the expiry.
func (k *keyKeeper) renewIfHalfSpent(ctx context.Context, c observe.Etcd, key *keptKey, lease clientv3.LeaseID) error {
	now := k.run.observer.Now()
	if lease == clientv3.NoLease {
		key.expiresAt = now // the key is gone
		return nil
	}
	left, err := c.Lease().TimeToLive(ctx, lease)
	if err != nil {
		return err
	}
	key.expiresAt = now.Add(time.Duration(left.TTL) * time.Second)
	if 2*left.TTL > left.GrantedTTL {
		return nil
	}
	if _, err = c.Lease().KeepAliveOnce(ctx, lease); err == nil {
		key.expiresAt = now.Add(time.Duration(left.GrantedTTL) * time.Second)
	}
	return err
}

// updateStatus writes only over the value that it has read, because the leader writes that key too.
func (k *keyKeeper) updateStatus(ctx context.Context, c observe.Etcd, key *keptKey, scope view.ScopeKeys) error {
	status := key.CurrentStatus(scope.Keys)
	if status == "" {
		return nil
	}
	name := scope.Prefix + "status"
	s := plan.Step{
		ID:    plan.StepWaitPrimary,
		Title: "correct the position of " + key.Name(),
		Act:   plan.CorrectLeaderPosition{Prefix: scope.Prefix},
	}
	return k.write(ctx, s, func() error {
		k.note(fmt.Sprintf("%s gets the position of %s, so that maximum_lag_on_failover counts the rows of the outage",
			name, key.Primary))
		isUnchanged := clientv3.Compare(clientv3.Value(name), "=", scope.Keys["status"])
		_, err := c.KV().Txn(ctx).If(isUnchanged).Then(clientv3.OpPut(name, status)).Commit()
		return err
	})
}

// pause waits for no observation, because a replica may be about to take the key. It returns an error if
// another attempt may succeed.
func (k *keyKeeper) pause(ctx context.Context, c observe.Etcd, key *keptKey, keys view.ScopeKeys, why string) error {
	key.pausedFor = why
	key.failure = key.CheckNotOvertaken(keys.Keys)
	s := plan.Step{ID: plan.StepPausePatroni, Title: "pause Patroni of " + key.Name(), Act: key.pause}
	err := k.write(ctx, s, func() error {
		v := view.WithLiveScopes(k.run.view, []view.ScopeKeys{keys})
		scope, _ := recovery.LiveScope(v, keys.Prefix)
		return editKeys(ctx, c, scope.Scope, scope.ConfigRevision, scope.PauseEdits(v, key.pause))
	})
	switch {
	case errors.Is(err, observe.ErrLockLost), plan.IsEtcdError(err, rpctypes.ErrNoSpace, rpctypes.ErrPermissionDenied):
		key.cannotPause = true
		key.failure = cmp.Or(key.failure, fmt.Errorf("%s has to be paused, because %s: %w", key.Name(), why, ExplainedError{err}))
	case err != nil:
		key.waiting.Store(new(why + ", and the pause has failed: " + observe.Explain(err)))
		return err
	}
	close(key.done)
	return nil
}

// write takes the action of a step through the gate, and sends it on the keeper's connection. Unlike a step,
// it goes on if the journal fails: a closed terminal or a full disk on the admin host must not cost rows.
func (k *keyKeeper) write(ctx context.Context, s plan.Step, send func() error) error {
	r := k.run.newLane() // the keys are tended in parallel
	rec := journal.RecordWithAction(journal.Record{StepID: s.ID, Title: s.Title}, s.Act)
	if err := r.passGate(ctx, view.Scope{}, numberedStep{s, rec}); err != nil {
		return err
	}
	_ = r.record(journal.RecordWithState(rec, journal.Recorded, "", 0))
	r.changed.Store(true)
	began := r.observer.Now()
	err := send()
	var answer string
	if err != nil {
		answer = observe.Explain(err)
	}
	_ = r.record(journal.RecordWithState(rec, journal.Answered, answer, r.observer.Now().Sub(began)))
	return err
}

// note ignores a failure of the journal, as write does.
func (k *keyKeeper) note(text string) {
	_ = k.run.record(journal.Record{State: journal.Warned, Note: true, Detail: text})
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
