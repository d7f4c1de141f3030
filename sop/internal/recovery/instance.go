package recovery

//lint:file-ignore ST1005 errors may begin with the name Patroni

import (
	"cmp"
	"encoding/json"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/clients"
	"github.com/etcdrill/etcdrill/sop/internal/pgdata"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/view"
	"github.com/etcdrill/etcdrill/sop/patroni"
)

// An Instance is one PostgreSQL under Patroni, or a host that may have one and cannot be read.
type Instance struct {
	Host, Name string
	Config     clients.PatroniInstance
	// PatroniRuns is also set for a Patroni that waits for etcd, and has no REST API yet.
	PatroniRuns bool
	// Status is zero if Patroni does not answer.
	Status Status
	Data   pgdata.Dir
	// Unread says why neither Patroni nor the data directory shows its state; nil if one does.
	Unread error

	configSaved time.Time // by the admin host's clock
	// mayUseOtherEtcd is set if its endpoints are not those of a member. They may still lead to one.
	mayUseOtherEtcd bool
	// isAbsent is set for a host that should have an instance, answers, and shows none.
	isAbsent bool
}

// A Status is the answer of a Patroni to GET /patroni.
type Status struct {
	patroni.Member `json:"-"`
	SystemID       string   `json:"database_system_identifier"`
	Started        string   `json:"postmaster_start_time"`
	Replication    string   `json:"replication_state"` // of a replica; older versions lack it
	Senders        []Sender `json:"replication"`
	Tags           struct {
		NoFailover *bool `json:"nofailover"`
		Priority   *int  `json:"failover_priority"`
	} `json:"tags"`
}

// A Sender is a connection over which another instance streams.
type Sender struct {
	Name    string `json:"application_name"`
	Address string `json:"client_addr"`
	Sync    string `json:"sync_state"`
}

// ReadInstance returns the state of an instance that was found on a host.
func ReadInstance(v view.View, h view.HostView, config clients.PatroniInstance) Instance {
	i := Instance{Host: h.Name, Config: config, PatroniRuns: view.RunsClient(h, config.Client)}
	if member, err := view.InstanceStatus(v, h, config); err == nil {
		reply := h.Facts.HTTP[view.InstanceURL(v, h, config, "patroni")]
		_ = json.Unmarshal(reply.Body, &i.Status) // a field of another type stays empty
		i.Status.Member = member
	}
	answersForAnother := config.Name != "" && i.Status.Name != "" && i.Status.Name != config.Name
	if answersForAnother {
		i.Status = Status{}
	}
	i.Name = cmp.Or(i.Status.Name, config.Name)

	i.mayUseOtherEtcd = !plan.InstanceMayUseCluster(v, h, config)

	problem := config.Unreadable
	if config.DataDir != "" {
		i.Data, problem = pgdata.Read(h.Facts, config.DataDir)
		i.configSaved = i.Data.ConfigSaved.Add(-h.Skew)
	}
	if problem != nil {
		hidden := view.CheckReadableOn(v, h.Name, config.Path, path.Join(config.DataDir, pgdata.ControlFile))
		problem = cmp.Or(hidden, problem)
	}
	if !i.Runs() {
		i.Unread = problem
	}
	return i
}

// String names the instance in a message.
func (i Instance) String() string {
	if i.Name == "" {
		return i.Host
	}
	return i.Name + " on " + i.Host
}

// Answers reports whether its Patroni has answered.
func (i Instance) Answers() bool { return i.Status.State != "" }

// Runs reports whether Patroni reports PostgreSQL as running.
func (i Instance) Runs() bool { return i.Status.Runs() }

// IsStopped reports whether Patroni reports PostgreSQL as down, and is not starting or stopping it.
func (i Instance) IsStopped() bool {
	return slices.Contains([]string{"stopped", "crashed", "start failed", "restart failed"}, i.Status.State)
}

// Streams reports whether it receives WAL from another instance.
func (i Instance) Streams() bool { return i.Status.Replication == "streaming" }

// mayBePromoted reads the tags as Patroni does.
func (i Instance) mayBePromoted() bool {
	if tags := i.Status.Tags; tags.NoFailover != nil {
		return !*tags.NoFailover
	}
	return i.Status.Tags.Priority == nil || *i.Status.Tags.Priority > 0
}

