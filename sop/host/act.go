package host

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io/fs"
	"path"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
)

// An Act is a value that describes one change on one host. The set is closed: WriteFile,
// RemoveFile, MakeDir, Systemctl, SetAside, Delete, Claim, Release, PutProgram, CopyProgram,
// PutFile, RestoreData, ReplayLog, CopyDir, LinkDir, InstallPackage, AddUser, Note and Command.
type Act interface {
	// String describes the act, in the imperative and in lower case.
	String() string
	// Commands are what an administrator would type on the host instead, as root. Values
	// are quoted for a POSIX shell.
	Commands() []string
	act()
}

// WriteFile writes a file atomically: it creates a temporary file in the same directory, sets
// the owner and mode, calls fsync and renames it. A symbolic link is followed, and its target
// is replaced. The directory must exist.
type WriteFile struct {
	Path    string
	Content []byte
	Owner   string
	Group   string
	Mode    fs.FileMode
	Secret  bool // omit the content from plans, journals and errors
	// KeepAccess leaves a file that exists with its owner, group and mode. The fields above then
	// apply only to a new file.
	KeepAccess bool `json:",omitempty"`
}

// RemoveFile removes one file that is not a directory.
type RemoveFile struct{ Path string }

// MakeDir creates a directory and its parents, and sets the directory's owner and mode.
type MakeDir struct {
	Path  string
	Owner string
	Group string
	Mode  fs.FileMode
}

// A Verb is a systemctl command.
type Verb string

// The verbs that procedures use.
const (
	Start        Verb = "start"
	Stop         Verb = "stop"
	Restart      Verb = "restart"
	Reload       Verb = "reload" // runs the unit's ExecReload; does not reload systemd
	Enable       Verb = "enable"
	Disable      Verb = "disable"
	Mask         Verb = "mask"
	Unmask       Verb = "unmask"
	ResetFailed  Verb = "reset-failed"
	DaemonReload Verb = "daemon-reload" // takes no unit
	// Hangup sends SIGHUP to the unit's main process. Unlike Reload, it needs no ExecReload, and does not wait
	// for a unit that is activating.
	Hangup Verb = "kill --kill-who=main --signal=HUP"
)

// Systemctl runs a systemctl command. Without NoBlock, it returns when systemd has finished
// the job. For a unit of Type=notify, that is when the service is ready.
type Systemctl struct {
	Verb    Verb
	Unit    string
	NoBlock bool
}

// SetAside moves the contents of a directory into Path/.removed-Stamp. That keeps them on the
// same filesystem, since a data directory may be a mount point. Data that was set aside
// earlier is not moved. An empty or missing directory is left unchanged. If member/wal is a link
// to a WAL outside the moved data, it is renamed to wal.link, because that WAL may be used again.
type SetAside struct {
	Path  string
	Stamp string // in the time format "20060102T150405Z"
}

// Delete permanently removes the contents of a directory, including data that was set aside.
// The directory itself, which may be a mount point, is kept. The path must be absolute and at
// least two levels deep.
type Delete struct{ Path string }

// Claim takes a host's lock, for a run that has no cluster to store its lock in. If another
// owner holds the lock, Claim fails with ErrClaimed and the holder's description. The same
// owner may claim it again. The lock is stored in /run, so it does not survive a reboot.
type Claim struct {
	Owner string // user, origin and start time, in one line
	Token string // identifies the run that makes the claim
	// Supersedes lists the tokens of runs that are known to have ended.
	Supersedes []string
}

// Release releases a Claim. A lock that another token holds is left unchanged.
type Release struct{ Token string }

// PutProgram installs an executable from the admin host on the host: owner root, mode 0755,
// fsync, rename. The file is installed only if its sha256 matches after the transfer. A
// running process keeps the old file.
type PutProgram struct {
	From   string // path on the admin host
	Path   string // on the host
	SHA256 string // hex
}

// CopyProgram copies a program to another path on the same host: owner root, mode 0755, fsync,
// rename. A running process keeps the old file.
type CopyProgram struct {
	From string
	Path string
}

// PutFile copies a file, such as a snapshot, from the admin host to the host: owner root,
// readable only by root, fsync, rename. The file is installed only if its sha256 matches after
// the transfer. An existing file at Path is assumed to be the same, so the name must identify
// the content.
type PutFile struct {
	From   string // path on the admin host
	Path   string // on the host
	SHA256 string // hex
}

