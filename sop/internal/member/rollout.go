package member

import (
	"cmp"
	"encoding/json"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/varname"
)

// Wanted has the parts of an installation that a rollout can change. A part that the inventory does
// not set has its present value: a default is no request to change a member.
type Wanted struct {
	Name, PeerURL, ClientURL string
	// Moves are the copies that bring the data into the wanted directories.
	Moves []Move
}

// A Move takes one of the two parts of a member's data elsewhere: the database, or the WAL.
type Move struct {
	From Place `json:"from"`
	To   Place `json:"to"`
}

// A Place is where one part of a member's data is.
type Place struct {
	Path string `json:"path"` // has the part's files
	Dir  string `json:"dir"`  // has Path, and is set aside once the member no longer uses it
}

// A Rollout records on a member's host what the rollout of a change has to clean up, because nothing
// else distinguishes an old port from a second one that is meant to stay. It is written before the
// first change and removed after the last, so any admin host can finish the rollout.
type Rollout struct {
	Member      uint64   `json:"member"`
	Names       []string `json:"names,omitempty"`        // the former ones
	ClientPorts []int    `json:"client_ports,omitempty"` // the former ones and the new one
	PeerPorts   []int    `json:"peer_ports,omitempty"`   // likewise
	Moves       []Move   `json:"moves,omitempty"`
	// Copied has, by the path of each copy, when its original was last written to. A copy with a later
	// write has been in use.
	Copied map[string]time.Time `json:"copied,omitempty"`
	// Damage says why the file cannot be parsed.
	Damage error `json:"-"`
}

// RolloutPath returns where the Rollout of an installation is.
func RolloutPath(l config.Layout) string { return l.Conf + ".etcdrill-rollout" }

func readRollout(f host.File) (r Rollout) {
	if f.Exists && f.Problem == "" {
		r.Damage = json.Unmarshal(f.Content, &r)
	}
	return r
}

// Write returns the action that stores the record.
func (r Rollout) Write(l config.Layout) host.WriteFile {
	text, _ := json.Marshal(r) // it has only numbers, strings and times of files
	return host.WriteFile{Path: RolloutPath(l), Content: append(text, '\n'), Owner: "root", Group: "root", Mode: 0o644}
}

// PlacesOf returns both ends of some moves.
func PlacesOf(moves []Move) (all []Place) {
	for _, m := range moves {
		for _, p := range []Place{m.From, m.To} {
			if !slices.Contains(all, p) {
				all = append(all, p)
			}
		}
	}
	return all
}

// wanted compares a member's installation with the inventory.
func (n *node) wanted() Wanted {
	in := n.in
	w := Wanted{Name: in.Name, PeerURL: in.PeerURL, ClientURL: in.ClientURL}
	if !n.present || n.Outside {
		return w
	}
	w.Name = cmp.Or(n.Spec.MemberName, in.Name)
	if n.Spec.IsSet(varname.PeerPort) {
		w.PeerURL = WithPort(in.PeerURL, n.Spec.PeerPort)
	}
	if n.Spec.IsSet(varname.Port) {
		w.ClientURL = WithPort(in.ClientURL, n.Spec.ClientPort)
	}
	if in.Own() {
		w.Moves = n.moves()
	}
	return w
}

// moves returns the parts of the data that are not where the inventory wants them.
func (n *node) moves() (all []Move) {
	dataDir := path.Clean(n.in.DataDir)
	newDataDir := dataDir
	if n.Spec.IsSet(varname.Data) {
		newDataDir = path.Clean(n.Declared.DataDir)
	}
	if newDataDir != dataDir {
		all = append(all, Move{databaseIn(dataDir), databaseIn(newDataDir)})
	}
	wal, newWALDir := n.walPlace(), path.Clean(n.Declared.WALDir)
	below, isInDataDir := strings.CutPrefix(wal.Path, dataDir+"/")
	switch {
	case n.Declared.WALDir != "" && (wal.Path == newWALDir || wal.Path == config.LogIn(newWALDir)):
	case n.Declared.WALDir != "":
		if isInDataDir && newDataDir != dataDir {
			wal.Dir = dataDir
		}
		all = append(all, Move{wal, Place{Path: config.LogIn(newWALDir), Dir: newWALDir}})
	case isInDataDir && newDataDir != dataDir:
		wal.Dir = dataDir
		all = append(all, Move{wal, Place{Path: path.Join(newDataDir, below), Dir: newDataDir}})
	}
	return all
}

func databaseIn(dataDir string) Place { return Place{Path: DatabaseDir(dataDir), Dir: dataDir} }

// DatabaseDir returns the directory of the database and of raft's snapshots.
func DatabaseDir(dataDir string) string { return path.Join(dataDir, "member/snap") }

// DefaultWALDir returns where the WAL is without the setting wal-dir.
func DefaultWALDir(dataDir string) string { return path.Join(dataDir, "member/wal") }

// walPlace returns where the member's WAL is.
func (n *node) walPlace() Place {
	in := n.in
	isSegment := func(name string) bool { return path.Ext(name) == ".wal" }
	configured := path.Clean(in.Next.Values["wal-dir"])
	switch {
	case in.WALDir != "" && slices.ContainsFunc(n.Facts.Dirs[in.WALDir].Entries, isSegment):
		return Place{Path: in.WALDir, Dir: in.WALDir}
	case in.WALDir != "":
		return Place{Path: config.LogIn(in.WALDir), Dir: in.WALDir}
	case strings.HasPrefix(configured, in.DataDir+"/"):
		return Place{Path: configured, Dir: configured}
	}
	return Place{Path: DefaultWALDir(in.DataDir), Dir: DefaultWALDir(in.DataDir)}
}

// PortOf returns the port of an HTTP or HTTPS URL, or 0.
func PortOf(url string) int {
	port, _ := strconv.Atoi(parseEndpoint(url).port) // an invalid URL has none
	return port
}

// WithPort returns a URL with another port. One without a port is returned as it is.
func WithPort(url string, port int) string {
	e := parseEndpoint(url)
	if e.port == "" {
		return url
	}
	e.port = strconv.Itoa(port)
	return e.String()
}
