package activity

import (
	"cmp"
	_ "embed"
	"strconv"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
)

//go:embed processes.sh
var script string

// TrialName is the name under which the script runs.
const TrialName = "etcdrill-postgres-processes"

// NeedsProcesses is false if a report settles what an instance does, so a healthy cluster is asked nothing more.
func NeedsProcesses(r dcs.Report) bool {
	hasSettledRole := r.Leads() || r.Streams()
	return !r.Runs() || !hasSettledRole
}

// An Instance says where to find the processes of one instance.
type Instance struct {
	DataDir    string // "" if it is not known
	User       string // who runs its Patroni; "" if that is not known
	PatroniPID int    // 0 if its Patroni is stopped
	// ClusterName finds a server whose data directory is hidden. Patroni sets cluster_name to the scope.
	// It is "" if the name is not known, or may be that of another instance on the host.
	ClusterName string
}

// Trial returns the trial whose result ParseProcesses reads. With measuresProgress, it also finds out whether the
// instance is idle, which can take three seconds.
func (i Instance) Trial(measuresProgress bool) host.Trial {
	idleSeconds := 0
	if measuresProgress {
		idleSeconds = int(StallTime.Seconds())
	}
	return host.Trial{
		Program: "/bin/sh",
		Args: []string{
			"-c", script, TrialName, i.DataDir, strconv.Itoa(i.PatroniPID), i.ClusterName, strconv.Itoa(idleSeconds),
		},
		User: i.User,
	}
}

// A Server is the state of the process that postmaster.pid names.
type Server string

// The last four are the words of postmaster.pid.
const (
	UnknownServer    Server = ""
	NoServer         Server = "none"
	SingleUserServer Server = "single"
	SuspendedServer  Server = "suspended"
	StartingServer   Server = "starting"
	ReadyServer      Server = "ready"   // a primary, or a replica that accepts connections
	StandbyServer    Server = "standby" // a replica with hot_standby off
	StoppingServer   Server = "stopping"
)

func (s Server) exists() bool { return s != UnknownServer && s != NoServer }

// Work is a program that works on a data directory.
type Work string

// The kinds of Work.
const (
	Rewind     Work = "rewind"
	BaseBackup Work = "basebackup"
	Initdb     Work = "initdb"
	SingleUser Work = "single"
	OtherWork  Work = "other" // any other child of Patroni, such as pgBackRest or a callback
)

// Data says what a data directory has.
type Data string

// The kinds of Data. It is "" if the directory could not be read.
const (
	EmptyData   Data = "empty"
	InvalidData Data = "invalid" // Patroni logs "system ID is invalid"
	ValidData   Data = "valid"
)

// Processes are what runs in a data directory.
type Processes struct {
	Server Server
	// ServerAge is how long the server has been in that state.
	ServerAge time.Duration
	// HasStartup and HasWALWriter are about the children of the postmaster.
	HasStartup, HasWALWriter bool
	// Workers has the age of the oldest process of each kind.
	Workers map[Work]time.Duration

	Data Data
	// IsStandby is set if a file in the data directory keeps the server in recovery.
	IsStandby bool
	// PromotionRequest is the file "promote", which stays until the promotion is complete.
	PromotionRequest struct {
		Exists bool
		Age    time.Duration
	}
	// QuietFor is the time since Patroni was started, or a server was started or stopped in the directory.
	QuietFor time.Duration
	// IsIdle is set if no file has changed for StallTime, and the processes did nothing while they were watched.
	IsIdle bool
	// SuspendedPID is one of those processes that a signal has suspended, or "".
	SuspendedPID string

	// Problem says why Server is not known, as a clause.
	Problem string
}

// ParseProcesses interprets the result of Instance.Trial. An incomplete result shows nothing.
func ParseProcesses(tried host.Tried) Processes {
	if tried.Status != 0 || !strings.HasSuffix(strings.TrimSpace(tried.Said), "end") {
		said, _, _ := strings.Cut(strings.TrimSpace(tried.Said), "\n")
		return Processes{Problem: "its processes could not be read: " + cmp.Or(said, "no answer")}
	}
	p := Processes{Workers: map[Work]time.Duration{}}
	for line := range strings.Lines(tried.Said) {
		p.addLine(strings.Fields(line))
	}
	return p
}

// addLine reads a line of the form KIND WORD SECONDS.
func (p *Processes) addLine(fields []string) {
	if len(fields) != 3 {
		return
	}
	kind, word := fields[0], fields[1]
	seconds, _ := strconv.ParseInt(fields[2], 10, 32) // an age that is not known counts as zero
	age := time.Duration(max(seconds, 0)) * time.Second
	switch kind {
	case "server":
		p.Server = Server(word)
		p.ServerAge = age
	case "child":
		p.HasStartup = p.HasStartup || word == "startup"
		p.HasWALWriter = p.HasWALWriter || word == "walwriter"
	case "worker":
		p.Workers[Work(word)] = max(p.Workers[Work(word)], age)
	case "data":
		p.Data = Data(word)
		p.QuietFor = age
	case "standby":
		p.IsStandby = true
	case "promote":
		p.PromotionRequest.Exists = true
		p.PromotionRequest.Age = age
	case "idle":
		p.IsIdle = true
	case "suspended":
		p.SuspendedPID = word
	case "hidden":
		p.Problem = "its data directory could not be read"
	}
}
