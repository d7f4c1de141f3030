package judge

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/scenarios/internal/result"
	"github.com/etcdrill/etcdrill/scenarios/internal/rig"
	"github.com/etcdrill/etcdrill/sop"
)

// Diagnose asks status why a cluster that failed a check is broken. The faults must be removed.
// A member that is merely stopped or unreachable is a consequence, and not a cause.
func (ev *Evidence) Diagnose(ctx context.Context) {
	if ev.Summary.Verdict != result.Violation || len(ev.Members) == 0 || result.CheckFailed(ev.Summary, result.RestartCheck) {
		return
	}
	ctx, stop := context.WithTimeout(ctx, time.Minute)
	defer stop()
	o, err := ev.Rig.Command(ctx, rig.Command{Args: []string{"status", "-sudo", "-json"}, Out: ev.Dir.Path("operators", "diagnosis")})
	if err != nil {
		return // the failed checks are reported as they are
	}
	due, _ := NeedingAction(o)
	for _, d := range due {
		if strings.HasPrefix(d.ID, "tls-") || strings.HasPrefix(d.ID, "data-") || slices.Contains(rootCauses, d.ID) {
			result.BlameFinding(ev.Summary, result.Finding{Checker: result.DiagnosisCheck, Verdict: result.Violation, Reason: sop.Plain(d.Message, true) + " [" + d.ID + "]"})
		}
	}
}

var rootCauses = []string{"split-cluster", "config-unusable", "peer-url-wrong", "dangerous-setting", "member-binary-unusable", "member-crash-loop",
	"member-wiped", "member-foreign", "member-data-damaged", "member-disk-full", "member-port-taken", "member-permission-denied"}

// NeedingAction reads the output of status -json.
func NeedingAction(o rig.Outcome) ([]sop.Diagnosis, error) {
	var report sop.Report
	if err := json.Unmarshal([]byte(o.Stdout), &report); err != nil {
		return nil, fmt.Errorf("read the output of status: %w: %s", err, rig.ErrorMessage(o.Stderr))
	}
	return slices.DeleteFunc(report.Diagnoses, func(d sop.Diagnosis) bool { return !d.NeedsAction() }), nil
}
