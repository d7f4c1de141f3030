package view

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync"
	"time"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/copies"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/datadir"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/pki"
)

// An AdminView is the state that the admin host keeps next to the inventory.
type AdminView struct {
	// The cluster, as it was recorded.

	// ClusterID is the ID that was recorded at the first contact; zero if there is none.
	ClusterID uint64
	// LastSeenCopy is how far the cluster was at the end of the last run.
	LastSeenCopy      copies.Copy
	LastSeenAuth      bool            // it had authentication on then
	RecordedAddresses []AddressChange // see KnownAddressChanges
	LostHosts         []LostHost
	// OnlyPatroniEvidence names what shows that the cluster has only Patroni's keys; empty if nothing does.
	OnlyPatroniEvidence string

	// The CA and the certificates.

	PKIDir pki.Dir
	// CA is the fingerprint of the CA in files/pki; empty if there is none. CAProblem says
	// what is wrong with it.
	CA, CAProblem string
	CACert        []byte
	// Signer is only the certificate of the signing CA. CACert may also contain other trusted
	// CAs.
	Signer []byte
	// External is set if files/pki has the CA's certificate but not its key.
	External bool
	// Rotation is the state of a CA rotation. RotationProblem says why it is unknown.
	Rotation        pki.Rotation
	RotationProblem string
	// Behind are the other groups that use the CA in files/pki, by the rotation phase that
	// they have not completed.
	Behind map[CAPhase][]string
	// Issued are the PEM certificates in files/pki/etcd, by member name.
	Issued map[string][]byte
	// IssuedAt is when each of them was written.
	IssuedAt map[string]time.Time
	// Unusable says what is wrong with each certificate that exists but is not in Issued.
	Unusable map[string]string
	// KeySums are the SHA-256 sums of their keys, in hex.
	KeySums map[string]string
	// CertFiles are the certificate files in files/pki/etcd as they are, also those without a key.
	CertFiles     map[string][]byte
	RecordedCerts CertRecord

	// etcdrill's own access.

	// Own are the TLS files that the user specified for connections to members.
	Own OwnFiles
	// User is set if there are credentials for a cluster with authentication enabled.
	User string
	// Password is that of AdminView.User, used to check whether a client has the same one. It is
	// never printed.
	Password string
	// HasFormerPassword is set if Password is from the environment or etcd.pass, because etcd rejects the one in the inventory.
	HasFormerPassword bool
	// Connections are the local addresses of etcdrill's own connections to members, as
	// "address:port".
	Connections []string

	// Snapshots and restores.

	// Snapshot is the newest verified snapshot; nil if there is none.
	Snapshot *Saved
	// Room is the bytes available for the next snapshot, including those of old snapshots that
	// are deleted first; zero if unknown.
	Room int64
	// StateFreeBytes is the free space for Site.State, in bytes; zero if it is unknown.
	StateFreeBytes int64
	// Restoring is the last restore that was started on this admin host; nil if there was
	// none.
	Restoring *Restoring
	// CanRestoreLocally is set if a member's data can be restored here: see Site.Etcdutl.
	CanRestoreLocally bool
	LastSeed          *Seed // nil if none is recorded
	// RecordedLostAuth is the record of a replaced cluster's users; nil when there is none.
	RecordedLostAuth *LostAuth

	// Earlier runs.

	// Removed are the hosts that earlier runs on this admin host removed, by name.
	Removed map[string]time.Time
	// Added are the hosts that earlier runs on this admin host began to add.
	Added map[string]time.Time
	// Begun are the procedures that were started earlier on this admin host, as they were
	// typed.
	Begun []string
	// UnfinishedRun is the one from before this run; see journal.History.Unfinished.
	UnfinishedRun UnfinishedRun
	// UnfinishedRunbooks is set by diagnose.Examine.
	UnfinishedRunbooks []UnfinishedRunbook
	// LossBetweenBackups and SkippedBackups are set by diagnose.Examine.
	LossBetweenBackups *LossBetweenBackups
	SkippedBackups     []SkippedBackup
	Outvoted           []OutvotedMember // by the comparisons of backups
	// FailedRun is the last run, if it has failed; only package diagnose sets it.
	FailedRun FailedRun
	// ActiveRun describes the run that holds the cluster's lock; only diagnose.Examine sets it.
	ActiveRun string
	// StoppedCluster is when stopCluster began, if it has made the last change; only diagnose.Investigate sets it.
	StoppedCluster time.Time
	// DepartingHosts is set by diagnose.Investigate; see journal.History.DepartingHosts.
	DepartingHosts map[string]string
	// JournalDamage describes the journals of earlier runs that cannot be read in full.
	JournalDamage []string

	// The clients.

	// PendingUpdates are the hosts with a pending update of their endpoint lists.
	PendingUpdates []string
	// Clients records this admin host's changes to Patroni and vip-manager.
	Clients             ClientRecord
	RecordedClientHosts []ClientHost

	// The programs to install.

	// Binary is the etcd binary to install on hosts; nil if the inventory names none. Utility
	// is the etcdutl next to it; nil if there is none.
	Binary, Utility *Program
}

