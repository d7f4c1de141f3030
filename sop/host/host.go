package host

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"regexp"
	"strings"
	"time"
	"unicode"
)

// A Host is a machine that can run one member.
type Host interface {
	// Name returns the host's name in the inventory.
	Name() string
	// Look collects the facts that q requests and changes no data. If the host is unreachable,
	// the error wraps ErrUnreachable. A failure to inspect a single file, directory or unit is
	// reported in that item's facts.
	Look(ctx context.Context, q Question) (Facts, error)
	// Do makes one change. If the host could not be reached, it returns ErrUnreachable, and
	// nothing was changed. If the connection was lost after the change was sent, it returns
	// ErrUnknown, and the caller must observe the host again before deciding anything.
	// It checks the RequiredToken of ctx first.
	Do(ctx context.Context, a Act) error
	// Fetch writes the whole content of a file to w and changes nothing. The file may change
	// while it is read. If the host is unreachable, the error wraps ErrUnreachable. After an
	// error, the caller must discard what was written.
	Fetch(ctx context.Context, path string, w io.Writer) error
}

// A Connector is a Host that needs a connection. Look and Do connect on demand, within their
// own timeout. Calling Connect first gives the initial connection a separate timeout.
type Connector interface {
	// Connect returns when the connection is established, when it fails, or when ctx is done.
	// Look reports the outcome.
	Connect(ctx context.Context)
}

// A Sequencer is a Host that can make several changes at little more than the cost of one.
type Sequencer interface {
	// DoAll makes changes in order until one fails. It returns the number of changes made and
	// the error of the next one. With ErrUnknown, more changes may have been made.
	DoAll(ctx context.Context, all []Act) (made int, err error)
}

// A NoteQueuer is a Host that can write a Note in the round trip of its next change.
type NoteQueuer interface {
	// QueueNote has a note written immediately before the next change. If that fails, the change is
	// made anyway, and failed is called before its result is returned.
	QueueNote(n Note, failed func(error))
}

// DoAll makes changes in order on any Host, as a Sequencer does.
func DoAll(ctx context.Context, h Host, all []Act) (made int, err error) {
	if s, ok := h.(Sequencer); ok {
		return s.DoAll(ctx, all)
	}
	for i, a := range all {
		if err := h.Do(ctx, a); err != nil {
			return i, err
		}
	}
	return len(all), nil
}

var (
	// ErrUnreachable means that a host could not be contacted. Its state is unknown, and
	// nothing was changed on it.
	ErrUnreachable = errors.New("host unreachable")
	// ErrUnknown means that a change was sent and no result was received.
	ErrUnknown = errors.New("outcome unknown")
	// ErrClaimed means that another run holds the lock that a Claim requested, or that a change required.
	ErrClaimed = errors.New("locked by another run")
)

// A Failure is an act that a host refused or could not finish. Output is the complete output
// of the act.
type Failure struct {
	Host   string
	Act    string // the act, as Act.String describes it
	Output string
	Err    error // nil if Output explains the failure
	// Command is a command that reproduces the failure from the admin host. It is empty if
	// there is none.
	Command string `json:",omitempty"`
}

// Error returns the act, the host, the output and the command.
func (f *Failure) Error() string {
	msg := f.Output
	if f.Err != nil {
		if msg != "" {
			msg += ": "
		}
		msg += f.Err.Error()
	}
	if f.Command != "" {
		msg += "; by hand: " + f.Command
	}
	return fmt.Sprintf("%s on %s: %s", f.Act, f.Host, msg)
}

// Unwrap returns the cause.
func (f *Failure) Unwrap() error { return f.Err }