// seesLeaderKey reports whether its Patroni can use some etcd now.
func (i Instance) seesLeaderKey() bool {
	return i.Answers() && !i.Status.Unlocked && !i.Status.Failsafe
}

func (i Instance) hasData() bool { return i.Runs() || i.Data.HasData }

// IsPrimary reports whether it runs as a primary, or would be one after a start.
func (i Instance) IsPrimary() bool {
	if i.Runs() {
		return i.Status.Role == "primary"
	}
	return i.Data.HasData && !i.Data.InRecovery && !i.Data.StartsAsStandby
}

// startsAsStandby reports whether a start is known to keep a stopped instance read-only.
func (i Instance) startsAsStandby() bool { return i.Data.StartsAsStandby || i.Status.Role == "replica" }

// wasDemoted reports whether PostgreSQL has started as a replica since Patroni last reached etcd.
// Without etcd, Patroni restarts it only to demote it.
func (i Instance) wasDemoted() bool {
	started, _ := time.Parse("2006-01-02 15:04:05.999999Z07:00", i.Status.Started)
	restarted := !i.Status.LastSeen.IsZero() && started.After(i.Status.LastSeen)
	return i.Runs() && !i.IsPrimary() && !i.Streams() && restarted
}

func (i Instance) systemID() string { return cmp.Or(i.Status.SystemID, i.Data.SystemID) }

// timeline returns the newest timeline that the instance is known to have reached.
func (i Instance) timeline() int {
	if i.Runs() && i.Status.Timeline != 0 {
		return i.Status.Timeline
	}
	return i.Data.Timeline
}

// possibleTimeline returns the newest timeline that the instance may have reached.
func (i Instance) possibleTimeline() int {
	if i.Runs() && i.Status.Timeline != 0 {
		return i.Status.Timeline
	}
	return max(i.Data.Timeline, i.Data.NewestHistory)
}

// position returns how much WAL the instance is known to have. A stopped one may have more.
func (i Instance) position() pgdata.LSN {
	return max(pgdata.LSN(i.Status.Written), i.Data.Checkpoint)
}

// compareData orders instances by their data, the newest last.
func compareData(a, b Instance) int {
	return cmp.Or(cmp.Compare(a.possibleTimeline(), b.possibleTimeline()), cmp.Compare(a.position(), b.position()))
}

// feeds reports whether another instance streams from this one.
func (i Instance) feeds(other Instance) bool {
	return slices.ContainsFunc(i.Status.Senders, func(s Sender) bool {
		if other.Name != "" {
			return s.Name == other.Name
		}
		return s.Address == other.Host
	})
}

// LacksSyncStandby reports whether commits on a primary wait, because strict synchronous mode has no standby.
func (i Instance) LacksSyncStandby() bool {
	config := parseConfig(i.Data.Config)
	isSync := func(s Sender) bool { return s.Sync == "sync" || s.Sync == "quorum" }
	isStrict := config.isSynchronous() && config.isOn("synchronous_mode_strict")
	return isStrict && i.IsPrimary() && !slices.ContainsFunc(i.Status.Senders, isSync)
}

// Describe returns the role, the timeline and the position of the instance, in one line.
func (i Instance) Describe() string {
	switch {
	case i.Unread != nil:
		return fmt.Sprintf("%s: unknown, because %v", i, i.Unread)
	case i.isAbsent:
		return fmt.Sprintf("%s: no instance was found", i)
	case !i.hasData():
		return fmt.Sprintf("%s: no data", i)
	}
	role := "replica"
	if i.IsPrimary() {
		role = "primary"
	}
	if i.Runs() {
		return fmt.Sprintf("%s: running %s, timeline %d, at %s", i, role, i.timeline(), i.position())
	}
	return fmt.Sprintf("%s: stopped %s, timeline %d, at %s or later", i, role, i.timeline(), i.position())
}

// slotName returns the name of the replication slot that Patroni keeps for the instance.
func (i Instance) slotName() string {
	var name strings.Builder
	for _, c := range strings.ToLower(i.Name) {
		switch {
		case c == '-' || c == '.':
			name.WriteByte('_')
		case c == '_' || 'a' <= c && c <= 'z' || '0' <= c && c <= '9':
			name.WriteRune(c)
		default:
			fmt.Fprintf(&name, "u%04d", c)
		}
	}
	const longest = 63
	return name.String()[:min(name.Len(), longest)]
}
