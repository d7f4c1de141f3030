package member

import (
	"cmp"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
)

// Wanted has the parts of an installation that a rollout can change. A part that the inventory does
// not set has its present value: a default is no request to change a member. The exception is a variable
// that was removed in the middle of its rollout. The member then gets its former value back.
type Wanted struct {
	Name, PeerURL, ClientURL string
	// DataDir and WAL are where the data is after the Moves. They are empty for a host without a member.
	DataDir string
	WAL     Place
	// Moves are the copies that bring the data into the wanted directories.
	Moves []Move
	// Before has the values that the member had before the rollout, for each one that changes.
	Before Choice
}

// A Choice has a value for some of the variables that can be rolled out. The others are zero.
type Choice struct {
	ClientPort int    `json:"client_port,omitempty"`
	PeerPort   int    `json:"peer_port,omitempty"`
	Name       string `json:"name,omitempty"`
	DataDir    string `json:"data_dir,omitempty"`
	WALDir     string `json:"wal_dir,omitempty"` // or walInDataDir
}

// walInDataDir is where the WAL is by default, in any data directory.
const walInDataDir = "member/wal"

// or fills in the values that c lacks.
func (c Choice) or(other Choice) Choice {
	return Choice{
		ClientPort: cmp.Or(c.ClientPort, other.ClientPort),
		PeerPort:   cmp.Or(c.PeerPort, other.PeerPort),
		Name:       cmp.Or(c.Name, other.Name),
		DataDir:    cmp.Or(c.DataDir, other.DataDir),
		WALDir:     cmp.Or(c.WALDir, other.WALDir),
	}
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

// set returns what the inventory sets for a host.
func (n *node) set() (c Choice) {
	c.Name, c.WALDir = n.Spec.MemberName, n.Declared.WALDir
	if n.Spec.IsSet(varname.Port) {
		c.ClientPort = PortOf(n.Declared.ClientURL)
	}
	if n.Spec.IsSet(varname.PeerPort) {
		c.PeerPort = PortOf(n.Declared.PeerURL)
	}
	if n.Spec.IsSet(varname.Data) {
		c.DataDir = path.Clean(n.Declared.DataDir)
	}
	if n.Spec.IsSet(varname.WALDir) {
		c.WALDir = path.Clean(cmp.Or(c.WALDir, walInDataDir))
	}
	return c
}

// asked returns the values that a member is to have, as far as anybody has chosen them.
func (n *node) asked() Choice { return n.set().or(n.before) }

// wanted compares a member's installation with the inventory.
func (n *node) wanted() Wanted {
	in := n.in
	w := Wanted{Name: in.Name, PeerURL: in.PeerURL, ClientURL: in.ClientURL}
	if in.Own() {
		w.DataDir, w.WAL = path.Clean(in.DataDir), n.walPlace()
	}
	if !n.present || n.Outside {
		return w
	}
	asked := n.asked()
	var present Choice // of the values that change
	if asked.Name != "" && asked.Name != in.Name {
		w.Name, present.Name = asked.Name, in.Name
	}
	if port := PortOf(in.PeerURL); asked.PeerPort != 0 && asked.PeerPort != port {
		w.PeerURL, present.PeerPort = WithPort(in.PeerURL, asked.PeerPort), port
	}
	if port := PortOf(in.ClientURL); asked.ClientPort != 0 && asked.ClientPort != port {
		w.ClientURL, present.ClientPort = WithPort(in.ClientURL, asked.ClientPort), port
	}
	if in.Own() {
		present = present.or(w.addMoves(asked, in.WALDir))
	}
	w.Before = n.before.or(present)
	return w
}

// addMoves moves the parts of the data that are not where they are asked to be. It returns the present
// values of the variables that cause a move.
func (w *Wanted) addMoves(asked Choice, walDir string) (present Choice) {
	dataDir, wal := w.DataDir, w.WAL
	w.DataDir = cmp.Or(asked.DataDir, dataDir)
	movesDatabase := w.DataDir != dataDir
	if movesDatabase {
		present.DataDir = dataDir
		w.Moves = append(w.Moves, Move{databaseIn(dataDir), databaseIn(w.DataDir)})
	}
	below, isInDataDir := strings.CutPrefix(wal.Path, dataDir+"/")
	asksForDataDir := asked.WALDir == walInDataDir || asked.WALDir == DefaultWALDir(w.DataDir)
	asksForOwnDir := asked.WALDir != "" && !asksForDataDir
	switch {
	case asksForOwnDir && (wal.Path == asked.WALDir || wal.Path == config.LogIn(asked.WALDir)):
		return present
	case asksForOwnDir:
		w.WAL = Place{Path: config.LogIn(asked.WALDir), Dir: asked.WALDir}
		present.WALDir = cmp.Or(walDir, walInDataDir)
	case asksForDataDir && !isInDataDir:
		w.WAL = Place{Path: DefaultWALDir(w.DataDir), Dir: w.DataDir}
		present.WALDir = walDir
	case isInDataDir && movesDatabase:
		w.WAL = Place{Path: path.Join(w.DataDir, below), Dir: w.DataDir}
	default:
		return present
	}
	if isInDataDir && movesDatabase {
		wal.Dir = dataDir
	}
	w.Moves = append(w.Moves, Move{wal, w.WAL})
	return present
}

// HasDatabase reports whether the place is that of the database, and not of the WAL.
func (p Place) HasDatabase() bool { return p.Path == DatabaseDir(p.Dir) }

func databaseIn(dataDir string) Place { return Place{Path: DatabaseDir(dataDir), Dir: dataDir} }

// DatabaseDir returns the directory of the database and of raft's snapshots.
func DatabaseDir(dataDir string) string { return path.Join(dataDir, "member/snap") }

// DefaultWALDir returns where the WAL is without the setting wal-dir.
func DefaultWALDir(dataDir string) string { return path.Join(dataDir, walInDataDir) }

// walPlace returns where the member's WAL is.
func (n *node) walPlace() Place {
	in := n.in
	configured := path.Clean(in.Next.Values["wal-dir"])
	switch {
	case in.WALDir != "":
		return Place{Path: segmentsIn(in.WALDir, n.Facts), Dir: in.WALDir}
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

// WithPorts returns a list of URLs in which each one that has one of the ports in from is there once for
// each port in to.
func WithPorts(list string, from []int, to ...int) string {
	var all []string
	for _, port := range to {
		for _, url := range textfmt.Items(list) {
			if slices.Contains(from, PortOf(url)) {
				url = WithPort(url, port)
			}
			if !slices.Contains(all, url) {
				all = append(all, url)
			}
		}
	}
	return strings.Join(all, ",")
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