// RestoreData runs etcdutl to create the data of a member of a new cluster from a snapshot
// file on the host. The data is built in a separate directory and moved into place when it is
// complete, with DataDir/member last. Existing data is never overwritten, so if two restores
// run concurrently, the first one wins.
type RestoreData struct {
	Program  string // etcdutl, on the host
	Snapshot string // on the host
	Work     string // holds incomplete data; on DataDir's filesystem
	WALWork  string // the same for WALDir; empty if WALDir is
	DataDir  string
	WALDir   string // is created; empty if the WAL is in DataDir
	Name     string // member name
	PeerURL  string
	Initial  string // initial-cluster: name=URL,name=URL
	Token    string // initial-cluster-token
	Bump     int64  // added to the latest revision, which is then marked compacted
	Owner    string
	Group    string
	// Built, if not empty, is a data directory in Work that was restored elsewhere. It is
	// moved into place, and Program is not run.
	Built string `json:",omitempty"`
}

// ReplayLog runs etcd on a copy of a member's data to apply the whole WAL, and keeps the
// resulting backend. The original data is only read. On the copy, etcd runs as a single-member
// cluster until it is ready to serve. It listens on sockets in a directory that only root can
// access, so no other client can write.
type ReplayLog struct {
	Program string // etcd, on the host
	DataDir string
	WALDir  string // empty if the WAL is in DataDir
	Work    string // directory for the copy; on DataDir's filesystem
	Segment string // name of the last WAL segment
	Offset  int64  // end of the last complete record in Segment
	// Record marks all earlier entries as committed. It is written to the copy at Offset and
	// replaces anything that follows. It is empty if the WAL already marks them as committed.
	Record []byte
	Path   string // resulting backend; an existing file is assumed to be the result
}

// CopyDir copies a directory to another place on the same host, with its modes and modification
// times, and follows symbolic links. The copy is made in Work, compared with the original, and renamed
// into place. A symbolic link at Path is replaced, and anything else there is kept in Work. The
// original is only read.
type CopyDir struct {
	From  string
	Path  string // its parent must exist
	Work  string // is created, and removed if it stays empty; on Path's filesystem
	Owner string // of the copy
	Group string
}

// LinkDir makes Path a symbolic link to a directory. It replaces a link, and moves a directory
// that is at Path into Aside.
type LinkDir struct {
	Path   string // its parent must exist
	Target string // must exist
	Aside  string // is created if it is needed; its parent must exist
}

// InstallPackage installs a package with apt or dnf, whichever the host has, without starting
// its services. An installed package is left unchanged unless Version specifies another
// version.
type InstallPackage struct {
	Package string
	Version string // in the package manager's format; empty for any
}

// AddUser creates a system user that cannot log in, and a group with the same name. An
// existing user is left unchanged.
type AddUser struct {
	Name string
	Home string
}

// Note writes one line to the host's systemd journal with the tag etcdrill, as an audit trail.
type Note struct{ Line string }

// A Command runs a program as root, in the directory /, without a shell and without input. It fails unless
// the exit status is 0. etcdrill does not know what it does, and runs it again after an interruption if the
// condition of its step does not hold, so it must be safe to repeat. Its output is appended to
// /var/log/etcdrill-command.log. It fails if another one still runs on the host. Without Args, it only waits
// until none does.
type Command struct {
	// Args are the program and its arguments. Plans and journals show them, so they must have no secrets.
	Args []string
	// TakesDown declares that the command stops or restarts the member, or reboots its host. It then has
	// the safeguards of a restart of etcd, such as those for the quorum and for dependent units.
	TakesDown bool `json:",omitempty"`
}

func (WriteFile) act()      {}
func (RemoveFile) act()     {}
func (MakeDir) act()        {}
func (Systemctl) act()      {}
func (SetAside) act()       {}
func (Delete) act()         {}
func (Claim) act()          {}
func (Release) act()        {}
func (PutProgram) act()     {}
func (CopyProgram) act()    {}
func (PutFile) act()        {}
func (RestoreData) act()    {}
func (ReplayLog) act()      {}
func (CopyDir) act()        {}
func (LinkDir) act()        {}
func (InstallPackage) act() {}
func (AddUser) act()        {}
func (Note) act()           {}
func (Command) act()        {}

