package plan

import (
	"fmt"
	"path"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/view"
)

// SaveSnapshot saves a snapshot from a follower and verifies the file.
type SaveSnapshot struct {
	To   string   // destination file; empty for the admin host's snapshot directory
	From string   // planned source host; another follower may be used instead
	Not  []string // hosts that must not be the source
	Only bool     // From is the only allowed source

	Prove bool // restore it into a throwaway member afterwards
	// InSeries is set if To is a new name in a directory of backups. Keep is how many stay there; 0 keeps all.
	InSeries bool
	Keep     int

	chosen bool // the user has named From
}

// BringSnapshot fetches a backend file from a host as a snapshot, and verifies that it has
// applied all entries up to an index.
type BringSnapshot struct {
	Host  string
	Path  string // path of the backend on the host
	To    string // destination file
	Index uint64

	chosen bool // the user has named the copy
}

// NoteRestore records on the admin host which snapshot is being restored, so that a rerun
// can resume the restore.
type NoteRestore struct{ view.Restoring }

func (a SaveSnapshot) String() string {
	if a.To != "" {
		return "save a snapshot to " + a.To
	}
	return "save and verify a snapshot"
}

// ByHand implements Act.
func (a SaveSnapshot) ByHand(v view.View) []string {
	to := a.To
	if to == "" {
		to = "FILE"
	}
	from := "ENDPOINT"
	if a.From != "" {
		from = v.ClientURL(a.From)
	}
	return []string{
		// Do not use --endpoints. If etcdctl.sh was sourced, the variable is set, and etcdctl
		// rejects the flag together with it.
		shell.Sprintf("ETCDCTL_ENDPOINTS=%s etcdctl snapshot save %s", from, to),
		shell.Sprintf("etcdutl snapshot status %s", to),
	}
}

// Effects implements Act.
func (SaveSnapshot) Effects(view.View) []Effect { return []Effect{WritesOnAdminHost{}} }

func (SaveSnapshot) traits() ActionTraits {
	return ActionTraits{Kind: ActSaveSnapshot, IsDataSource: true, ReadOnly: true, Timeout: Saving}
}

func (a BringSnapshot) String() string { return "make a snapshot of " + a.Path + " on " + a.Host }

// ByHand implements Act.
func (a BringSnapshot) ByHand(v view.View) []string {
	return []string{
		CommandOnHost(v, a.Host, shell.Sprintf("cat %s", a.Path)) + shell.Sprintf(" > %s", a.To),
		shell.Sprintf("openssl dgst -sha256 -binary %[1]s >> %[1]s   # append the checksum that ends a snapshot file", a.To),
		shell.Sprintf("etcdutl snapshot status %s", a.To),
	}
}

// Effects implements Act.
func (BringSnapshot) Effects(view.View) []Effect { return []Effect{WritesOnAdminHost{}} }

func (a BringSnapshot) traits() ActionTraits {
	return ActionTraits{Kind: ActFetchSnapshot, Host: a.Host, ReadOnly: true, FilesOnly: true, Timeout: Saving}
}

func (a NoteRestore) String() string {
	if a.Done {
		return "record that the restore is complete"
	}
	return "record which snapshot is being restored"
}

// ByHand implements Act.
func (a NoteRestore) ByHand(view.View) []string { return nil }

// Effects implements Act.
func (NoteRestore) Effects(view.View) []Effect { return []Effect{WritesOnAdminHost{}} }

func (NoteRestore) traits() ActionTraits {
	return ActionTraits{Kind: ActRecordRestore, FilesOnly: true}
}

// BuildData restores a member's data on the admin host, and sends it to a host that has no
// etcdutl. The host moves the data into place when all of it has arrived.
type BuildData struct {
	Host      string
	Snapshot  host.PutFile // only From and SHA256 are used
	Data      host.RestoreData
	SeedToken string // of the recorded seed that the data gets; empty for none
}

func (a BuildData) String() string {
	return fmt.Sprintf("restore the data on the admin host, and send it to %s on %s", a.Data.DataDir, a.Host)
}

// MoveIntoPlace returns the action that moves the data into place. A rerun keeps the files that
// have arrived, so the name of their directory depends on all that they are made from.
func (a BuildData) MoveIntoPlace() host.RestoreData {
	d := a.Data
	d.Built = path.Join(d.Work, "made-"+Digest(a.Snapshot.SHA256+shell.Join(d.Args("", "")...)))
	return d
}

// EtcdutlArgs returns the arguments with which etcdutl restores a snapshot file into dir.
func (a BuildData) EtcdutlArgs(snapshot, dir string) []string {
	d := a.Data
	d.Snapshot = snapshot
	return d.Args(dir, "")
}

// ByHand implements Act.
func (a BuildData) ByHand(v view.View) []string {
	if a.Snapshot.From == "" {
		return []string{"# by hand, the member starts without data"}
	}
	d, local := a.MoveIntoPlace(), a.Data.Name+".etcd"
	return append([]string{
		"etcdutl " + shell.Join(a.EtcdutlArgs(a.Snapshot.From, local)...),
		shell.Sprintf("tar -cf - -C %s member | ", local) + CommandOnHost(v, a.Host, shell.Sprintf("mkdir -p %[1]s && tar -xf - -C %[1]s", d.Built)),
	}, On{a.Host, d}.ByHand(v)...)
}

// Effects implements Act.
func (a BuildData) Effects(v view.View) []Effect { return On{a.Host, a.Data}.Effects(v) }

func (a BuildData) traits() ActionTraits {
	return On{a.Host, a.Data}.traits()
}

// DonorChosen reports whether the user has chosen the member that gives the snapshot.
func DonorChosen(s SaveSnapshot) bool { return s.chosen }

// WithDonorChosen marks a snapshot as one from a member that the user has chosen.
func WithDonorChosen(s SaveSnapshot, chosen bool) SaveSnapshot {
	s.chosen = chosen
	return s
}

// CopyChosen reports whether the user has chosen the copy of the data.
func CopyChosen(b BringSnapshot) bool { return b.chosen }

// WithCopyChosen marks a snapshot as one of a copy that the user has chosen.
func WithCopyChosen(b BringSnapshot, chosen bool) BringSnapshot {
	b.chosen = chosen
	return b
}
