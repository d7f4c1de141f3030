// Package incident draws the inputs of the seeded simulations: a cluster, procedures that may be
// killed, damage, and what an administrator tries before running status. They are plain values, so
// the same seed runs on the fakes of package sop and on a lab.
//
// It is under testdata because the tests of two trees import it and it is not part of the API.
package incident

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/etcdrill/etcdrill/sop/target"
)

// An Incident is a cluster and what happens to it. Clients write before each event and after the
// last. An event that is refused, or is not possible by then, has no effect.
type Incident struct {
	Cluster
	Events []Event
}

// A Cluster is the healthy state at the start. Its hosts are numbered from 0, and host number
// Members is a blank spare.
type Cluster struct {
	Members int // 1 to 5
	Layout  Layout
	New     bool // the members have initial-cluster-state new and their first token; otherwise existing
	Root    bool // status is run with -sudo from the start
	Records bool // the admin host has records of the cluster

	// Only the fakes build the following.

	Auth         bool // enableAuth has run
	AuthByHand   bool // all clients share one user, and no host has root's password
	Patroni      bool
	Shared       bool // Patroni runs on the hosts of the first two members
	TwoDatabases bool
	Unlisted     bool // the inventory lacks the database hosts
	// Installer, unless zero, selects a site with TLS that another tool has built, with its own paths, owners and
	// settings. It has three members and a Patroni.
	Installer int
}

// A Layout is the form of the members' configuration. All but Pigsty have other paths.
type Layout string

// The layouts.
const (
	Pigsty Layout = "pigsty"
	YAML   Layout = "yaml"
	Env    Layout = "env"
	Flags  Layout = "flags"
)

// An Event is a procedure or a kind of damage.
type Event struct {
	Kind  Kind
	Hosts []int    // empty for a procedure without any
	Words []string // further arguments and options
	Way
}

// A Way is how a procedure is run.
type Way struct {
	Kill int // the kill point at which it is killed; 0 for none
	// Suspend is the kill point at which it sleeps, until another admin host has run a command; 0 for none.
	Suspend        int
	InRunbook      bool
	FromSecondHost bool // which has the same inventory and keys, and its own records
}

// Arguments returns the words after the name of a procedure's target. spare is the host that is added by default.
func (e Event) Arguments(hostName func(number int) string, spare int) []string {
	var names []string
	for _, number := range e.Hosts {
		names = append(names, hostName(number))
	}
	switch {
	case e.Kind == AddMember && len(names) == 0, e.Kind == ReplaceMember && len(names) == 1:
		names = append(names, hostName(spare))
	case e.Kind == MoveLeader:
		names = []string{"-to=" + names[0]}
	case e.Kind != ReplaceMember && len(names) > 0:
		names = []string{strings.Join(names, ",")}
	}
	return append(names, e.Words...)
}

// A Kind names an event.
type Kind string

// Each procedure is an event, named as its target. It is run without waivers. These are those of incidents.
const (
	AddMember     Kind = "addMember" // of the spare
	RemoveMember  Kind = "removeMember"
	ReplaceMember Kind = "replaceMember" // by the spare
	StartMember   Kind = "startMember"
	StopMember    Kind = "stopMember"
	MoveLeader    Kind = "moveLeader" // -to
	ForgetHost    Kind = "forgetHost" // then restore of the last Snapshot, if any, with unfenced waived
	Restart       Kind = "restart"
	Snapshot      Kind = "snapshot"
)

// Damage. Where it needs a stopped member, all its hosts are stopped before any is started again.
const (
	Stop         Kind = "stop"              // systemctl stop
	Reboot       Kind = "reboot"            // a power loss, after which the hosts boot
	LoseHost     Kind = "lose-host"         // powered off for good
	Hide         Kind = "hide"              // the admin host reaches neither SSH nor etcd; the peers do
	Partition    Kind = "partition"         // each is cut off from all peers; the admin host reaches it
	Wipe         Kind = "wipe"              // stop, delete DATA/member
	Reinstall    Kind = "reinstall"         // Wipe and start, as a playbook does
	Unlink       Kind = "unlink"            // delete DATA/member under the running process
	DamageWAL    Kind = "damage-wal"        // stop, change a byte in a late WAL record, start
	RotWAL       Kind = "rot-wal"           // change that byte under the running process
	DamageDB     Kind = "damage-db"         // stop, overwrite the start of the database, start
	LoseWrites   Kind = "lose-writes"       // stop, delete the newest revisions but keep consistent_index, start
	ForceNew     Kind = "force-new-cluster" // restart once with that setting, and take it out again
	DeleteConfig Kind = "delete-config"     // stop, delete the configuration file; not with Flags
	RemoveByHand Kind = "member-remove"     // etcdctl member remove
	AddByHand    Kind = "member-add"        // etcdctl member add of the spare, as a voter that never starts
	Unlist       Kind = "unlist"            // delete the host from the inventory, unless it is the last
)

