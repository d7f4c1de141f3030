package pghistory

import (
	"fmt"
	"slices"
	"strings"
)

var (
	inventoryWords = map[inventoryKind]string{
		pigsty: "The inventory is Pigsty's.",
		bare:   "The inventory lists the database hosts without variables.",
	}
	placementWords = map[placement]string{
		ownHost:     "etcd has one member, on a host of its own.",
		sharedHosts: "etcd has three members, which share their hosts with Patroni.",
	}
	shapeWords = map[shape]string{
		pair:      "The scope shop has two instances.",
		trio:      "The scope shop has three instances.",
		twoScopes: "The scope shop has two instances, and the scope other has one.",
		standby:   "The scope shop has two instances, and is a standby cluster of the scope other.",
	}
	eventWords = map[event]string{
		snapshot:    "A snapshot of etcd is saved.",
		switchover:  "A switchover moves the leader.",
		promotion:   "The standby cluster is promoted.",
		newSlot:     "A permanent slot is added.",
		lagReplica:  "A replica stops receiving WAL.",
		stopReplica: "A replica is stopped.",
		wipeReplica: "A replica loses its data directory.",
		failover:    "The leader is stopped, and a replica takes over.",
		drill:       "A replica is promoted by hand, written to, and stopped.",
		startAlone:  "A replica is started as a primary without a promotion, written to, and made a replica again.",
		walSwitch:   "The primary switches to the next WAL segment.",
		reinit:      "A replica is reinitialized.",
		noFailover:  "A replica gets the tag nofailover.",
	}
	disasterWords = map[disaster]string{
		etcdAlone: "etcd loses its data.",
		powerCut:  "All hosts lose power, and etcd loses its data.",
	}
	damageWords = map[damage]string{
		silence:     "The host of a %s is silent.",
		missingData: "The volume of a %s is not mounted.",
		olderData:   "The data directory of a %s is replaced by an older copy.",
		brokenData:  "The data directory of a %s is damaged, so that it cannot start.",
	}
	fateWords = map[fate]string{
		returns: "It returns after the first run.",
		givenUp: "The operator gives it up when a waiver is offered.",
	}
	killWords = map[killPoint]string{
		whenSeeded: "The run is killed once it has recorded the keys of the new cluster.",
		whenPaused: "The run is killed once a Patroni reports the pause.",
	}
)

// inWords describes the history, one sentence on a line.
func (h history) inWords() string {
	lines := []string{
		inventoryWords[h.inventory],
		placementWords[h.etcd],
		shapeWords[h.shape],
		fmt.Sprintf("Replication is %s, failsafe mode is %s, and authentication is %s.", h.mode, h.failsafe, h.auth),
		fmt.Sprintf("WAL archiving is %s.", h.archiving),
	}
	for _, e := range h.events {
		lines = append(lines, eventWords[e])
	}
	if h.suspended != notSuspended {
		lines = append(lines, suspensionWords[h.suspended])
	}
	if h.outage != noOutage {
		lines = append(lines, outageWords[h.outage], mishapWords[h.mishap], omissionWords[h.unlisted], h.boots.words(),
			abandonWords[h.abandoned], "The operator follows status.", killWords[h.killed])
		lines = slices.DeleteFunc(lines, func(line string) bool { return line == "" })
		return strings.TrimSpace(strings.Join(lines, "\n"))
	}
	lines = append(lines, disasterWords[h.disaster])
	if h.victim != noHost {
		lines = append(lines, fmt.Sprintf(damageWords[h.damage], h.victim))
	}
	if h.victim != noHost && h.damage.canBeUndone() {
		lines = append(lines, fateWords[h.fate])
	}
	lines = append(lines,
		fmt.Sprintf("The operator begins a %s.", h.recovery),
		fmt.Sprintf("The instances reach etcd in the order %s.", commas(h.order)),
	)
	if h.killed != notKilled {
		lines = append(lines, killWords[h.killed])
	}
	return strings.Join(lines, "\n")
}