// A Program is an executable on the admin host.
type Program struct {
	Path    string // absolute
	SHA256  string // hex
	Problem string // why it cannot be read
	Version string // as it prints it on the admin host; empty if it could not be run

	Size     int64
	Modified time.Time
}

// StoreRevision is the revision of a member that has the snapshot's data. A compaction may have removed the last write.
func (s Saved) StoreRevision() int64 { return max(s.Revision, s.Compacted, 1) }

// Saved describes a verified snapshot.
type Saved struct {
	Path      string    `json:"path"`
	Taken     time.Time `json:"taken"`
	From      string    `json:"from"` // endpoint
	ClusterID uint64    `json:"cluster_id"`
	Revision  int64     `json:"revision"`
	Keys      int       `json:"keys"` // live keys, without etcdrill's own; the first release counted revisions
	Bytes     int64     `json:"bytes"`
	SHA256    string    `json:"sha256"`                // of the backend, as in the trailer
	FileSHA   string    `json:"file_sha256,omitempty"` // of the whole file, as sha256sum prints it
	Members   []uint64  `json:"members"`               // sorted IDs
	PeerURLs  []string  `json:"peer_urls,omitempty"`
	Version   string    `json:"etcd_version"`
	Storage   string    `json:"storage_version,omitempty"` // of the backend; empty before 3.6
	Auth      bool      `json:"auth,omitempty"`            // authentication is enabled in the snapshot
	Index     uint64    `json:"raft_index,omitempty"`      // of the last applied entry
	Compacted int64     `json:"compact_revision,omitempty"`
	// SourceHash is the source member's hash of the keys at the snapshot's revision; nil if it was not asked.
	SourceHash *uint32 `json:"source_hash,omitempty"`
	// Comparison is zero if no other voter was asked for its keys at that revision, or could answer.
	Comparison Comparison `json:"comparison,omitzero"`
	// Series is set for a backup that etcdrill has named, in a directory of backups.
	Series *Series `json:"series,omitempty"`
	// Survivor is set if it comes from the most advanced member after the quorum was lost.
	Survivor bool `json:"survivor,omitempty"`
	// Behind is set if another survivor had a longer log, but was damaged or waived.
	Behind bool `json:"behind,omitempty"`
	// Compressed is set if the file at Path is compressed with gzip, and NoChecksum if it is
	// a copy of member/snap/db. Bytes and the hashes are then those of the snapshot that
	// UnpackSnapshot makes of it.
	Compressed bool `json:"compressed,omitempty"`
	NoChecksum bool `json:"no_checksum,omitempty"`
	// HasAlarms is read from the file.
	HasAlarms bool `json:"-"`
	// Leaders maps the snapshot's leader keys, such as Patroni's, to the leaders' names. It is
	// read from the file, so it does not depend on which tool saved the snapshot.
	Leaders map[string]string `json:"-"`

	patroni map[string]string // see PatroniKeys
	auth    datadir.Auth      // see SnapshotAuth
}

