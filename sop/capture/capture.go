package capture

import (
	"bytes"
	"errors"
	"fmt"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/etcdrill/etcdrill/sop/inventory"
)

// Version is the version of the format that is written.
const Version = 1

// The limits of a capture.
const (
	MaxSiteBytes = 16 << 20
	MaxSiteHosts = 4000
	MaxMembers   = 15 // hosts with a member or with data
)

// CheckSize returns an error if a group and its clients have too many hosts for a capture.
func CheckSize(g *inventory.Group) error {
	if n := len(g.Hosts) + len(g.Others); n > MaxSiteHosts {
		return fmt.Errorf("this cluster and its clients have %d hosts, and a capture or a rehearsal takes at most %d", n, MaxSiteHosts)
	}
	return nil
}

// A Capture describes a cluster at one moment.
type Capture struct {
	Version int       `yaml:"version"`
	Taken   time.Time `yaml:"taken"`
	Group   string    `yaml:"group" rule:"name"`

	Leader   string `yaml:"leader,omitempty" rule:"host"` // empty without a quorum
	Revision int64  `yaml:"revision,omitempty"`
	Keys     int64  `yaml:"keys,omitempty"`
	Auth     bool   `yaml:"authentication,omitempty"`

	// Diagnoses are those of status. A twin is compared with them.
	Diagnoses []Diagnosis `yaml:"diagnoses,omitempty"`
	// Unknown lists what could not be read or was left out. It is only printed.
	Unknown []string `yaml:"unknown,omitempty" rule:"sentence"`

	Admin     Admin  `yaml:"admin"`
	Hosts     []Host `yaml:"hosts"`
	Inventory Group  `yaml:"inventory"` // the group "all"
}

// A Diagnosis is a finding of status.
type Diagnosis struct {
	ID   string `yaml:"id" rule:"name"`
	Host string `yaml:"host,omitempty" rule:"host"`
}

// Admin is what the admin host has.
type Admin struct {
	CA        string    `yaml:"ca,omitempty" rule:"key|certificate"` // what files/pki has of the CA
	CAExpires time.Time `yaml:"ca-expires,omitempty"`
	// Recorded says which cluster the recorded cluster ID belongs to.
	Recorded string    `yaml:"recorded-cluster,omitempty" rule:"this|other"`
	Login    bool      `yaml:"login,omitempty"` // etcd accepts its credentials
	Snapshot time.Time `yaml:"snapshot-taken,omitempty"`
	// SnapshotRevision is the revision of that snapshot.
	SnapshotRevision int64    `yaml:"snapshot-revision,omitempty"`
	Pending          []string `yaml:"pending-updates,omitempty,flow" rule:"host"`
	Runs             []Run    `yaml:"runs,omitempty"`
}

// A Run is an earlier procedure that changed the membership or was interrupted.
type Run struct {
	Procedure string    `yaml:"procedure" rule:"procedure"`
	Began     time.Time `yaml:"began"`
	// Interrupted is the ID of the last step that it began, if it was not finished.
	Interrupted string   `yaml:"interrupted-at,omitempty" rule:"name"`
	Added       []string `yaml:"added,omitempty,flow" rule:"host"`
	Removed     []string `yaml:"removed,omitempty,flow" rule:"host"`
}

// A Host is a host of the inventory, of a member, or of an endpoint that a file lists.
type Host struct {
	Name     string `yaml:"name" rule:"host"` // as in the inventory
	Address  string `yaml:"address" rule:"address"`
	Hostname string `yaml:"hostname,omitempty" rule:"name"`
	Reach    Reach  `yaml:"reach,omitempty" rule:"down|hidden|no-ssh|no-client-port"`
	// CutOff are the hosts that it cannot connect to.
	CutOff []string `yaml:"cut-off-from,omitempty,flow" rule:"host"`

	Member  *Member `yaml:"member,omitempty"` // nil if it is not in the member list
	Service Service `yaml:"service,omitempty" rule:"running|starting|failing|hung|stopped|masked"`
	Enabled bool    `yaml:"enabled,omitempty"`
	Data    Data    `yaml:"data,omitempty" rule:"own|deleted|damaged-wal|damaged-database|corrupt|split|removed|foreign"`
	// Version is that of the installed etcd. Running is that of the process, if it differs.
	Version string `yaml:"etcd,omitempty" rule:"version"`
	Running string `yaml:"running-etcd,omitempty" rule:"version"`

	Has []Part `yaml:"has,omitempty,flow" rule:"user|etcdctl|etcdutl|unit|config|invalid-config|certificate|no-key|issued-certificate|join-drop-in|password-file|set-aside-data"`
	// CertificateExpires is when the first of the member's certificates expires.
	CertificateExpires time.Time `yaml:"certificate-expires,omitempty"`
	// Installation is how etcd is or would be installed; nil on a host that is only a client.
	Installation *Installation `yaml:"installation,omitempty"`
	Clients      []Client      `yaml:"clients,omitempty"`
	Dependents   []Dependent   `yaml:"dependents,omitempty"`
}