// A Question specifies everything that one observation of a host collects.
type Question struct {
	Units []string `json:",omitempty"` // systemd units, with suffix: "etcd.service"
	Files []string `json:",omitempty"` // absolute paths of files to read in full; for configuration, not for data
	Sums  []string `json:",omitempty"` // absolute paths of files to hash with sha256; for secrets
	Dirs  []string `json:",omitempty"` // directories to measure, absolute paths
	Ports []int    `json:",omitempty"` // TCP ports whose listener to report
	// Callers are TCP ports whose connected clients to report.
	Callers []int    `json:",omitempty"`
	Users   []string `json:",omitempty"` // users whose existence to check
	Groups  []string `json:",omitempty"` // groups whose existence to check
	Etcd    string   `json:",omitempty"` // path of the etcd binary whose version to report, usually /usr/bin/etcd
	Dial    []string `json:",omitempty"` // "address:port" pairs to dial over TCP from the host
	// ClientsOf are TCP ports, on any host, whose clients on this host to report in Facts.SocketOwners.
	ClientsOf []int `json:",omitempty"`
	// Programs are paths of programs whose version to report, as --version prints it.
	Programs []string `json:",omitempty"`
	// Package is a package whose installable versions to report.
	Package string `json:",omitempty"`
	// EtcdPackage requests Facts.EtcdPackage, for the binary in Etcd.
	EtcdPackage bool `json:",omitempty"`
	// Trials are programs to run briefly for their output.
	Trials []Trial `json:",omitempty"`
	// Globs are absolute patterns of files to list. Only * and ? are supported.
	Globs []string `json:",omitempty"`
	// Addrs requests the IP addresses of the host's interfaces.
	Addrs bool `json:",omitempty"`
	// HTTP are URLs to GET from the host itself. Certificates are not verified: the response
	// is only the service's report about itself, and an attacker could gain nothing from the
	// decisions that depend on it.
	HTTP []string `json:",omitempty"`
	// HTTPCredentials has the client certificates that some of those URLs need. A GET sends no login.
	HTTPCredentials map[string]HTTPCredentials `json:",omitempty"`
	// TLS are handshakes to attempt from the host, with files on the host.
	TLS []Handshake `json:",omitempty"`
	// Journals are systemd units whose latest log lines to read.
	Journals []string `json:",omitempty"`
	// Processes are programs whose running processes to report, by base name: "etcd",
	// "patroni". A script counts under its own name, not its interpreter's.
	Processes []string `json:",omitempty"`
	// Services are programs that fail, and whose logs and limits to read.
	Services []Service `json:",omitempty"`
	// System requests Facts.System.
	System bool `json:",omitempty"`
	// Mounts requests Facts.Mounts.
	Mounts bool `json:",omitempty"`
	// Search requests Facts.Mentions.
	Search Search `json:",omitzero"`
}

// HTTPCredentials identify a client to an HTTP server. A host puts none of the passwords on a command line.
type HTTPCredentials struct {
	Cert, Key      string // paths on the host; Key is empty if the key is in Cert
	KeyPassword    string
	User, Password string // for basic authentication
}

// A Search looks for text files that contain one of some words. It follows no symbolic link below
// a directory, and leaves out what cannot be read within two seconds.
type Search struct {
	Paths []string // absolute paths of files and directories
	Words []string // a match must not have a letter, a digit or an underscore next to it
}

// A Mount is a mounted file system.
type Mount struct {
	Path   string // the mount point
	Type   string // such as ext4 or tmpfs
	Source string // usually the device
}

// JournalBytes is how much of the end of a unit's log is read.
const JournalBytes = 128 << 10

// A Trial is a brief run of a program, to see how it responds to arguments, variables and a
// configuration that it must not act on. The environment contains only Env.
type Trial struct {
	Program string   // path on the host
	Args    []string `json:",omitempty"`
	Env     []string `json:",omitempty"` // NAME=value
	Seconds int      `json:",omitempty"` // the timeout without Serve; 0 means 5
	// Config, if not empty, is written to a file for the duration of the trial and passed as
	// the first argument: --config-file=FILE.
	Config []byte `json:",omitempty"`

	// User runs the program, with Group as its group if that is set, and with Groups besides its
	// own. That needs root. If the user cannot be changed, Reads and Writes are not checked.
	User, Group string   `json:",omitempty"`
	Groups      []string `json:",omitempty"`
	// Reads and Writes are paths that the user must be allowed to read and to write, if they
	// exist. Writes includes the WAL segments in a directory. If Program is empty, the trial checks
	// only that, and is impossible if the user cannot be changed.
	Reads, Writes []string `json:",omitempty"`

	// Serve runs the program, which is etcd, in a temporary directory until it logs TrialServes,
	// for at most TrialServeTimeout. The status is 0 only if it does. Config is not used.
	Serve bool `json:",omitempty"`
	// DataDir, with Serve, is a member's data directory that is first copied to "data" in the
	// temporary directory, with the WAL from WALDir if that is set. The copy has the member's
	// identity, so the program then runs without a network.
	DataDir, WALDir string `json:",omitempty"`
}

const (
	// TrialServes is what etcd logs once it has applied its WAL and loaded its certificates.
	TrialServes = "serving client traffic"
	// TrialServeTimeout is the timeout of a Trial with Serve.
	TrialServeTimeout = time.Minute
	// TrialImpossible is the status of a Trial that the host cannot run. The output says why.
	TrialImpossible = 75
	// TrialDenied is the status of a Trial whose user may not use a file. The output names it.
	TrialDenied = 77
)

// Tried is the result of a Trial.
type Tried struct {
	Status int    // exit status; 124 on timeout
	Said   string // the last 4 KiB of the output
}

// UnknownListener stands in Facts.Ports for a command that is not known.
const UnknownListener = "another program"