// Restoring is the record of a restore in progress. A rerun needs it, because the hosts
// show neither the token nor what was lost.
type Restoring struct {
	SHA256   string    `json:"sha256"` // checksum of the snapshot file
	Revision int64     `json:"revision"`
	Bump     int64     `json:"bump,omitempty"` // the amount that is added to Revision
	Taken    time.Time `json:"taken,omitzero"` // when the snapshot was taken
	Token    string    `json:"token"`          // initial-cluster-token of the new cluster
	Stamp    string    `json:"stamp"`          // timestamp in the names of data that is set aside
	Began    time.Time `json:"began"`
	Again    bool      `json:"again,omitempty"` // the restore was started with -again
	Code     string    `json:"code"`            // confirmation code, the same for all runs of the restore
	// Former lists the clusters that the new one replaces: the one that was on the hosts, the
	// snapshot's, and their predecessors.
	Former []uint64 `json:"former"`
	// Newest is the newest revision that was seen before the restore, without those of etcdrill's
	// lock, or zero if none was. Where is the host that had it.
	Newest int64  `json:"newest_seen"`
	Where  string `json:"seen_on,omitempty"`
	// Skipped is how many revisions between the snapshot's and the newest were never
	// written, because an earlier restore bumped the revision.
	Skipped int64 `json:"skipped,omitempty"`
	// Own is how many of them changed only etcdrill's lock or its probes.
	Own int64 `json:"own,omitempty"`
	// Survivor is set if the snapshot comes from the most advanced remaining member.
	Survivor bool `json:"survivor,omitempty"`
	Done     bool `json:"done"`
	// Settings are those of the new members, by host and flag name. SettingsFrom are the
	// hosts whose old members had them. The first release recorded neither.
	Settings     map[string]map[string]string `json:"settings,omitempty"`
	SettingsFrom []string                     `json:"settings_from,omitempty"`
	// Stranded are the hosts whose Patroni listed only members that the new cluster lacks. If there
	// are any, OldEndpoints are the client URLs of those members.
	Stranded     []string `json:"stranded,omitempty"`
	OldEndpoints []string `json:"old_endpoints,omitempty"`
	// Ended is the time of the first observation of the run that finished the restore; zero
	// until then.
	Ended time.Time `json:"ended,omitzero"`
}

// ClientFiles are a client's TLS files.
type ClientFiles struct{ CA, Cert, Key string }

// Chosen returns the files if the user may have chosen them. On members and infra hosts, a
// shell profile sets the host's own files for every user, including users who cannot read
// them.
func (f ClientFiles) Chosen() ClientFiles {
	if f.Key != config.ServerKeyPath && f.Key != config.InfraKeyPath {
		return f
	}
	if CheckKeyReadable(f) != nil {
		return ClientFiles{}
	}
	return f
}

// CheckKeyReadable returns nil if the current user can read the key. Otherwise the error says why not
// and, for a permission error, how to fix it.
func CheckKeyReadable(f ClientFiles) error {
	key, err := os.Open(f.Key)
	switch {
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("the current user cannot read %s: use sudo, or add the user to the file's group", f.Key)
	case err != nil:
		return err
	}
	return key.Close()
}

// An InventoryFile is the inventory as a file or directory.
type InventoryFile struct {
	Path     string
	Content  []byte // nil for a directory
	Edit     string // how to apply changes: edit, patch or none
	Unwrites string // why it is not writable; empty if it is
	Faults   []string
	Warnings []inventory.Finding // includes notes

	UnresolvedValues []string // those Faults that leave a value unknown
	LoadedInventory  *ParsedInventory
}

// A ParsedInventory is a parsed inventory, with the values derived from it.
type ParsedInventory struct {
	Inventory      *inventory.Inventory
	Group          *inventory.Group
	Findings       []inventory.Finding
	PlannedMembers sync.Map // observe.newMemberEntry by observe.newMemberKey

	findMembers sync.Once
	members     []inventory.ReportHost // see FilesWithVariables
}

// A CAPhase is a phase of a CA rotation.
type CAPhase string

// The phases of a CA rotation.
const (
	Trust   CAPhase = "trust"
	Sign    CAPhase = "sign"
	Retire  CAPhase = "retire"
	Abandon CAPhase = "abandon"
)

// OwnFiles are the TLS files that the environment or the inventory specifies for this
// admin host's connections to members.
type OwnFiles struct {
	Files    ClientFiles
	CA, Cert []byte
	Problem  string
}

// HasInstallSource reports whether the inventory says where etcd comes from.
func (v View) HasInstallSource() bool {
	return v.Wanted.BinaryFrom != "" || v.Wanted.PackageSet || v.Wanted.PackageVersion != ""
}
