package rules

import (
	"fmt"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/scenarios/judge/quorum"
	"github.com/etcdrill/etcdrill/sop/status/report"
)

// A Rebuild is what the lab knows about the members that the scripts of a run have removed or wiped.
type Rebuild struct {
	Scripts     quorum.Scripts
	Memberships []quorum.Membership // as they were observed, in order
	Found       []report.Diagnosis  // by status, at the end
	// Damaged are the hosts on which the script is not the only suspect: they had a fault or a disaster.
	Damaged []string
}

// WrongMember explains a script that has removed one member from the list, and the data of another.
// It also returns when that removal was observed. The cause is empty if there was no such mistake.
func WrongMember(r Rebuild) (cause string, at time.Time) {
	wiped := slices.IndexFunc(r.Found, func(d report.Diagnosis) bool {
		return d.ID == "member-wiped" && r.hasStayed(d.Host) && !slices.Contains(r.Damaged, d.Host)
	})
	if wiped < 0 {
		return "", at
	}
	for i := 1; i < len(r.Memberships); i++ {
		for _, host := range r.Memberships[i-1].Voters {
			hasLeft := !slices.Contains(r.Memberships[i].Voters, host) && r.Memberships[i].MovedTo[host] == ""
			if hasLeft && !r.hasConnectedTo(host) && !slices.Contains(r.Damaged, host) {
				const format = "the script removed %s from the member list, but it cleared the data of %s, which is still a member"
				return fmt.Sprintf(format, host, r.Found[wiped].Host), r.Memberships[i].At
			}
		}
	}
	return "", at
}

func (r Rebuild) hasStayed(host string) bool {
	return !slices.ContainsFunc(r.Memberships, func(m quorum.Membership) bool { return !slices.Contains(m.Voters, host) })
}

// hasConnectedTo reports whether a script has worked on a host, and so has probably meant its member.
func (r Rebuild) hasConnectedTo(host string) bool {
	return slices.ContainsFunc(r.Scripts, func(s quorum.Script) bool {
		return slices.ContainsFunc(s.Calls, func(c quorum.Call) bool { return c.Host == host })
	})
}