// Damage to who is who. Only DrawIdentity draws it, and only the fakes apply it.
const (
	SameIDs    Kind = "same-ids"    // there was no cluster: each host was first started with etcd's defaults
	NeverStart Kind = "never-start" // there was no cluster: all hosts have the same member name
	Readdress  Kind = "readdress"   // the host gets the spare's address, in the inventory too
)

// The other events of a life.
const (
	Status       Kind = "status"        // the administrator follows its advice, until it passes
	Again        Kind = "again"         // the last procedure is run again, to its end
	Set          Kind = "set"           // variables of the inventory, as NAME=VALUE
	List         Kind = "list"          // add the host to the inventory
	Revert       Kind = "revert"        // take the inventory from before the last set or list
	Days         Kind = "days"          // two days pass
	PowerCut     Kind = "power-cut"     // etcd and PostgreSQL stop, and the replicas lack rows; only Patroni starts
	FillUp       Kind = "fill-up"       // the database reaches its quota
	DamageBackup Kind = "damage-backup" // the newest file in Backups is cut short
)

// IsProcedure reports whether etcdrill itself runs the event.
func (k Kind) IsProcedure() bool { return procedures()[k] }

var procedures = sync.OnceValue(func() map[Kind]bool {
	all := map[Kind]bool{}
	for _, t := range target.All() {
		all[Kind(t.Name)] = t.IsProcedure()
	}
	return all
})

// IsOfIncidents reports whether Draw or DrawIdentity can return the event.
func (k Kind) IsOfIncidents() bool {
	if k.IsProcedure() {
		return slices.Contains([]Kind{AddMember, RemoveMember, ReplaceMember, StartMember, StopMember, MoveLeader, ForgetHost, Restart, Snapshot}, k)
	}
	return !slices.Contains([]Kind{Status, Again, Set, List, Revert, Days, PowerCut, FillUp, DamageBackup}, k)
}

// String returns the form that Parse reads, such as "3 env new root; addMember @7; wipe 0 2".
func (in Incident) String() string {
	s := fmt.Sprint(in.Members, " ", in.Layout)
	for i, on := range in.options() {
		if *on {
			s += " " + optionNames[i]
		}
	}
	if in.Installer > 0 {
		s += installerWord + strconv.Itoa(in.Installer)
	}
	for _, e := range in.Events {
		s += "; " + e.String()
	}
	return s
}

const installerWord = " installer="

var optionNames = []string{"new", "root", "records", "auth", "auth-by-hand", "patroni", "shared", "two-databases", "unlisted"}

func (c *Cluster) options() []*bool {
	return []*bool{&c.New, &c.Root, &c.Records, &c.Auth, &c.AuthByHand, &c.Patroni, &c.Shared, &c.TwoDatabases, &c.Unlisted}
}

func (e Event) String() string {
	words := []string{string(e.Kind)}
	for _, h := range e.Hosts {
		words = append(words, strconv.Itoa(h))
	}
	return strings.Join(append(words, e.Words...), " ") + e.Way.String()
}

// String begins with a space, unless it is empty.
func (w Way) String() (s string) {
	if w.Kill > 0 {
		s += " @" + strconv.Itoa(w.Kill)
	}
	if w.Suspend > 0 {
		s += " ~" + strconv.Itoa(w.Suspend)
	}
	if w.InRunbook {
		s += " +runbook"
	}
	if w.FromSecondHost {
		s += " +second"
	}
	return s
}

// parseEvent leaves a bad number as zero. Parse finds that by writing the result again.
func parseEvent(text string) Event {
	words := strings.Split(text, " ")
	e := Event{Kind: Kind(words[0])}
	for _, word := range words[1:] {
		number, err := strconv.Atoi(strings.TrimLeft(word, "@~"))
		switch {
		case strings.HasPrefix(word, "@"):
			e.Kill = number
		case strings.HasPrefix(word, "~"):
			e.Suspend = number
		case word == "+runbook":
			e.InRunbook = true
		case word == "+second":
			e.FromSecondHost = true
		case err == nil:
			e.Hosts = append(e.Hosts, number)
		case e.Kind.IsProcedure() || e.Kind == Set:
			e.Words = append(e.Words, word)
		}
	}
	return e
}

// Parse reads what String has written.
func Parse(text string) (Incident, error) {
	var in Incident
	parts := strings.Split(text, "; ")
	_, err := fmt.Sscan(parts[0], &in.Members, &in.Layout)
	for i, on := range in.options() {
		*on = slices.Contains(strings.Fields(parts[0]), optionNames[i])
	}
	if _, number, isGiven := strings.Cut(parts[0], installerWord); isGiven {
		in.Installer, _ = strconv.Atoi(number)
	}
	for _, part := range parts[1:] {
		in.Events = append(in.Events, parseEvent(part))
	}
	if err != nil || in.String() != text {
		return Incident{}, fmt.Errorf("%q is not an incident; write it like %q", text, Draw(1))
	}
	return in, nil
}
