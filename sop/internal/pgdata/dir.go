package pgdata

import (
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
	settings       = "postgresql.conf" // Patroni writes primary_conninfo there

	histories = "pg_wal/*.history"
	slots     = "pg_replslot/*"
)

var files = []string{ControlFile, ConfigFile, standbySignal, recoverySignal, recoveryConf, backupLabel, settings}

var upstreamHost = regexp.MustCompile(`(?m)^primary_conninfo *= *'(?:.* )?host=([^ ',]+)`)

// A Dir describes a data directory.
type Dir struct {
	Exists bool
	// HasData is false for an empty directory, and for a copy that has not been started yet.
	HasData bool
	Control
	// StartsAsStandby is set if a start keeps the instance in recovery.
	StartsAsStandby bool
	// NewestHistory is the newest timeline that the instance has heard of. It need not be on it.
	NewestHistory int
	Slots         []string
	// Upstream is the address that a standby is set up to stream from; empty if there is none.
	Upstream string
	// Config is Patroni's copy of its dynamic configuration; nil if there is none.
	Config      []byte
	ConfigSaved time.Time // by the host's clock
}

// ErrNotRead means that an observation did not include the data directory.
var ErrNotRead = errors.New("its data directory was not read")

// Question returns what Read needs.
func Question(dir string) host.Question {
	q := host.Question{Globs: []string{itself(dir), path.Join(dir, histories), path.Join(dir, slots)}}
	for _, name := range files {
		q.Files = append(q.Files, path.Join(dir, name))
	}
	return q
}

// itself returns a pattern that matches a directory.
func itself(dir string) string { return dir + "*" }

// Read interprets the answer to Question. After an error, Config is still set if it could be read.
func Read(facts host.Facts, dir string) (Dir, error) {
	file := func(name string) host.File { return facts.Files[path.Join(dir, name)] }
	d := Dir{
		Config:          file(ConfigFile).Content,
		ConfigSaved:     file(ConfigFile).Changed,
		StartsAsStandby: file(standbySignal).Exists || file(recoveryConf).Exists,
	}
	if _, asked := facts.Files[path.Join(dir, ControlFile)]; !asked {
		return d, ErrNotRead
	}
	for _, name := range files {
		if problem := file(name).Problem; problem != "" {
			return d, fmt.Errorf("%s cannot be read: %s", path.Join(dir, name), problem)
		}
	}
	for _, match := range facts.Globs[itself(dir)] {
		d.Exists = d.Exists || match == dir
	}
	for _, history := range facts.Globs[path.Join(dir, histories)] {
		timeline, _ := strconv.ParseInt(strings.TrimSuffix(path.Base(history), ".history"), 16, 32)
		d.NewestHistory = max(d.NewestHistory, int(timeline))
	}
	for _, slot := range facts.Globs[path.Join(dir, slots)] {
		d.Slots = append(d.Slots, path.Base(slot))
	}

	if found := upstreamHost.FindSubmatch(slices.Concat(file(recoveryConf).Content, file(settings).Content)); found != nil && d.StartsAsStandby {
		d.Upstream = string(found[1])
	}

	isUnusedCopy := file(backupLabel).Exists && !d.StartsAsStandby
	switch {
	case file(recoverySignal).Exists && !d.StartsAsStandby:
		return d, fmt.Errorf("%s is set up for a point-in-time recovery", dir)
	case !file(ControlFile).Exists, isUnusedCopy:
		return d, nil
	}
	control, err := ParseControl(file(ControlFile).Content)
	if err != nil {
		return d, fmt.Errorf("%s cannot be read: %w", path.Join(dir, ControlFile), err)
	}
	d.Exists, d.HasData, d.Control = true, true, control
	return d, nil
}
