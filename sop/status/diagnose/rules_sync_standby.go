package diagnose

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/view"
)

func sharedStandbyNameRule() Rule {
	return Rule{
		ID:       "postgres-standby-name-shared",
		Severity: advice.SeverityWarning,
		Cause: advice.KnownCause("Either connection can acknowledge a synchronous commit, " +
			"so the standby that Patroni would promote may lack committed rows."),
		detect: sharedStandbyNames,
	}
}

func sharedStandbyNames(v view.View) (all []advice.Finding) {
	for _, h := range v.Hosts {
		for _, config := range h.PatroniInstances() {
			primary := recovery.ReadInstance(v, h, config)
			addresses := map[string][]string{}
			for _, s := range primary.Status.Senders {
				isCandidate := s.Sync != "async" && s.State == "streaming"
				if !isCandidate || slices.Contains(addresses[s.Name], s.Address) {
					continue
				}
				addresses[s.Name] = append(addresses[s.Name], s.Address)
				if len(addresses[s.Name]) != 2 {
					continue
				}
				f := advice.Finding{Host: h.Name, Message: fmt.Sprintf("%s both stream from %s as the synchronous standby %s",
					strings.Join(addresses[s.Name], " and "), primary, s.Name)}
				f.Instruct("Stop the one that is not that Patroni member, or give it another application_name.")
				all = append(all, f)
			}
		}
	}
	return all
}
