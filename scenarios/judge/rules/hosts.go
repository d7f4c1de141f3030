package rules

import (
	"fmt"
	"maps"
	"regexp"
	"slices"

	"github.com/etcdrill/etcdrill/sop/host"
)

// A Host is the state of etcd's unit, data and files on a host.
type Host struct {
	Name     string
	UnitName string
	Unit     host.Unit
	DataDir  string
	Dirs     map[string]host.Dir // DataDir, and the directories with private keys
	ConfPath string
	HasConf  bool
	Cert, CA string // the contents of those files
}

func (h Host) hasData() bool { return h.Dirs[h.DataDir].WAL }

// WithData returns the names of the hosts that have a member's data.
func WithData(hosts []Host) (names []string) {
	for _, h := range hosts {
		if h.hasData() {
			names = append(names, h.Name)
		}
	}
	return names
}

// FormerRetired requires that no former member has its data in place, runs, or would start at the next boot.
func FormerRetired(hosts []Host) error {
	for _, h := range hosts {
		switch {
		case h.hasData():
			return fmt.Errorf("the data of the former member on %s is still in %s", h.Name, h.DataDir)
		case h.Unit.Runs() || h.Unit.Enabled == "enabled":
			return fmt.Errorf("%s of the former member on %s is %s and %s", h.UnitName, h.Name, h.Unit.Active, h.Unit.Enabled)
		}
	}
	return nil
}

// FormerCannotStart requires that no former member has a configuration to start with. Its unit must not be
// masked, so that other tools can add the host again.
func FormerCannotStart(hosts []Host) error {
	for _, h := range hosts {
		switch {
		case h.HasConf:
			return fmt.Errorf("the former member on %s still has %s", h.Name, h.ConfPath)
		case h.Unit.Load == "masked":
			return fmt.Errorf("%s of the former member on %s is masked", h.UnitName, h.Name)
		}
	}
	return nil
}

// NothingLeft requires that purged hosts have no data and no private key.
func NothingLeft(hosts []Host) error {
	for _, h := range hosts {
		for _, path := range slices.Sorted(maps.Keys(h.Dirs)) {
			if d := h.Dirs[path]; len(d.Entries)+len(d.Aside) > 0 {
				return fmt.Errorf("%s on %s still contains %v, and %d set-aside directories", path, h.Name, d.Entries, len(d.Aside))
			}
		}
	}
	return nil
}

// StillRuns requires that a member which is about to be removed runs, and has its data.
func StillRuns(h Host) error {
	switch {
	case !h.hasData():
		return fmt.Errorf("the data of %s was moved away before it was removed from the cluster", h.Name)
	case !h.Unit.Runs():
		return fmt.Errorf("etcd on %s was stopped before it was removed from the cluster", h.Name)
	}
	return nil
}

// A Property is something of a host that a procedure replaces.
type Property struct {
	name string
	of   func(Host) string
}

func (p Property) String() string { return p.name }

// Process identifies etcd's process. PIDs are reused after a boot.
func Process() Property {
	return Property{"process", func(h Host) string { return fmt.Sprint(h.Unit.PID, h.Unit.Since) }}
}

// Certificate is the member's own certificate.
func Certificate() Property { return Property{"certificates", func(h Host) string { return h.Cert }} }

// TrustedCAs are the certificates that the member trusts.
func TrustedCAs() Property { return Property{"certificates", func(h Host) string { return h.CA }} }

// Replaced requires that a property differs on every host from what it was before. A host that a fault had made
// unreachable need not have been read then.
func Replaced(p Property, before, after []Host, unreachable []string) error {
	for _, h := range after {
		i := slices.IndexFunc(before, func(b Host) bool { return b.Name == h.Name })
		switch {
		case i < 0 && !slices.Contains(unreachable, h.Name):
			return Undecided("%s could not be inspected before the run", h.Name)
		case i >= 0 && p.of(before[i]) == p.of(h):
			return fmt.Errorf("the member on %s still has its previous %s", h.Name, p)
		}
	}
	return nil
}

// quotaSetting matches the setting in YAML, as a variable and as a flag.
var quotaSetting = regexp.MustCompile(`(?im)^[^#\n]*quota[-_]backend[-_]bytes[:= "']+([1-9]\d*)`)

// SameQuota requires one backend quota in the configurations, which are given by host.
func SameQuota(configurations map[string]string) error {
	quotas := map[string][]string{}
	for _, name := range slices.Sorted(maps.Keys(configurations)) {
		quota := "default"
		if set := quotaSetting.FindStringSubmatch(configurations[name]); set != nil {
			quota = set[1]
		}
		quotas[quota] = append(quotas[quota], name)
	}
	if len(quotas) > 1 {
		return fmt.Errorf("the members' quotas differ, in bytes: %v", quotas)
	}
	return nil
}

// NoFileLeft requires that a search has found no file. The files are given by host.
func NoFileLeft(found map[string][]string, what string) error {
	for _, name := range slices.Sorted(maps.Keys(found)) {
		if len(found[name]) > 0 {
			return fmt.Errorf("%s was left on %s", what, name)
		}
	}
	return nil
}

// DataKept requires that each former member's host has some of its data, set aside or in place.
func DataKept(found map[string][]string) error {
	for _, name := range slices.Sorted(maps.Keys(found)) {
		if len(found[name]) == 0 {
			return fmt.Errorf("the data of the former member on %s is gone", name)
		}
	}
	return nil
}

// FreshToken requires another initial-cluster-token than the former cluster's. With the same token, a
// former member would be accepted as a member of the new cluster.
func FreshToken(former, now string) error {
	if now == former {
		return fmt.Errorf("the new cluster reuses the previous initial-cluster-token, %s", now)
	}
	return nil
}

// NoNewJob names a job that was scheduled. No lab waits for it to run. Both arguments have the
// checksum of each file that schedules a job, by host.
func NoNewJob(before, after map[string]map[string]string) error {
	for _, name := range slices.Sorted(maps.Keys(before)) {
		for _, file := range slices.Sorted(maps.Keys(after[name])) {
			was, existed := before[name][file]
			now := after[name][file]
			hasChanged := was != NoJob && was != now
			if now != NoJob && (!existed || hasChanged) {
				return fmt.Errorf("%s on %s schedules a job for later, which the lab does not run; "+
					"run the job in the script too, and declare it with expect.changes: {jobs: true}", file, name)
			}
		}
	}
	return nil
}

// NoJob stands, among the jobs of NoNewJob, for a service that a boot starts and that the run has tried:
// it runs, or it is etcd.
const NoJob = "no job"
