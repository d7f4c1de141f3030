package execute

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/moment"
)

// InjectByHand injects all faults now into the named lab, and reports each. It returns when those
// with a duration have been removed. prepare is called before each removal.
func (k *Injector) InjectByHand(ctx context.Context, lab string, prepare func() error, report io.Writer) error {
	var failed error // guarded by k.mu
	removed := make(chan struct{}, len(k.strikes))
	k.remove = func(ctx context.Context, p *strikeState) error {
		ctx, stop := context.WithTimeout(context.WithoutCancel(ctx), 2*time.Minute)
		defer stop()
		err := errors.Join(prepare(), p.wound.Heal(ctx))
		if err != nil {
			err = fmt.Errorf("%w; try lab:heal -name=%s", err, lab)
		}
		if endsByItself(p.wound) {
			return err
		}
		if err == nil {
			fmt.Fprintf(report, "lab %s: removed: %s\n", lab, p.wound)
		}
		failed = errors.Join(failed, err)
		removed <- struct{}{}
		return nil
	}
	timed, err := k.injectAll(ctx, lab, report)
	for ; err == nil && timed > 0; timed-- {
		select {
		case <-removed:
		case <-ctx.Done(): // an interruption only ends the faults sooner
		}
	}
	err = errors.Join(err, k.end(ctx, err != nil)) // no timer removes a fault after this
	return errors.Join(err, failed, ctx.Err())
}

// injectAll injects and reports the faults. It returns how many of them a timer will remove.
func (k *Injector) injectAll(ctx context.Context, lab string, report io.Writer) (timed int, err error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, p := range k.strikes {
		if err := k.inject(ctx, p, moment.Moment{}); err != nil {
			return 0, err
		}
		switch {
		case endsByItself(p.wound):
			fmt.Fprintf(report, "lab %s: injected: %s\n", lab, p.wound)
			if err := k.heal(ctx, p); err != nil { // it is over, so the journal must not list it
				return 0, err
			}
		case p.For > 0:
			fmt.Fprintf(report, "lab %s: injected for %v: %s\n", lab, p.For, p.wound)
			timed++
		default:
			fmt.Fprintf(report, "lab %s: injected until lab:heal: %s\n", lab, p.wound)
			p.Stays = true
		}
	}
	return timed, nil
}

// endsByItself reports whether a fault ends by itself.
func endsByItself(w *fault.Wound) bool { return w.Passing() || w.Returns() }
