package diagnose

import (
	"maps"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/health/census"
	"github.com/etcdrill/etcdrill/sop/view"
)

func invalidKeyRule() Rule {
	return Rule{
		ID:       "patroni-key-invalid",
		Severity: advice.SeverityWarning,
		Cause: advice.KnownCause("A key of Patroni has a value that Patroni does not write. " +
			"A recovery cannot rely on it, and may wait for your decision."),
		detect: invalidKeys,
	}
}

func invalidKeys(v view.View) (all []advice.Finding) {
	inUse := map[string]bool{}
	for _, r := range census.Instances(v) {
		if mayUseThisEtcd(r) {
			inUse[r.Config.Prefix] = true
		}
	}
	for _, prefix := range slices.Sorted(maps.Keys(inUse)) {
		for _, invalid := range view.PatroniKeysOf(v, prefix).Undecodable() {
			f := advice.Finding{Message: "below " + prefix + ", " + invalid.Error()}
			f.Instruct("Find out what has written it, and correct it. To see its value: %s",
				advice.Etcdctl("get", prefix+invalid.Key))
			all = append(all, f)
		}
	}
	return all
}