func (a WriteFile) String() string   { return "write " + a.Path }
func (a RemoveFile) String() string  { return "remove " + a.Path }
func (a MakeDir) String() string     { return "make directory " + a.Path }
func (a SetAside) String() string    { return "set aside " + a.Path }
func (a Delete) String() string      { return "delete what is in " + a.Path }
func (a Claim) String() string       { return "take the host's lock" }
func (a Release) String() string     { return "release the host's lock" }
func (a PutProgram) String() string  { return "install program " + a.Path }
func (a PutFile) String() string     { return "put " + a.Path }
func (a RestoreData) String() string { return "restore the data in " + a.DataDir }
func (a ReplayLog) String() string   { return "bring a copy of " + a.DataDir + " to the end of its log" }
func (a CopyDir) String() string     { return "copy directory " + a.From + " to " + a.Path }
func (a LinkDir) String() string     { return "link " + a.Path + " to " + a.Target }
func (a AddUser) String() string     { return "add user " + a.Name }
func (a Note) String() string        { return "write a line to the host's journal" }
func (a CopyProgram) String() string { return "copy program " + a.From + " to " + a.Path }
func (a InstallPackage) String() string {
	if a.Version == "" {
		return "install package " + a.Package
	}
	return "install package " + a.Package + " " + a.Version
}
func (a Command) String() string {
	if len(a.Args) == 0 {
		return "wait until no command runs"
	}
	return "run " + shell.Join(a.Args...)
}
func (a Systemctl) String() string {
	if a.Unit == "" {
		return "systemctl " + string(a.Verb)
	}
	return fmt.Sprintf("systemctl %s %s", a.Verb, a.Unit)
}

// CommandLog has the output of each Command, and is locked while one runs.
const CommandLog = "/var/log/etcdrill-command.log"

// LockPath is the lock file of Claim.
const LockPath = "/run/etcdrill.lock"

// Commands implements Act.
func (a WriteFile) Commands() []string {
	return []string{shell.Sprintf("install -o %s -g %s -m %04o NEW %s", a.Owner, a.Group, a.Mode.Perm(), a.Path)}
}

// Commands implements Act.
func (a RemoveFile) Commands() []string { return []string{shell.Sprintf("rm -f %s", a.Path)} }

// Commands implements Act.
func (a MakeDir) Commands() []string {
	return []string{shell.Sprintf("install -d -o %s -g %s -m %04o %s", a.Owner, a.Group, a.Mode.Perm(), a.Path)}
}

// Commands implements Act.
func (a Systemctl) Commands() []string {
	words := strings.Fields("systemctl " + string(a.Verb))
	if a.NoBlock {
		words = append(words, "--no-block")
	}
	if a.Unit != "" {
		words = append(words, a.Unit)
	}
	return []string{shell.Join(words...)}
}

// Commands implements Act.
func (a SetAside) Commands() []string {
	to := AsidePath(a.Path, a.Stamp)
	return []string{
		shell.Sprintf("mkdir -m 0700 %s", to),
		shell.Sprintf("find %s -mindepth 1 -maxdepth 1 -not -name %s -exec mv -t %s {} +", a.Path, AsidePrefix+"*", to),
	}
}

// Commands implements Act.
func (a Delete) Commands() []string {
	return []string{shell.Sprintf("find %s -mindepth 1 -delete", a.Path)}
}

// Commands implements Act.
func (a Claim) Commands() []string { return []string{"set -C; echo ... > " + LockPath} }

// Commands implements Act.
func (a Release) Commands() []string { return []string{"rm -f " + LockPath} }

// Commands implements Act.
func (a PutProgram) Commands() []string {
	return []string{shell.Sprintf("install -o root -g root -m 0755 NEW %s   # sha256 %s", a.Path, a.SHA256)}
}

// Commands implements Act.
func (a CopyProgram) Commands() []string {
	return []string{shell.Sprintf("install -o root -g root -m 0755 %s %s.new && mv -f %s.new %s", a.From, a.Path, a.Path, a.Path)}
}

// Commands implements Act.
func (a PutFile) Commands() []string {
	return []string{shell.Sprintf("install -o root -g root -m 0600 NEW %s   # sha256 %s", a.Path, a.SHA256)}
}

