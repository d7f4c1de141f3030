package recovery

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

func switchover(leader, candidate string, in time.Duration) string {
	at := viewtest.Now().Add(in).Format("2006-01-02T15:04:05.000000-07:00")
	return fmt.Sprintf(`{"leader":%q,"member":%q,"scheduled_at":%q}`, leader, candidate, at)
}

func TestWhichSwitchoverNeedsAPause(t *testing.T) {
	row := viewtest.RowsOf(t, moment.verdict)
	with := func(o *outage, request string, maxLag int) moment {
		config := fmt.Sprintf(`{"maximum_lag_on_failover":%d}`, maxLag)
		return moment{outage: o, holder: "a", more: map[string]string{"failover": request, "config": config}}
	}
	o := stoppedEtcd // b lacks 4 bytes
	row("it is for the night", with(o(), switchover("a", "b", time.Hour), 4), "renew")
	row("it is due soon", with(o(), switchover("a", "b", 30*time.Second), 4), "pause")
	row("it was due a moment ago", with(o(), switchover("a", "b", -10*time.Second), 4), "pause")
	row("it is stale, so Patroni deletes it", with(o(), switchover("a", "b", -time.Hour), 4), "renew")
	row("its time cannot be read", with(o(), `{"leader":"a","scheduled_at":"tonight"}`, 4), "pause")
	row("the candidate lags too far", with(o(), switchover("a", "b", time.Hour), 3), "pause")
	row("the candidate is silent", with(o().c("silent"), switchover("a", "c", time.Hour), 100), "pause")
	row("another replica is", with(o().c("silent"), switchover("a", "b", time.Hour), 4), "pause")
	row("another replica has more rows", with(o().c(aReplica, followsA), switchover("a", "c", time.Hour), 100), "pause")
	row("it has fewer", with(o().c(aReplica, followsA), switchover("a", "b", time.Hour), 100), "renew")
	row("any replica may be the candidate", with(o(), switchover("a", "", time.Hour), 4), "renew")
	row("and one lags too far", with(o(), switchover("a", "", time.Hour), 3), "pause")
	row("the key is going to expire", with(o().a("silent").c(aReplica, followsA), switchover("a", "c", time.Hour), 4), "pause")
}

func TestWhichRequestAResumePutsBack(t *testing.T) {
	row := viewtest.RowsOf(t, func(request string) string {
		scope := scopeOf("", instance("a running primary", 1, 9), instance("b stopped replica", 1, 5),
			instance("c stopped replica diverged", 1, 5), instance("d silent", 0, 0))
		scope.keys = dcs.Keys{"leader": "a", "failover": request}
		p := pausedWith(scope, view.Pause{Request: scope.operatorsRequest()}, givingUp("c", "d")...)
		edit, outcome := p.ResumedRequest(viewtest.Now())
		if !edit.Delete && edit.Value == request {
			return "kept"
		}
		_, why, _ := strings.Cut(outcome, "is canceled, because ")
		return why
	})
	row("there is none", "{}", "")
	row("it is a recovery's own", `{"leader":"`+placeholder+`","member":"a"}`, "")
	row("it is for the night", switchover("a", "b", time.Hour), "kept")
	row("its candidate is silent", switchover("a", "d", time.Hour), "kept")
	row("its time has passed", switchover("a", "b", -time.Second), "it was due during the outage")
	row("it was due at once", `{"member":"b"}`, "it was due during the outage")
	row("another instance leads now", switchover("b", "a", time.Hour), "b no longer leads")
	row("its candidate has diverged", switchover("a", "c", time.Hour), "that instance was given up")
}
