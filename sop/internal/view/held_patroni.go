package view

import (
	"strings"
)

// Before a run stops a Patroni for a repair of etcd, it leaves a file on that host. So any admin host can
// distinguish that Patroni from one that a person has stopped, and start it again.

const holdRecordHeader = "# This command of etcdrill has stopped Patroni. startCluster starts it, and removes this file.\n"

// HoldRecordPath returns where that file is for the unit of a Patroni.
func HoldRecordPath(unit string) string { return StopRecordBeside("/etc/systemd/system/" + unit) }

// HoldRecord returns its content for the name of a target.
func HoldRecord(target string) []byte { return []byte(holdRecordHeader + target + "\n") }

// HeldBy returns the target that has recorded the stop of a Patroni's unit, or "".
func HeldBy(h HostView, unit string) string {
	record := string(h.Facts.Files[HoldRecordPath(unit)].Content)
	target, isRecord := strings.CutPrefix(record, holdRecordHeader)
	if !isRecord {
		return ""
	}
	return strings.TrimSpace(target)
}