// Commands implements Act.
func (a RestoreData) Commands() []string {
	made := path.Join(a.Work, "made")
	restore := shell.Join(append([]string{a.Program}, a.Args(made, a.madeWAL())...)...)
	chown := shell.Sprintf("chown -R %s:%s %s", a.Owner, a.Group, made)
	lines := []string{restore}
	if a.Built != "" {
		lines = []string{shell.Sprintf("mv -T %s %s", a.Built, made)}
		if a.WALDir != "" {
			lines = append(lines, shell.Sprintf("mv -T %s/member/wal %s", made, a.madeWAL()))
		}
	}
	if a.WALDir == "" {
		lines = append(lines, chown)
	} else {
		lines = append(lines, chown+" "+shell.Quote(a.madeWAL()), shell.Sprintf("mv -T %s %s", a.madeWAL(), a.WALDir))
	}
	return append(lines, shell.Sprintf("mv -T %s/member %s/member", made, a.DataDir))
}

func (a RestoreData) madeWAL() string {
	if a.WALDir == "" {
		return ""
	}
	return path.Join(a.WALWork, "made")
}

// Args returns the etcdutl arguments that restore the data into the directory data and, if wal
// is not empty, the WAL into the directory wal.
func (a RestoreData) Args(data, wal string) []string {
	args := []string{"snapshot", "restore", a.Snapshot, "--data-dir=" + data}
	if wal != "" {
		args = append(args, "--wal-dir="+wal)
	}
	return append(args, "--name="+a.Name, "--initial-cluster="+a.Initial, "--initial-cluster-token="+a.Token,
		"--initial-advertise-peer-urls="+a.PeerURL, fmt.Sprintf("--bump-revision=%d", a.Bump), "--mark-compacted")
}

// Commands implements Act.
func (a ReplayLog) Commands() []string {
	made := path.Join(a.Work, "made")
	data := path.Join(made, "data")
	lines := []string{shell.Sprintf("mkdir -p %s", data), shell.Sprintf("cp -aL %s/member %s/", a.DataDir, data)}
	if a.WALDir != "" {
		lines = append(lines, shell.Sprintf("mkdir -p %s/member/wal && cp -aL %s/*.wal %s/member/wal/", data, a.WALDir, data))
	}
	if len(a.Record) > 0 {
		last := path.Join(data, "member/wal", a.Segment)
		lines = append(lines, shell.Sprintf("truncate -s %d %s && echo %s | base64 -d >> %s", a.Offset, last, base64.StdEncoding.EncodeToString(a.Record), last))
	}
	return append(lines,
		shell.Comment(shell.Sprintf("cd %s && ", made)+shell.Join(append([]string{a.Program}, a.flags("data")...)...), "stop it once it is ready to serve"),
		shell.Sprintf("mv -nT %s/member/snap/db %s", data, a.Path))
}

// Config returns the configuration for running etcd on the copy in the directory data. The
// sockets are created in etcd's working directory.
func (a ReplayLog) Config(data string) string {
	return "name: alone\ndata-dir: " + data + "\nforce-new-cluster: true\nquota-backend-bytes: -1\n" +
		"listen-client-urls: unix://localhost:1\nadvertise-client-urls: unix://localhost:1\n" +
		"listen-peer-urls: unix://localhost:2\ninitial-advertise-peer-urls: unix://localhost:2\ninitial-cluster: alone=unix://localhost:2\n"
}

// flags returns the settings of Config as command-line flags.
func (a ReplayLog) flags(data string) []string {
	var flags []string
	for _, line := range strings.Split(strings.TrimSpace(a.Config(data)), "\n") {
		key, value, _ := strings.Cut(line, ": ")
		flags = append(flags, "--"+key+"="+value)
	}
	return flags
}

// Serves is the message that etcd logs once it has applied the whole WAL.
const Serves = "ready to serve client requests"

// Commands implements Act.
func (a CopyDir) Commands() []string {
	return []string{
		shell.Sprintf("test ! -L %[1]s || rm %[1]s", a.Path),
		shell.Sprintf("test ! -e %[2]s && cp -aLT %[1]s %[2]s", a.From, a.Path),
		shell.Sprintf("diff -r %[1]s %[2]s && sync -f %[2]s", a.From, a.Path),
	}
}

// Commands implements Act.
func (a LinkDir) Commands() []string {
	return []string{
		shell.Sprintf("test -L %[1]s || test ! -e %[1]s || { mkdir -p -m 0700 %[2]s && mv -t %[2]s %[1]s; }",
			a.Path, a.Aside),
		shell.Sprintf("ln -sfT %s %s", a.Target, a.Path),
	}
}

