package host

import "time"

// A Service asks for the evidence about a program that fails. That is costly, so it is no part of a
// routine observation.
type Service struct {
	Name string // the key in Facts.Services
	Unit string `json:",omitempty"` // empty if it has none
	PID  int    `json:",omitempty"` // its main process; 0 if it has none
	// Logs are the files that it is configured to log to. Its journal and the files of its standard
	// output and error are read too. A directory stands for its newest file.
	Logs []string `json:",omitempty"`
	Dirs []string `json:",omitempty"` // the directories that it writes to
}

// A ServiceState is the answer to a Service. What the host cannot read is left out.
type ServiceState struct {
	Result   string // systemd's: success, exit-code, signal, oom-kill, timeout, start-limit-hit, ...
	Signaled bool   // Unit.Exit is the number of a signal
	// FailedCommand is the ExecStartPre= or ExecStartPost= that has failed, with that directive.
	FailedCommand string
	Restarts      int       // how often systemd has restarted it by itself
	Began, Ended  time.Time // of the last main process; zero if unknown
	UTCOffset     int       // of the host's local time, in seconds
	Logs          []Log
	Limits        []Limit
	// MemoryDenied is set if the unit has run out of memory since its start, and the kernel has killed nothing.
	MemoryDenied bool `json:",omitempty"`
}

// A Log is the end of a log, of at most JournalBytes.
type Log struct {
	Source   string // JournalLog, KernelLog, or the path of a file
	Text     string
	Modified time.Time // of a file
}

// The sources of a Log that are not files.
const (
	JournalLog = "journal"
	KernelLog  = "kernel" // only lines about kills by the OOM killer
)

// A Limit says how much of a resource is in use.
type Limit struct {
	Resource  Resource
	Path      string // of a directory on the disk, for DiskSpace and Inodes
	Used, Max int64
}

// A Resource is something that a service can run out of.
type Resource string

// The resources. Memory and DiskSpace are counted in bytes.
const (
	OpenFiles Resource = "open files"
	Memory    Resource = "memory"
	Tasks     Resource = "tasks"
	DiskSpace Resource = "disk space"
	Inodes    Resource = "inodes"
)
