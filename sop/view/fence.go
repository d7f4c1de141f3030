package view

import (
	"bytes"
	"encoding/json"
	"strings"
)

// A fence keeps one PostgreSQL instance from being promoted. It is on that instance's host, so it needs neither etcd
// nor a running etcdrill. Its record is on that host too, where any admin host and any user can read it.

// A Fence is the content of that record. The zero value stands for an instance without a fence.
type Fence struct {
	By string `json:"by"` // the name of the target
	// Tagged is set from before the tag nofailover is written until Patroni was signaled that it is gone.
	Tagged bool `json:"tagged,omitempty"`
	// AddedTag is set if the file did not have the tag before. It shows whose tag that may be, if its comment gets lost.
	AddedTag bool `json:"added_tag,omitempty"`
	// SignaledPID is the process that was signaled to load the tag.
	SignaledPID int `json:"signaled_pid,omitempty"`
	// Stopped is set if Patroni is stopped, and StartBlock keeps it from starting.
	Stopped bool `json:"stopped,omitempty"`
	// Units are started again afterwards: Patroni's if it ran, and those that systemd stops together with it.
	// With a tag, it has the unit of a Patroni that did not answer, because SIGHUP ends one that is still loading.
	Units []string `json:"units,omitempty"`
	// Excluded is set if a waiver has given up the instance's rows. The fence then stays until it has a new copy.
	Excluded bool `json:"excluded,omitempty"`
	// EarlierCopies are the pgdata.ExcludedCopies that the instance had when it was excluded.
	EarlierCopies []string `json:"earlier_copies,omitempty"`
}

// UnknownTarget is the author of a fence whose record is damaged or missing.
const UnknownTarget = "etcdrill"

const (
	fenceHeader = "# etcdrill keeps this Patroni's instance from being promoted. startCluster lifts that fence.\n"
	stopHeader  = "# This command of etcdrill has stopped Patroni. startCluster starts it, and removes this file.\n"
)

// Exists reports whether there is a fence.
func (f Fence) Exists() bool { return f.By != "" }

// Record returns the text of the record.
func (f Fence) Record() []byte {
	text, _ := json.Marshal(f) // it has only plain values
	return []byte(fenceHeader + string(text) + "\n")
}

// FenceRecordPath returns where the record is for the unit of a Patroni.
func FenceRecordPath(unit string) string {
	return "/etc/systemd/system/" + strings.TrimSuffix(unit, ".service") + ".etcdrill-fence"
}

// PatroniStopRecordPath returns where releases without the tag have recorded the stop of a Patroni.
func PatroniStopRecordPath(unit string) string {
	return StopRecordBeside("/etc/systemd/system/" + unit)
}

// FenceOf returns the fence that is recorded for a Patroni's unit.
func FenceOf(h HostView, unit string) (f Fence) {
	if record := h.Facts.Files[FenceRecordPath(unit)]; record.Exists {
		err := json.Unmarshal(bytes.TrimPrefix(record.Content, []byte(fenceHeader)), &f)
		if err != nil || !f.Exists() {
			return Fence{By: UnknownTarget, Tagged: true, Stopped: true}
		}
		return f
	}
	text, isRecord := strings.CutPrefix(string(h.Facts.Files[PatroniStopRecordPath(unit)].Content), stopHeader)
	lines := strings.Fields(text)
	if !isRecord || len(lines) == 0 {
		return Fence{}
	}
	return Fence{By: lines[0], Stopped: true, Units: lines[1:]}
}

// StartBlockPath returns the drop-in that keeps a reboot or a playbook from starting that unit. Unlike a mask,
// it works wherever the unit file is, and outlasts a playbook that writes that file again.
func StartBlockPath(unit string) string {
	return "/etc/systemd/system/" + unit + ".d/etcdrill-stopped.conf"
}

// StartBlock returns its content. The assertion names the drop-in itself, so that its removal takes effect at once.
func StartBlock(unit string) []byte {
	return []byte("# This Patroni could promote an instance that lacks rows. To start it, run etcdrill startCluster.\n" +
		"[Unit]\nAssertPathExists=!" + StartBlockPath(unit) + "\n")
}
