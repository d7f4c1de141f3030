package recovery

//lint:file-ignore ST1005 errors may begin with the name Patroni

import (
	"cmp"
	"path"
	"slices"
	"strconv"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/postgres/activity"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/pgdata"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// An Instance is one PostgreSQL under Patroni, or a host that may have one and cannot be read.
type Instance struct {
	Host, Name string
	Config     clients.PatroniInstance
	// PatroniRuns is also set for a Patroni that waits for etcd, and has no REST API yet.
	PatroniRuns bool
	Fence       view.Fence
	// Status is zero if Patroni does not answer.
	Status dcs.Report
	Data   pgdata.Dir
	// Unread says why neither Patroni nor the data directory shows its state; nil if one does.
	Unread error
	// WAL is what it has. If EndUnknown says why that is not known, WAL is what it has at least.
	WAL        pgdata.WAL
	EndUnknown error
	// ExcludedCopies are those of pgdata.ExcludedCopies.
	ExcludedCopies []string

	sources    activity.Sources // see State
	standing   standing         // set by Decide
	inspection pgdata.Inspection
	checksums  pgdata.Checksums
	tail       pgdata.Tail // zero if it could not be read
	usualNames []string    // of an instance on its host; set if its Name is not known
	// mayStillReplay is set for a replica whose WAL is known only from what it has replayed so far.
	mayStillReplay bool
	// isNotListening is set if its Patroni has no REST API, as while it waits for etcd at its start.
	isNotListening bool
	killMode       string // of its unit
	upstreamHost   string // the inventory's name for Data.Upstream, if a host of its scope is silent
	// isDisabled is set if its Patroni is stopped, and would not start at boot either.
	isDisabled  bool
	configSaved time.Time // by the admin host's clock
	// mayUseOtherEtcd is set if its endpoints are not those of a member. They may still lead to one.
	mayUseOtherEtcd bool
	// isAbsent is set for a host that should have an instance, answers, and shows none.
	isAbsent bool
	// otherPrefix is set if such a host has an instance of another scope.
	otherPrefix string
}

// ReadInstance returns the state of an instance that was found on a host.
func ReadInstance(v view.View, h view.HostView, config clients.PatroniInstance) Instance {
	sources := view.InstanceSources(v, h, config)
	i := Instance{Host: h.Name, Config: config, PatroniRuns: sources.PatroniRuns, Status: sources.Report, sources: sources}
	namesAreKnown := config.Name != "" && i.Status.Name != ""
	if namesAreKnown && i.Status.Name != config.Name { // another instance answers at its address
		i.Status = dcs.Report{}
	}
	i.Name = cmp.Or(i.Status.Name, config.Name)

	i.mayUseOtherEtcd = !plan.InstanceMayUseCluster(v, h, config)
	staysOffAtBoot := slices.Contains([]string{"disabled", "masked"}, h.Facts.Units[config.Unit].Enabled)
	i.Fence = fenceOf(h, config)
	i.isDisabled = i.PatroniIsOff() && staysOffAtBoot && !i.Fence.Stopped
	i.killMode = h.Facts.Units[config.Unit].KillMode
	i.isNotListening = v.IsNotListening(h, config)

	problem := config.Unreadable
	if config.DataDir != "" {
		i.Data, problem = pgdata.Read(h.Facts, config.Location())
		i.ExcludedCopies = pgdata.ExcludedCopies(h.Facts, config.Location())
		i.configSaved = i.Data.ConfigSaved.Add(-h.Skew)
	}
	if problem != nil {
		hidden := view.CheckReadableOn(v, h.Name, config.Path, path.Join(config.DataDir, pgdata.ControlFile))
		problem = cmp.Or(hidden, problem)
	}
	if state := i.State(); state.ReplacesData() {
		i.Data.HasData = false
	} else if !state.IsConfirmed {
		i.Unread = problem
	}
	tried, wasInspected := h.PostgresInspections[config.DataDir]
	if !wasInspected {
		tried.Said = "its WAL could not be inspected"
	}
	i.checksums = h.PostgresChecksums[config.DataDir]
	i.readWAL(pgdata.ParseInspection(tried))
	return i
}

// readWAL finds the WAL of an instance from an inspection, or else from its own report.
func (i *Instance) readWAL(in pgdata.Inspection) {
	i.inspection = in
	if !i.hasData() {
		return
	}
	i.WAL, i.EndUnknown = i.Data.ReadWAL(in)
	i.WAL.SystemID = cmp.Or(i.Status.SystemID, i.WAL.SystemID)
	// A replica has replayed more than its files show if an older copy of the primary has overwritten them.
	isReportBetter := i.EndUnknown != nil || i.Status.Replayed > i.WAL.End
	hasReport := i.Runs() && i.Status.Written != 0
	if hasReport && isReportBetter {
		i.useReportedWAL()
	} else if i.EndUnknown == nil {
		i.tail = i.checksums.Tail(i.WAL, in.TailOn(i.WAL.Timeline))
	}
}

func (i *Instance) useReportedWAL() {
	reported := i.Data.WALOn(cmp.Or(i.Status.Timeline, i.Data.Timeline), pgdata.LSN(i.Status.Written))
	reported.SystemID = i.WAL.SystemID
	i.WAL = reported
	i.EndUnknown = nil
	i.mayStillReplay = !i.IsPrimary() && !i.Streams()
	// A replica replays a segment switch before it has received the padding that follows.
	replayed := i.Status.Replayed
	if mayLackPadding := i.Streams() && i.checksums.IsSegmentEnd(replayed); !mayLackPadding {
		i.tail = i.tailAt(replayed)
	}
}

// String names the instance in a message.
func (i Instance) String() string {
	if i.standing.isSnapshot {
		return "the position in the snapshot"
	}
	if i.Name == "" {
		return i.Host
	}
	return i.Name + " on " + i.Host
}

// Answers reports whether its Patroni has answered.
func (i Instance) Answers() bool { return i.Status.Answers() }

// PatroniIsOff is false for a Patroni that answers, even if its process was not found.
func (i Instance) PatroniIsOff() bool { return !i.PatroniRuns && !i.Answers() }

// State says what the instance is doing.
func (i Instance) State() activity.State {
	sources := i.sources
	sources.Report = i.Status
	sources.PatroniRuns = i.PatroniRuns
	return activity.Classify(sources)
}

// Runs reports whether Patroni reports PostgreSQL as running.
func (i Instance) Runs() bool { return i.State().IsConfirmed }

// HasInvalidData reports whether its data directory has files, and no database that Patroni accepts.
func (i Instance) HasInvalidData() bool { return i.sources.Processes.Data == activity.InvalidData }

// isUp reports whether PostgreSQL runs, with or without Patroni.
func (i Instance) isUp() bool { return i.State().HasServer }

// runsAsPrimary includes a server that will accept writes once it has started.
func (i Instance) runsAsPrimary() bool { return i.isUp() && i.MayRunAsPrimary() }

// IsStopped reports whether nothing runs in its data directory, and its Patroni answers.
func (i Instance) IsStopped() bool { return i.Answers() && i.State().IsDown() }

// Streams reports whether it receives WAL from another instance.
func (i Instance) Streams() bool { return i.Status.Streams() }

// mayBePromoted prefers the tags that Patroni has loaded to those in its file. It ignores the tag of a fence.
func (i Instance) mayBePromoted() bool {
	if i.Fence.Exists() {
		return i.Config.HasFenceTag || !i.Config.NoFailover
	}
	if i.Answers() {
		return !i.Status.Tags.ForbidPromotion()
	}
	return !i.Config.NoFailover
}

// failoverPriority prefers the loaded tags too. Patroni's default is 1.
func (i Instance) failoverPriority() int {
	tag := i.Config.FailoverPriority
	if i.Answers() {
		tag = i.Status.Tags.PriorityText()
	}
	if priority, err := strconv.Atoi(tag); err == nil {
		return priority
	}
	return 1
}

// seesLeaderKey reports whether its Patroni can use some etcd now.
func (i Instance) seesLeaderKey() bool {
	return i.Answers() && !i.Status.Unlocked && !i.Status.Failsafe
}

// IsWithoutEtcd reports whether its Patroni is known to see no leader key in any etcd.
func (i Instance) IsWithoutEtcd() bool {
	if i.Answers() {
		return !i.seesLeaderKey()
	}
	return i.PatroniIsOff() || i.isNotListening
}

func (i Instance) hasData() bool { return i.Runs() || i.Data.HasData }

func (i Instance) hasReadableData() bool { return i.hasData() && i.Unread == nil }

// IsRetired reports whether somebody has turned the instance off for good.
func (i Instance) IsRetired() bool { return i.isDisabled && !i.isUp() }

// isComparable reports whether all of its WAL is known.
func (i Instance) isComparable() bool { return i.hasReadableData() && i.EndUnknown == nil }

// is distinguishes the instances of one host, and an instance from its position in the snapshot.
func (i Instance) is(other Instance) bool {
	if i.standing.isSnapshot != other.standing.isSnapshot {
		return false
	}
	return i.isAt(other.Host, other.Config.Path) && i.Name == other.Name
}

// isAt reports whether the instance has this host and this configuration file.
func (i Instance) isAt(host, file string) bool { return i.Host == host && i.Config.Path == file }

// lastWrite returns the last time at which a primary is known to have worked on its WAL.
func (i Instance) lastWrite() time.Time {
	if i.IsPrimary() {
		return i.Data.Updated
	}
	return i.Data.RedoTime
}

// IsPrimary reports whether it runs as a primary, or would be one after a start.
func (i Instance) IsPrimary() bool {
	if state := i.State(); state.IsConfirmed || state.Writes == activity.AcceptsWrites {
		return state.Writes == activity.AcceptsWrites
	}
	return i.Data.HasData && !i.Data.InRecovery && !i.Data.StartsAsStandby
}

// wroteItsWAL reports whether it is a primary, or its files show a demoted one: it has had no upstream
// and no WAL since it shut down.
func (i Instance) wroteItsWAL() bool {
	looksDemoted := i.inspection.EndsWithShutdown(i.WAL.Timeline) && i.Data.Upstream == ""
	return i.IsPrimary() || looksDemoted
}

// wasDemoted reports whether a replica has started since Patroni last reached etcd. Without etcd,
// Patroni restarts PostgreSQL only to demote it.
func (i Instance) wasDemoted() bool {
	if !i.Runs() || i.Streams() {
		return false
	}
	return !i.Status.LastSeen.IsZero() && i.Status.Started.After(i.Status.LastSeen)
}

// feeds reports whether another instance streams from this one.
func (i Instance) feeds(other Instance) bool {
	if other.hasData() && !other.Streams() { // the connection may be that of an instance with the same name
		return false
	}
	return slices.ContainsFunc(i.Status.Senders, func(s dcs.Sender) bool { return s.Streams() && other.isServedBy(s) })
}

func (i Instance) isServedBy(s dcs.Sender) bool {
	if i.Name == "" {
		return s.Address == i.Host
	}
	return s.Name == i.Name
}

// LacksSyncStandby reports whether commits on a primary wait, because strict synchronous mode has no standby.
func (i Instance) LacksSyncStandby() bool {
	config := dcs.ParseConfig(i.Data.Config)
	isStrict := config.IsSynchronous() && config.IsOn("synchronous_mode_strict")
	return isStrict && i.IsPrimary() && !slices.ContainsFunc(i.Status.Senders, dcs.Sender.IsSynchronous)
}
