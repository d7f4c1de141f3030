package recovery

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
	"github.com/etcdrill/etcdrill/sop/view"
)

func switchover(leader, candidate string, in time.Duration) string {
	at := viewtest.Now().Add(in).Format("2006-01-02T15:04:05.000000-07:00")
	return fmt.Sprintf(`{"leader":%q,"member":%q,"scheduled_at":%q}`, leader, candidate, at)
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
