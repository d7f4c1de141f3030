package step

import (
	"cmp"
	"fmt"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/view"
)

// CanResumePatroni requires the REST APIs that ResumeScopes waits for in a new cluster. Those are the APIs of the
// instances that may become primaries. The others are compared by their files, and systemd can start PostgreSQL
// if an API denies that.
func CanResumePatroni(snapshot view.Saved) plan.Safeguard {
	return plan.Waivable(plan.Safeguard{
		Name: safeguard.PatroniAPI,
		Show: show.Call(advice.StatusAsRoot()),
		Holds: func(v view.View) error {
			var refusals plan.RefusalList
			for _, s := range recovery.Scopes(v, snapshot) {
				for _, i := range s.Instances {
					o, exists := view.RESTObstacleOf(v, v.HostOrZero(i.Host), i.Config)
					if !exists || !mayBeChosen(v, s, i) {
						continue
					}
					if credentials := i.Config.REST.Credentials; o.NeedsRoot {
						return &view.Hidden{Host: i.Host, Path: cmp.Or(credentials.Key, credentials.Cert)}
					}
					refusals = append(refusals, &plan.Refusal{
						Host:   i.Host,
						Found:  fmt.Sprintf("the REST API of %s cannot be used: %s", i, o.Problem),
						Needed: "its report that it has read the pause, and that it leads",
						Hint:   advice.Say("check " + o.Check + ", and run the command again. Patroni reads " + i.Config.Path),
					})
				}
			}
			return refusals.OrElse(nil)
		},
	})
}

func mayBeChosen(v view.View, s recovery.Scope, i recovery.Instance) bool {
	choice := recovery.Live{Scope: s}.Choice(v)
	isOpen := choice.Primary.Host == "" || choice.DescribeDoubt() != ""
	return isOpen || choice.IsChosen(i)
}