// A Dependent is a unit that systemd stops together with etcd. It has an entry for each such directive.
type Dependent struct {
	Unit      string `yaml:"unit" rule:"name"`
	Directive string `yaml:"directive" rule:"Requires|Requisite|BindsTo|PartOf|StopPropagatedFrom"`
	// Through is the Dependent that the directive names. It is empty for etcd's unit.
	Through string `yaml:"through,omitempty" rule:"name"`
	// Role is "postgres" for Patroni and PostgreSQL, "vip-manager", or empty for any other unit.
	Role    string `yaml:"role,omitempty" rule:"postgres|vip-manager"`
	Runs    bool   `yaml:"runs,omitempty"`
	Enabled bool   `yaml:"enabled,omitempty"`
}

// Reach says how a host is unreachable from the admin host. It is empty if it is reachable.
type Reach string

// The ways in which a host is unreachable.
const (
	Down         Reach = "down"           // for the other hosts too, as far as is known
	Hidden       Reach = "hidden"         // only for the admin host
	NoSSH        Reach = "no-ssh"         // its member answers
	NoClientPort Reach = "no-client-port" // its member answers on the host itself
)

// Service is the state of etcd's unit.
type Service string

// The states of a unit.
const (
	Running  Service = "running"
	Starting Service = "starting" // etcd is not ready
	Failing  Service = "failing"  // etcd exits when it is started
	Hung     Service = "hung"     // etcd runs and does not answer
	Stopped  Service = "stopped"
	Masked   Service = "masked"
)

// Data says what a data directory holds. It is empty if there is no data.
type Data string

// The states of a data directory.
const (
	Own             Data = "own"
	Deleted         Data = "deleted" // under the running member
	DamagedWAL      Data = "damaged-wal"
	DamagedDatabase Data = "damaged-database"
	Corrupt         Data = "corrupt" // it differs from that of the majority
	Split           Data = "split"   // it serves alone, as after force-new-cluster
	Removed         Data = "removed" // of a former member
	Foreign         Data = "foreign" // of another cluster
)

// A Part is something that a host may have.
type Part string

// The parts of a host.
const (
	User          Part = "user"
	Etcdctl       Part = "etcdctl"
	Etcdutl       Part = "etcdutl"
	Unit          Part = "unit"
	Config        Part = "config"
	InvalidConfig Part = "invalid-config"
	Certificate   Part = "certificate"
	NoKey         Part = "no-key"             // a former member keeps its certificate, but not the key
	Issued        Part = "issued-certificate" // in files/pki on the admin host
	JoinDropIn    Part = "join-drop-in"
	PasswordFile  Part = "password-file"
	SetAside      Part = "set-aside-data"
)

// A Member is an entry of the member list.
type Member struct {
	Learner   bool     `yaml:"learner,omitempty"`
	Unstarted bool     `yaml:"unstarted,omitempty"`
	Behind    int64    `yaml:"behind,omitempty"` // raft entries
	Size      int64    `yaml:"database-bytes,omitempty"`
	Used      int64    `yaml:"used-bytes,omitempty"`
	Alarms    []string `yaml:"alarms,omitempty,flow" rule:"NOSPACE|CORRUPT"`
}

