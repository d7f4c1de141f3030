package guard

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/servicelog"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// CheckSettingsTrial refuses if a trial of the edited configuration failed.
func CheckSettingsTrial(v view.View, name, version string, t host.Tried) error {
	err := TrialRefusal(name, version, t)
	if refusal, ok := err.(*plan.Refusal); ok && t.Status != host.TrialDenied {
		refusal.Needed = "settings that etcd accepts"
		refusal.Hint = advice.Say("correct " + view.FilesWithVariables(v, varname.Settings()...))
	}
	return err
}

// TrialRefusal judges the first two stages of a trial start. It returns nil only if etcd got as far as the
// data directory.
func TrialRefusal(name, version string, t host.Tried) error {
	result := ParsingResult(version, t)
	if result.Unchecked != "" {
		result.Found = fmt.Sprintf("it is not known whether etcd %s accepts the host's configuration: %s",
			version, result.Unchecked)
	}
	return result.Refusal(name)
}

// A TrialResult is the outcome of a trial start.
type TrialResult struct {
	Fault     view.StartFault
	Found     string // describes the Fault, with etcd's own reason
	Unchecked string // why a stage has no result

	CopyIsDamaged bool // the copy of the member's data cannot be read
	hasV2Data     bool // etcd rejects the data for its v2 store
}

// Refusal returns the refusal for the member on a host, or nil if nothing was found.
func (t TrialResult) Refusal(name string) error {
	if t.Found == "" {
		return nil
	}
	r := plan.Refusal{Host: name, Found: t.Found, Needed: "a configuration that etcd starts with",
		Hint: advice.Say("correct that on " + name + ", then run the same command again; the member is still running")}
	switch t.Fault {
	case view.FaultAccess:
		r.Needed = "files that the unit's user can open"
	case view.FaultData:
		r.Needed = "data that this version of etcd starts with"
		r.Hint = advice.Say("see etcd's upgrade guide; " +
			"the member is still running")
		if t.hasV2Data {
			r.Hint = advice.Say("move every client to the v3 API (Patroni needs a pause: docs/tasks/patroni-v3-api.md), " +
				"and only then delete the v2 keys, which needs enable-v2; " +
				"then let every member " +
				"write a raft snapshot, by running for a while with a low snapshot-count; the member is still running")
		}
	}
	return &r
}

// ParsingResult judges the stage of a trial start in which etcd reads its configuration.
func ParsingResult(version string, t host.Tried) TrialResult {
	switch {
	case t.Status == host.TrialDenied:
		return TrialResult{Fault: view.FaultAccess, Found: LastOutputLine(t.Said)}
	case slices.ContainsFunc(strings.Split(t.Said, "\n"), rejectsDataDir):
		return TrialResult{}
	case !exitedByItself(t):
		return unfinished(t)
	}
	found := fmt.Sprintf("etcd %s rejects the host's configuration: exit status %d, %q",
		version, t.Status, exitReason(t).Line)
	return TrialResult{Fault: view.FaultSettings, Found: found}
}

// rejectsDataDir reports whether a line of etcd's log is about the data directory that cannot exist.
// etcd 3.4 writes "data dir", and later versions "data directory".
func rejectsDataDir(line string) bool {
	return strings.Contains(line, config.Nowhere) && strings.Contains(line, "data dir")
}

// ServingResult judges the last stage of a trial start, in which etcd has to serve.
func ServingResult(version string, withData bool, tried host.Tried) TrialResult {
	crash := exitReason(tried)
	switch {
	case tried.Status == 0:
		return TrialResult{}
	case !exitedByItself(tried):
		return unfinished(tried)
	case crash.Kind == view.CrashDiskFull:
		return TrialResult{Unchecked: "the trial start failed on its temporary files: " + crash.Line}
	case crash.Kind == view.CrashDamaged:
		why := "the trial start cannot read a copy of the member's data: " + crash.Line
		return TrialResult{Unchecked: why, CopyIsDamaged: true}
	case withData:
		found := fmt.Sprintf("etcd %s does not start on a copy of the member's data: %q", version, crash.Line)
		return TrialResult{Fault: view.FaultData, Found: found, hasV2Data: strings.Contains(crash.Line, "v2")}
	}
	found := fmt.Sprintf("etcd %s does not start with the member's files: %q", version, crash.Line)
	return TrialResult{Fault: view.FaultServing, Found: found}
}

func unfinished(t host.Tried) TrialResult {
	if t.Status == host.TrialImpossible {
		return TrialResult{Unchecked: LastOutputLine(t.Said)}
	}
	return TrialResult{Unchecked: fmt.Sprintf("the trial start did not finish (exit status %d)", t.Status)}
}

// exitReason returns etcd's fatal line, or else the last line before its usage.
func exitReason(t host.Tried) view.Crash {
	said, _, _ := strings.Cut(t.Said, "\nUsage:")
	crash := view.CrashFromLog(host.Unit{Active: "failed"}, said)
	crash.Line = cmp.Or(crash.Line, LastOutputLine(said))
	return crash
}

// exitedByItself reports whether a status is that of an error or a panic in etcd, or of a binary that
// cannot be executed on this host. Other statuses say nothing about the next start.
func exitedByItself(t host.Tried) bool {
	const sigill, sigabrt, sigbus, sigsegv = 132, 134, 135, 139
	return slices.Contains([]int{1, 2, 126, 127, sigill, sigabrt, sigbus, sigsegv}, t.Status)
}

// LastOutputLine returns the last non-blank line of a program's output, with its secrets masked.
func LastOutputLine(said string) string {
	lines := strings.Split(strings.TrimSpace(said), "\n")
	return servicelog.Mask(strings.TrimSpace(lines[len(lines)-1]))
}