// A Handshake is a TLS connection with a client certificate, as a client on the host would
// make it. Files with an empty path are not used.
type Handshake struct {
	Address       string // "address:port"
	CA, Cert, Key string // paths on the host
}

// Facts are the result of one observation of a host. Maps are keyed by the items of the
// Question.
type Facts struct {
	Clock  time.Time // the host's clock at the time of the response
	BootID string
	Units  map[string]Unit   `json:",omitempty"`
	Files  map[string]File   `json:",omitempty"`
	Sums   map[string]string `json:",omitempty"` // hex; absent if the file is missing, "" if it cannot be read
	Dirs   map[string]Dir    `json:",omitempty"`
	// Ports has an entry for each port with a listener. The value is the listener's command if
	// that is visible and no unit in the Question is running. Otherwise it is
	// UnknownListener.
	Ports map[int]string `json:",omitempty"`
	// Callers are the remote ends of the connections to each port, as "address:port", sorted.
	// A port without connections is absent.
	Callers map[int][]string  `json:",omitempty"`
	Users   map[string]bool   `json:",omitempty"`
	Dials   map[string]string `json:",omitempty"` // "" on success, otherwise the error text
	Etcd    Binary            `json:",omitzero"`
	// SocketOwners are by the local end of their connection, as "address:port". Other users' processes need root.
	SocketOwners map[string]SocketOwner `json:",omitempty"`
	// EtcdPackage is zero if no package would overwrite the binary.
	EtcdPackage PackagedFile `json:",omitzero"`
	// MissingGroups are those of Question.Groups that are known not to exist.
	MissingGroups []string `json:",omitempty"`

	Programs   map[string]Binary   `json:",omitempty"` // absent if the program is missing
	Offers     []string            `json:",omitempty"` // versions of Package, in the package manager's format
	Trials     []Tried             `json:",omitempty"` // one for each of Question.Trials, in order
	Globs      map[string][]string `json:",omitempty"` // sorted; absent when nothing matches
	Addrs      []string            `json:",omitempty"` // sorted, without prefix lengths or loopback addresses
	HTTP       map[string]Reply    `json:",omitempty"`
	Handshakes []string            `json:",omitempty"` // one for each of Question.TLS, in order: "" if the server accepted the certificate, otherwise the error text
	// Journals has the end of each unit's log. It is empty for a user who may not read it.
	Journals map[string]string `json:",omitempty"`
	// Processes has the processes of each program, by ascending PID; absent if none runs.
	// Processes of containers are left out. So are those that /proc hides from a user
	// other than root (hidepid).
	Processes map[string][]Process `json:",omitempty"`
	System    System               `json:",omitzero"`
	Mounts    []Mount              `json:",omitempty"` // in the order in which they were mounted
	Mentions  []string             `json:",omitempty"` // the files that Question.Search has found, sorted

	Services map[string]ServiceState `json:",omitempty"` // by Service.Name
}

// A PackagedFile is a file that belongs to an installed package.
type PackagedFile struct {
	Manager       string // Dpkg or "rpm"
	Name, Version string // of the package
	Path          string // as the package has it
}

// Dpkg is the package manager of Debian and Ubuntu.
const Dpkg = "dpkg"

// A System describes a host as a whole.
type System struct {
	Hostname string   // as the kernel has it, with or without a domain
	Platform string   // as uname -sm prints it: "Linux x86_64"
	Env      []string // systemd's manager environment, which every service inherits, as NAME=value
	Problem  string   // why Env is unknown
}

// A Process is a running program. Its arguments and variables may hold secrets.
type Process struct {
	PID  int
	Unit string   // the systemd service that it belongs to; empty if none
	User string   // name, or else number
	Args []string // program or interpreter first; only the title, if the process has set one
	// Stopped is set while a signal such as SIGSTOP keeps it from running.
	Stopped bool `json:",omitempty"`

	// These need root, or the process's own user.
	Exe     string   // path of the executable, even if the file was replaced since
	Dir     string   // working directory
	Env     []string // NAME=value
	Open    []string // its open etcd backends (member/snap/db) and WAL segments, sorted; without deleted ones
	Deleted []string // its open backends that were deleted or replaced since
	Problem string   // why some are unknown, such as "Permission denied"
}

// A Reply is the response to a GET.
type Reply struct {
	Status  int    // 0 if there was no response
	Body    []byte // at most 64 KiB
	Problem string // why there was no response
}

// A Binary is an installed program, usually etcd.
type Binary struct {
	Path    string
	Version string // first word that looks like a version, such as "3.7.3"; empty if none
	Problem string // why Version is empty although the file exists
}

// aVersion matches a word such as 3.7.3, 17.5 or v2.8.0-rc.1.
var aVersion = regexp.MustCompile(`^v?([0-9]+\.[0-9]+(?:\.[0-9]+)*(?:[-+~][0-9A-Za-z.~+-]+)?)$`)