// Commands implements Act.
func (a InstallPackage) Commands() []string {
	if a.Version == "" {
		return []string{shell.Sprintf("apt-get install -y --no-install-recommends %[1]s   # or: dnf install -y %[1]s", a.Package)}
	}
	return []string{shell.Sprintf("apt-get install -y --no-install-recommends %s=%s   # or: dnf install -y %s-%s", a.Package, a.Version, a.Package, a.Version)}
}

// Commands implements Act.
func (a AddUser) Commands() []string {
	return []string{shell.Sprintf("useradd --system --user-group --no-create-home --home-dir %s --shell /usr/sbin/nologin %s", a.Home, a.Name)}
}

// Commands implements Act.
func (a Note) Commands() []string { return []string{"logger -t etcdrill ..."} }

// Commands implements Act.
func (a Command) Commands() []string { return []string{shell.Join(a.Args...)} }

// AsidePrefix is the name prefix of data that was set aside.
const AsidePrefix = ".removed-"

// AsidePath returns the path to which SetAside moves the contents of a directory.
func AsidePath(dir, stamp string) string { return path.Join(dir, AsidePrefix+stamp) }

// Marshal encodes an act and its kind as JSON, for journals and for hosts that are controlled
// through a socket.
func Marshal(a Act) ([]byte, error) {
	kind, ok := kindOf(a)
	if !ok {
		return nil, fmt.Errorf("unknown action %T", a)
	}
	body, err := json.Marshal(a)
	if err != nil {
		return nil, fmt.Errorf("write act %s: %w", kind, err)
	}
	return json.Marshal(envelope{Kind: kind, Act: body})
}

// Unmarshal decodes the output of Marshal.
func Unmarshal(data []byte) (Act, error) {
	var e envelope
	if err := json.Unmarshal(data, &e); err != nil {
		return nil, fmt.Errorf("read act: %w", err)
	}
	switch e.Kind {
	case "write-file":
		return decode[WriteFile](e.Act)
	case "remove-file":
		return decode[RemoveFile](e.Act)
	case "make-dir":
		return decode[MakeDir](e.Act)
	case "systemctl":
		return decode[Systemctl](e.Act)
	case "set-aside":
		return decode[SetAside](e.Act)
	case "delete":
		return decode[Delete](e.Act)
	case "claim":
		return decode[Claim](e.Act)
	case "release":
		return decode[Release](e.Act)
	case "put-program":
		return decode[PutProgram](e.Act)
	case "copy-program":
		return decode[CopyProgram](e.Act)
	case "put-file":
		return decode[PutFile](e.Act)
	case "restore-data":
		return decode[RestoreData](e.Act)
	case "replay-log":
		return decode[ReplayLog](e.Act)
	case "copy-dir":
		return decode[CopyDir](e.Act)
	case "link-dir":
		return decode[LinkDir](e.Act)
	case "install-package":
		return decode[InstallPackage](e.Act)
	case "add-user":
		return decode[AddUser](e.Act)
	case "note":
		return decode[Note](e.Act)
	case "command":
		return decode[Command](e.Act)
	}
	return nil, fmt.Errorf("read act: unknown kind %q", e.Kind)
}

type envelope struct {
	Kind string          `json:"kind"`
	Act  json.RawMessage `json:"act"`
}

func decode[A Act](body []byte) (Act, error) {
	var a A
	if err := json.Unmarshal(body, &a); err != nil {
		return nil, fmt.Errorf("read act %T: %w", a, err)
	}
	return a, nil
}

func kindOf(a Act) (string, bool) {
	switch a.(type) {
	case WriteFile:
		return "write-file", true
	case RemoveFile:
		return "remove-file", true
	case MakeDir:
		return "make-dir", true
	case Systemctl:
		return "systemctl", true
	case SetAside:
		return "set-aside", true
	case Delete:
		return "delete", true
	case Claim:
		return "claim", true
	case Release:
		return "release", true
	case PutProgram:
		return "put-program", true
	case CopyProgram:
		return "copy-program", true
	case PutFile:
		return "put-file", true
	case RestoreData:
		return "restore-data", true
	case ReplayLog:
		return "replay-log", true
	case CopyDir:
		return "copy-dir", true
	case LinkDir:
		return "link-dir", true
	case InstallPackage:
		return "install-package", true
	case AddUser:
		return "add-user", true
	case Note:
		return "note", true
	case Command:
		return "command", true
	}
	return "", false
}
