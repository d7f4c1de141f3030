package result

import (
	"cmp"
	"fmt"
	"slices"
)

// RecoveryText says when writes worked again after a disaster, and what that has cost. It is empty if no
// script began with one, or if the clients never wrote again.
func RecoveryText(s *Summary) string {
	script := slices.IndexFunc(s.Procedures, func(p Procedure) bool { return IsScript(p) && p.FirstWriteSeconds > 0 })
	if script < 0 {
		return ""
	}
	text := fmt.Sprintf("writes worked again %.1f s after the script began", s.Procedures[script].FirstWriteSeconds)
	restored := slices.IndexFunc(s.Checks, func(f Finding) bool { return f.Checker == BackupCheck && f.Verdict == Pass })
	if restored < 0 || s.LostWrites > 0 { // a reason says what is missing
		return text
	}
	return text + "; " + cmp.Or(s.Checks[restored].Reason, "no earlier write is missing")
}