// An Installation is the identity, the files and the settings of a member.
type Installation struct {
	Name      string `yaml:"name" rule:"name"`
	PeerURL   string `yaml:"peer-url" rule:"url"`
	ClientURL string `yaml:"client-url" rule:"url"`

	Unit     string   `yaml:"unit,omitempty" rule:"name"`
	Packaged bool     `yaml:"packaged-unit,omitempty"`             // its file is in /usr/lib
	DropIns  []string `yaml:"drop-ins,omitempty,flow" rule:"name"` // the names of the unit's drop-in files
	Binary   string   `yaml:"binary,omitempty" rule:"path"`
	User     string   `yaml:"user,omitempty" rule:"name"`
	Form     string   `yaml:"form,omitempty" rule:"yaml|env|flags"`
	Conf     string   `yaml:"config,omitempty" rule:"path"`
	DataDir  string   `yaml:"data-dir,omitempty" rule:"path"`
	WALDir   string   `yaml:"wal-dir,omitempty" rule:"path"`
	// StandardUnit and StandardConf are set if the file is exactly as etcdrill writes it.
	StandardUnit bool `yaml:"standard-unit,omitempty"`
	StandardConf bool `yaml:"standard-config,omitempty"`

	TLS     TLS `yaml:"tls,omitempty"`
	PeerTLS TLS `yaml:"peer-tls,omitempty"`
	// NoClientCA and NoPeerCA are set if the member has TLS on that port, but no trusted CA file for it.
	// It then asks for no certificate there.
	NoClientCA bool `yaml:"no-client-ca,omitempty"`
	NoPeerCA   bool `yaml:"no-peer-ca,omitempty"`

	// Initial are the hosts in initial-cluster, and State is initial-cluster-state.
	Initial []string `yaml:"initial-cluster,omitempty,flow" rule:"host"`
	State   string   `yaml:"initial-cluster-state,omitempty" rule:"new|existing"`
	// Settings are those of the next start. RunningSettings are those of the process, if they differ.
	Settings        Settings `yaml:"settings,omitempty"`
	RunningSettings Settings `yaml:"running-settings,omitempty"`
}

// TLS has the paths of a CA, a certificate and its key.
type TLS struct {
	CA   string `yaml:"ca,omitempty" rule:"path"`
	Cert string `yaml:"cert,omitempty" rule:"path"`
	Key  string `yaml:"key,omitempty" rule:"path"`
}

// Settings are etcd's settings by the names of their flags.
type Settings map[string]string

// A Client is a file that lists members.
type Client struct {
	Kind      string   `yaml:"kind" rule:"etcdctl|patroni|patronictl|vip-manager|other"`
	Path      string   `yaml:"path" rule:"path"`
	Endpoints []string `yaml:"endpoints,flow" rule:"host"`
	TLS       TLS      `yaml:"tls,omitempty"`
	Login     bool     `yaml:"login,omitempty"`
	Runs      bool     `yaml:"runs,omitempty"`
	Scope     string   `yaml:"scope,omitempty" rule:"name"` // Patroni's cluster
	Timing    *Timing  `yaml:"timing,omitempty"`
	// EndpointKey is the key of Patroni's section etcd3 that names its only endpoint. It is empty for hosts.
	EndpointKey string `yaml:"endpoint-key,omitempty" rule:"host|url"`
	ByUnit      bool   `yaml:"by-unit,omitempty"`     // only the unit or the process that reads the file shows where it is
	UseProxies  bool   `yaml:"use-proxies,omitempty"` // Patroni does not discover the members
}

// Timing has Patroni's dynamic settings, in seconds.
type Timing struct {
	TTL          int64 `yaml:"ttl" json:"ttl"`
	LoopWait     int64 `yaml:"loop_wait" json:"loop_wait"`
	RetryTimeout int64 `yaml:"retry_timeout" json:"retry_timeout"`
	Failsafe     bool  `yaml:"failsafe_mode" json:"failsafe_mode"`
}

// Host returns the host with a name, or nil.
func (c *Capture) Host(name string) *Host {
	for i := range c.Hosts {
		if c.Hosts[i].Name == name {
			return &c.Hosts[i]
		}
	}
	return nil
}

// Marshal returns the text of the file.
func (c *Capture) Marshal() ([]byte, error) {
	return encode("# A capture of an etcd cluster. It has no passwords, private keys or data.\n"+
		"# Build a lab from it with: etcdrill lab:up -from=FILE\n", c)
}

func encode[T *Capture | map[string]Group](heading string, value T) ([]byte, error) {
	b := bytes.NewBufferString(heading)
	e := yaml.NewEncoder(b)
	e.SetIndent(2)
	if err := errors.Join(e.Encode(value), e.Close()); err != nil {
		return nil, fmt.Errorf("encode the capture: %w", err)
	}
	return b.Bytes(), nil
}
