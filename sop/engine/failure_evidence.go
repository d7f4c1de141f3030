package engine

import (
	"context"
	"errors"
	"fmt"

	"github.com/etcdrill/etcdrill/internal/servicelog"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/health/service"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// withMemberLog adds to the error of a wait what the member on a host has logged, if it does not serve.
func (w waiter) withMemberLog(ctx context.Context, v view.View, name string, failed error) error {
	falling, exits := errors.AsType[*guard.CrashLoop](failed)
	if exits {
		name = falling.Host
	}
	if !exits && !health.IsTroubled(view.MemberStateOn(v, name)) {
		return failed
	}
	switch lines := w.loggedReasons(ctx, v, name); {
	case servicelog.IsOfSystemd(lines):
		return fmt.Errorf("%w; systemd has logged: %s", failed, lines)
	case lines != "":
		return fmt.Errorf("%w; etcd has logged: %s", failed, lines)
	}
	if exits {
		log := advice.RunOnHost(name, shell.Join("journalctl", "-u", falling.Unit))
		return fmt.Errorf("%w; no error was found in its log:%s", failed, plan.CommandLine(v, log))
	}
	return failed
}

// loggedReasons returns the decisive lines in the logs of the member on a host, or "".
func (w waiter) loggedReasons(ctx context.Context, v view.View, name string) string {
	s := view.MemberStateOn(v, name)
	unit := v.UnitName(name)
	facts, _ := w.observer.QueryHost(ctx, v, name, host.Question{Journals: []string{unit}}) // the log is optional
	if crash := view.CrashFromLog(s.Unit, facts.Journals[unit]); crash.Line != "" {
		warning := servicelog.WarningBeforeFatal(facts.Journals[unit])
		if warning.Text != "" && crash.Kind == view.CrashOther {
			return crash.Line + " (before it: " + warning.String() + ")"
		}
		return crash.Line
	}
	v = w.observer.ReadServices(ctx, v, []service.Service{health.MemberService(v, s)})
	if quotes := health.MemberService(v, s).Quotes(); len(quotes) > 0 {
		return quotes[0].String()
	}
	return ""
}
