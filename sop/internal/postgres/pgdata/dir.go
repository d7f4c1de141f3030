package pgdata

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/host"
)

// The files that are read, relative to the data directory.
const (
	ControlFile = "global/pg_control"
	ConfigFile  = "patroni.dynamic.json"

	standbySignal  = "standby.signal"
	recoverySignal = "recovery.signal"
	recoveryConf   = "recovery.conf" // before PostgreSQL 12
	backupLabel    = "backup_label"
	usedLabel      = "backup_label.old"     // the first start on a base backup renames it
	autoSettings   = "postgresql.auto.conf" // pg_basebackup writes primary_conninfo there

	histories = "pg_wal/*.history"
	slots     = "pg_replslot/*"
)

// A Location says where the files of an instance are.
type Location struct {
	DataDir    string
	ConfigDir  string // empty if postgresql.conf is in DataDir
	ConfigName string // the name of that file without ".conf"; empty for the usual one
	BinDir     string // empty if it is not known
}

// SettingsFile returns the file in which Patroni writes primary_conninfo. It need not be in the data directory.
func (l Location) SettingsFile() string {
	return path.Join(cmp.Or(l.ConfigDir, l.DataDir), cmp.Or(l.ConfigName, "postgresql")+".conf")
}

// SlotPattern matches the directory of each replication slot.
func (l Location) SlotPattern() string { return path.Join(l.DataDir, slots) }

// files returns the files to read. Which history files there are is known only after a first answer.
func (l Location) files(facts host.Facts) []string {
	all := []string{l.SettingsFile()}
	names := []string{
		ControlFile, ConfigFile, standbySignal, recoverySignal, recoveryConf, backupLabel, usedLabel, autoSettings,
	}
	for _, name := range names {
		all = append(all, path.Join(l.DataDir, name))
	}
	return append(all, l.historyFiles(facts)...)
}

// historyFiles returns the history files of the instance's timeline and of later ones.
func (l Location) historyFiles(facts host.Facts) []string {
	control, _ := ParseControl(facts.Files[path.Join(l.DataDir, ControlFile)].Content) // Read reports the error
	isEarlier := func(file string) bool { return timelineOf(file) < control.Timeline }
	return slices.DeleteFunc(slices.Clone(facts.Globs[path.Join(l.DataDir, histories)]), isEarlier)
}

func timelineOf(historyFile string) int {
	timeline, _ := strconv.ParseInt(strings.TrimSuffix(path.Base(historyFile), ".history"), 16, 32)
	return int(timeline)
}

var upstreamHost = regexp.MustCompile(`(?m)^primary_conninfo *= *'(?:.* )?host='*([^ ',]+)`)

// standbyMode matches the line without which recovery.conf ends in a promotion.
var standbyMode = regexp.MustCompile(`(?mi)^\s*standby_mode[\s=']+(on|t|y|1)`)

// A Dir describes a data directory.
type Dir struct {
	Exists bool
	// HasData is false for an empty directory, and for a copy that has not been started yet.
	HasData bool
	// IsUnusedCopy is set for a base backup, whole or in part, that has not been started.
	IsUnusedCopy bool
	// HasBackupLabel is also set if that backup is set up as a standby.
	HasBackupLabel bool
	Control
	// StartsAsStandby is set if a start keeps the instance in recovery.
	StartsAsStandby bool
	// Owner is the user who runs PostgreSQL.
	Owner string
	// Histories has the forks that lead to each timeline. The instance need not be on the newest one.
	Histories Histories
	Slots     []string
	// Upstream is the address that a standby is set up to stream from; empty if there is none.
	Upstream string
	// Config is Patroni's copy of its dynamic configuration; nil if there is none.
	Config      []byte
	ConfigSaved time.Time // by the host's clock
	// ConfigIsOwn is false if that copy has come with a base backup, and so may be older than it looks.
	ConfigIsOwn bool
}

// ErrNotRead means that an observation did not include the data directory.
var ErrNotRead = errors.New("its data directory was not read")

// Question returns what Read needs, as far as the facts so far show it.
func Question(facts host.Facts, l Location) host.Question {
	return host.Question{
		Globs: []string{itself(l.DataDir), path.Join(l.DataDir, histories), l.SlotPattern()},
		Files: l.files(facts),
	}
}

// itself returns a pattern that matches a directory.
func itself(dir string) string { return dir + "*" }

// Read interprets the answer to Question. After an error, Config is still set if it could be read.
func Read(facts host.Facts, l Location) (Dir, error) {
	dir := l.DataDir
	file := func(name string) host.File { return facts.Files[path.Join(dir, name)] }
	d := Dir{
		Config:          file(ConfigFile).Content,
		ConfigSaved:     file(ConfigFile).Changed,
		Owner:           file(ControlFile).Owner,
		Histories:       Histories{},
		StartsAsStandby: file(standbySignal).Exists || standbyMode.Match(file(recoveryConf).Content),
	}
	if _, asked := facts.Files[path.Join(dir, ControlFile)]; !asked {
		return d, ErrNotRead
	}
	for _, name := range l.files(facts) {
		if problem := facts.Files[name].Problem; problem != "" {
			return d, fmt.Errorf("%s cannot be read: %s", name, problem)
		}
	}
	for _, match := range facts.Globs[itself(dir)] {
		d.Exists = d.Exists || match == dir
	}
	for _, name := range l.historyFiles(facts) {
		d.Histories[timelineOf(name)] = parseHistory(facts.Files[name].Content, timelineOf(name))
	}
	for _, slot := range facts.Globs[l.SlotPattern()] {
		d.Slots = append(d.Slots, path.Base(slot))
	}

	d.ConfigIsOwn = !file(usedLabel).Exists || d.ConfigSaved.After(file(usedLabel).Changed)

	if d.StartsAsStandby {
		d.Upstream = upstreamIn(file(recoveryConf), file(autoSettings), facts.Files[l.SettingsFile()])
	}

	d.HasBackupLabel = file(backupLabel).Exists
	d.IsUnusedCopy = d.HasBackupLabel && !d.StartsAsStandby
	recovers := file(recoverySignal).Exists || file(recoveryConf).Exists
	switch {
	case recovers && !d.StartsAsStandby:
		return d, fmt.Errorf("%s is set up for a point-in-time recovery", dir)
	case !file(ControlFile).Exists, d.IsUnusedCopy:
		return d, nil
	}
	control, err := ParseControl(file(ControlFile).Content)
	if err != nil {
		return d, fmt.Errorf("%s cannot be read: %w", path.Join(dir, ControlFile), err)
	}
	d.Exists, d.HasData, d.Control = true, true, control
	return d, nil
}

// upstreamIn returns the host in the first of some files that sets primary_conninfo.
func upstreamIn(files ...host.File) string {
	for _, file := range files {
		if found := upstreamHost.FindAllSubmatch(file.Content, -1); found != nil {
			return string(found[len(found)-1][1]) // the last line counts
		}
	}
	return ""
}
