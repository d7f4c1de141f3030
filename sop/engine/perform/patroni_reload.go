package perform

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A HarmlessFailure is the error of an action that the run can do without. It becomes a warning.
type HarmlessFailure struct{ error }

// ReloadPatroni accepts a unit that cannot reload, because a new endpoint list counts only at a start anyway.
func ReloadPatroni(ctx context.Context, s *observe.Observer, a plan.TellPatroni, v view.View) error {
	failed := sendReload(ctx, s, a, v)
	if failed != nil && !isFaultOfUnit(ctx, failed) {
		return failed
	}
	if err := recordReload(s, a, v, failed == nil); err != nil {
		return err
	}
	if failed == nil || lacksExecReload(failed) {
		return nil
	}
	return HarmlessFailure{fmt.Errorf("the reload of Patroni on %s did not work. The run goes on, because Patroni "+
		"needs the new endpoints only at its next start. To repair the reload, %s",
		a.Host, reloadRepair(ctx, s, a.Host, v, failed))}
}

// ReloadForLogin makes a Patroni read a new login from its file.
func ReloadForLogin(ctx context.Context, s *observe.Observer, a plan.ReloadForLogin, v view.View) error {
	failed := sendReload(ctx, s, a.TellPatroni, v)
	switch {
	case failed == nil:
		return recordReload(s, a.TellPatroni, v, true)
	case isFaultOfUnit(ctx, failed):
		return fmt.Errorf("the reload on %s did not work, and Patroni needs it to log in; %s",
			a.Host, reloadRepair(ctx, s, a.Host, v, failed))
	}
	return failed
}

// errBelowScript is the reason for a reload that is not sent. Its signal would end the script, and systemd would
// then stop the unit, perhaps with PostgreSQL.
var errBelowScript = errors.New("the unit's main process is not Patroni")

var errReloadHangs = errors.New("the command has not finished in time")

func sendReload(ctx context.Context, s *observe.Observer, a plan.TellPatroni, v view.View) error {
	h := v.HostOrZero(a.Host)
	patroni := h.PatroniClient()
	if patroni.ReloadSignalsScript(h.Facts) {
		return errBelowScript
	}
	err := ApplyOnHost(ctx, s, a.Host, host.Systemctl{Verb: host.Reload, Unit: patroni.Unit}, v)
	if err == nil || ctx.Err() == nil {
		return err
	}
	// The time is up. Without an answer to this question, the outcome stays unknown.
	facts, _ := s.QueryHost(context.WithoutCancel(ctx), v, a.Host, host.Question{Units: []string{patroni.Unit}})
	if facts.Units[patroni.Unit].Active == "reloading" {
		return errReloadHangs
	}
	return err
}

// isFaultOfUnit reports whether a reload has failed on its host, and not on the way there.
func isFaultOfUnit(ctx context.Context, err error) bool {
	for _, other := range []error{host.ErrUnreachable, host.ErrUnknown, host.ErrSudoPassword, host.ErrClaimed, host.ErrUnclaimed} {
		if errors.Is(err, other) {
			return false
		}
	}
	return ctx.Err() == nil || errors.Is(err, errReloadHangs)
}

func lacksExecReload(err error) bool {
	return strings.Contains(err.Error(), "reload is not applicable")
}

// reloadRepair says what to change in the unit of a Patroni whose reload has failed.
func reloadRepair(ctx context.Context, s *observe.Observer, name string, v view.View, failed error) string {
	const usualLine = "ExecReload=/bin/kill -s HUP $MAINPID"
	h := v.HostOrZero(name)
	patroni := h.PatroniClient()
	switch {
	case errors.Is(failed, errBelowScript):
		return "make Patroni the main process of " + patroni.Unit + ", for example with exec in its script"
	case lacksExecReload(failed):
		return "add " + usualLine + " to " + patroni.Unit + ", and run systemctl daemon-reload"
	}
	ctx = context.WithoutCancel(ctx)                                                        // the reload may have used up the time
	facts, _ := s.QueryHost(ctx, v, name, host.Question{Files: patroni.UnitFiles(h.Facts)}) // they are optional
	facts.Units = h.Facts.Units
	places := textfmt.Strings(patroni.ReloadLines(facts))
	if len(places) == 0 {
		places = []string{"ExecReload= in " + patroni.Unit}
	}
	return fmt.Sprintf("correct %s, and run systemctl daemon-reload. The usual line is %s. The error was: %s",
		strings.Join(places, " or "), usualLine, textfmt.FirstLine(failed.Error()))
}

// recordReload records a reload of Patroni. Only one that has worked gets the checksum of the file.
func recordReload(s *observe.Observer, a plan.TellPatroni, v view.View, hasWorked bool) error {
	h := v.HostOrZero(a.Host)
	pg, _ := v.Wanted.PostgresOn(a.Host)
	was := health.PostgresState(v, pg.Cluster)
	reload := view.PatroniRecord{ReloadedAt: s.Now().UTC(), Leader: was.Leader, Timeline: was.Timeline}
	if hasWorked {
		reload.Sum = view.FileSum(h.Facts.Files[h.PatroniClient().Path].Content)
	}
	return s.StateDir().UpdateClientRecordOn(a.Host, func(r *view.ClientRecord) {
		r.Patroni = view.MergeFacts(r.Patroni, map[string]view.PatroniRecord{a.Host: reload})
	})
}