// VersionIn returns the first word in a program's output that looks like a version, or "" if
// there is none.
func VersionIn(out string) string {
	for _, word := range strings.FieldsFunc(out, func(r rune) bool { return unicode.IsSpace(r) || strings.ContainsRune("(),;:", r) }) {
		if found := aVersion.FindStringSubmatch(word); found != nil {
			return found[1]
		}
	}
	return ""
}

// AsksVersion returns the argument that makes a program print its version. etcd's utilities
// have a version subcommand (etcdctl/ctlv3/command/version_command.go) and no --version flag.
func AsksVersion(program string) string {
	switch path.Base(program) {
	case "etcdctl", "etcdutl":
		return "version"
	}
	return "--version"
}

// A Unit is a systemd unit as reported by systemctl show.
type Unit struct {
	Load    string    // loaded, not-found, masked
	Active  string    // active, activating, deactivating, inactive, failed
	Sub     string    // running, start, dead, auto-restart, ...
	Enabled string    // enabled, disabled, masked, static; empty when there is no unit file
	PID     int       // main process, 0 when none
	Since   time.Time // start time of the current main process; zero if none
	Exit    int       // exit status of the last main process
	Path    string    // unit file
	Env     []string  // Environment=, as NAME=value
	// EnvIncomplete is set if Env lacks a variable: systemd 239 does not show a value with a
	// blank, and it could not be taken from the unit's files.
	EnvIncomplete bool `json:",omitempty"`
	// EnvFiles are the files of EnvironmentFile=, in the order in which they are read. Each
	// overrides the earlier ones.
	EnvFiles []string
	Args     []string // ExecStart=, program first; an argument with spaces is split
	DropIns  []string // drop-in files of the unit
	Stale    bool     // unit files changed since they were loaded (NeedDaemonReload)
	// User, Group and Dir are User=, Group= and WorkingDirectory=; empty if not set.
	User, Group, Dir string `json:",omitempty"`
	// KillMode is KillMode=; empty if it is not known. With "process", a stop ends only the main process.
	KillMode string `json:",omitempty"`
	// Requires are the services and targets without which it cannot start, apart from implicit ones.
	Requires []string `json:",omitempty"`
	// Dependents are the units that stop together with it, through any number of other units. A unit
	// is listed once for each directive that has this effect.
	Dependents []Dependent `json:",omitempty"`
	// DependentsProblem says why Dependents may be incomplete.
	DependentsProblem string `json:",omitempty"`
}

// Runs reports whether the unit has, or is about to have, a process.
func (u Unit) Runs() bool {
	return u.Active == "active" || u.Active == "activating" || u.Active == "deactivating" || u.Active == "reloading"
}

// A File is a file's content and metadata.
type File struct {
	Exists  bool
	Real    string // the path with symbolic links resolved
	Content []byte
	Owner   string
	Group   string
	Mode    fs.FileMode // permission bits
	// Changed is the time of the last change to the file's content or permissions, by the
	// host's clock. If the file replaced another, it is the time of the replacement.
	Changed time.Time
	Problem string // why the content could not be read, though the file exists
}

// A Dir describes a directory and the etcd data in it.
type Dir struct {
	Exists    bool
	Mount     bool     // it is a mount point, so it cannot be renamed
	Below     []string // mount points inside, which prevent moving or deleting the contents; excludes set-aside data
	Owner     string
	Group     string
	Mode      fs.FileMode
	Entries   []string  // names of direct children, sorted; excludes set-aside data
	WAL       bool      // it contains a WAL (member/wal, wal, or *.wal directly)
	WALHead   []byte    // first 512 bytes of the newest WAL segment, which hold the member and cluster IDs
	UsedBytes int64     // total size of the contents
	FreeBytes int64     // space available to non-root users on the filesystem that it is, or would be, on
	Changed   time.Time // last write to a file in it, excluding set-aside data; zero if there is no file
	Modified  time.Time // last change to the directory itself, such as the removal of an entry
	Aside     []Aside   // data that earlier runs set aside in it, oldest first
	Problem   string    // why it could not be inspected
	// Real is the path with symbolic links resolved, also if the directory is missing. It is empty if
	// the path has no link.
	Real string `json:",omitempty"`
	// WALLink is the absolute target of member/wal, if that is a symbolic link.
	WALLink string `json:",omitempty"`
}

// An Aside is data that was set aside instead of deleted.
type Aside struct {
	Path  string
	Bytes int64
	Since time.Time
}

// ErrSudoPassword says that a host answers, and that sudo there needs a password
// that was not given or is wrong. Nothing was changed, so such an error is an
// ErrUnreachable too.
var ErrSudoPassword = errors.New("no valid sudo password")
