package sop

import (
	"fmt"
	"slices"
)

// authStages enable authentication in a new cluster, once formed holds.
func (p CreateCluster) authStages(v View, formed Condition) []Stage {
	if !p.Auth {
		return nil
	}
	var files []Step
	for _, h := range v.reachableNames() {
		files = append(files, loginSteps(v, h)...)
	}
	needs := []Safeguard{quorate(), oneCluster(), rootPassword()}
	steps := append(rootSteps(needs), turnAuthOn(needs), Step{ID: StepWaitClientsLogIn, Title: "wait until root can log in", Until: weGetIn, Patience: Electing, Etcd: true})
	for i := range steps { // not what a cluster that is being replaced says
		steps[i].Until = All(formed, steps[i].Until)
	}
	return []Stage{{"set up etcdctl's login", abreast(files)}, {"enable authentication", steps}}
}

// authNeeds are the safeguards of -auth. An empty cluster has no clients to lock out, but
// one whose creation was interrupted may have been put to use since.
func (p CreateCluster) authNeeds(v View, rebuild bool) []Safeguard {
	if !p.Auth {
		return nil
	}
	needs := []Safeguard{rootPassword()}
	inUse := slices.ContainsFunc(v.Looks, func(l Look) bool { return l.Dependents != nil && l.Dependents.Keys > 0 })
	if on, _ := v.authEnabled(); inUse && !on && !rebuild {
		needs = append(needs, clientCredentials(), clientsTold())
	}
	return needs
}

// authWarnings name the clients that cannot log in to a cluster whose only user is root.
func (p CreateCluster) authWarnings(v View) []string {
	if !p.Auth {
		return nil
	}
	warnings := v.replacedPasswords(v.reachableNames())
	for _, c := range v.clientLogins() {
		switch {
		case v.hiddenOn(c.Host, c.Path) != nil, c.User == rootName && c.password == v.rootSecret():
		case c.User == "" || c.User == rootName:
			warnings = append(warnings, fmt.Sprintf("%s on %s has no valid user and password, so that client is locked out until it gets them", c.Path, c.Host))
		default:
			warnings = append(warnings, fmt.Sprintf("%s on %s logs in as %s, and is locked out until that user is created (with Pigsty: ./pgsql.yml -t pg_etcd)", c.Path, c.Host, c.User))
		}
	}
	return warnings
}
