//go:build mage

// Code generated from sop/target by "go generate ./cmd/..."; DO NOT EDIT.

// Administration procedures for etcd clusters, and labs that test them.
//
// "go tool mage help" lists the targets by purpose, and
// "go tool mage help TARGET" shows the options of one, with examples.
package main

import (
	"context"
	"os"
	"time"

	"github.com/magefile/mage/mg"

	"github.com/etcdrill/etcdrill/cmd/cli"
)

//mage:multiline

// Each target is declared in sop/target. The procedures are in sop/procedure, in files
// such as membership/add_member.go. The code of the other targets is listed in cmd/cli/program.go.

func init() {
	if len(os.Args) == 1 {
		os.Args = append(os.Args, "help")
	}
	cli.Init()
}

// ClientEnv prints the environment for etcdctl, for eval "$(...)".
func ClientEnv(
	ctx context.Context,
	install *bool, // write /etc/profile.d/etcdctl.sh on the hosts; -plan and -rehearse apply to this
	check *bool, // put, get and delete a test key through every voter
	plan *bool, // dry run: show what would change, and change nothing
	sudo *bool, // with -plan: also read the files that only root can read, as the real run does
	rehearse *bool, // run it under load on a twin of the cluster in a lab
	fault *string, // with -rehearse: faults to inject, such as isolate:leader@promote+3s; see fault:list
	lab *string, // with -rehearse: kind of lab; container also runs SSH, systemd, Patroni and vip-manager; by default ETCDRILL_LAB, else the first that this machine supports
	inventoryOnly *bool, // with -rehearse: build the twin from the inventory alone, as a new and healthy cluster
	tunnel *bool, // connect to etcd through SSH, if its port cannot be reached from here
	waive *string, // names of safeguards to skip, comma separated
	reason *string, // a ticket or a sentence for the journals; required with -waive
	json *bool, // print one JSON record per line on stdout
	expect *string, // hash of the reviewed plan; any other plan is refused
	notAfter *string, // start no change after this time: HH:MM today, or RFC 3339
	askBecomePass *bool, // prompt for the password of sudo; without a terminal, read it from standard input
	verbose *bool, // print every step and raw gRPC errors; with -plan, also the safeguards and the manual commands
) error {
	return cli.Mage(ctx, "clientEnv", install, check, plan, sudo, rehearse, fault, lab, inventoryOnly, tunnel, waive, reason, json, expect, notAfter, askBecomePass, verbose)
}

// Alarm has the targets alarm:...
type Alarm mg.Namespace

// List lists alarms, their causes, and what to do.
func (Alarm) List(
	ctx context.Context,
	tunnel *bool, // connect to etcd through SSH, if its port cannot be reached from here
	json *bool, // print one line of JSON on stdout
) error {
	return cli.Mage(ctx, "alarm:list", tunnel, json)
}

// Status shows the members, diagnoses failures, and prints the commands that repair them.
func Status(
	ctx context.Context,
	tunnel *bool, // connect to etcd through SSH, if its port cannot be reached from here
	json *bool, // print one line of JSON on stdout
	check *bool, // exit with status 1 if anything needs action
	sudo *bool, // also read what only root can read: data directories, certificates and logs
	askBecomePass *bool, // prompt for the password of sudo; without a terminal, read it from standard input
	rehearse *bool, // run the whole remedy on a twin of the cluster in a lab, and report what is kept and lost; implies -sudo
	verbose *bool, // also list each file that only root can read, and keep raw gRPC errors
	metrics *string, // also write the result to this file, in Prometheus's text format
	lab *string, // with -rehearse: kind of lab; container also runs SSH, systemd, Patroni and vip-manager; by default ETCDRILL_LAB, else the first that this machine supports
) error {
	return cli.Mage(ctx, "status", tunnel, json, check, sudo, askBecomePass, rehearse, verbose, metrics, lab)
}

// History lists who has changed what and when, or the backups, and contacts no host.
func History(
	ctx context.Context,
	backups *bool, // list the backups instead, with their age, size and proof
	json *bool, // print one line of JSON for each entry
) error {
	return cli.Mage(ctx, "history", backups, json)
}

// Inventory has the targets inventory:...
type Inventory mg.Namespace

// Check prints the members, clients and variables of the inventory with their origin, and contacts no host.
func (Inventory) Check(
	ctx context.Context,
	json *bool, // print one line of JSON on stdout
	proposed *string, // print the inventory with the hosts and plain values of this other YAML file, such as a pull request's; nothing in that file is run
) error {
	return cli.Mage(ctx, "inventory:check", json, proposed)
}

// Init prints an inventory for the cluster that a host belongs to.
func (Inventory) Init(
	ctx context.Context,
	host string, // SSH destination of one member, as HOST or USER@HOST
	tunnel *bool, // connect to etcd through SSH, if its port cannot be reached from here
	unit *string, // systemd unit of the member, if the host has members of several clusters
	sudo *bool, // read the hosts as root; true by default
	askBecomePass *bool, // prompt for the password of sudo; without a terminal, read it from standard input
) error {
	return cli.Mage(ctx, "inventory:init", host, tunnel, unit, sudo, askBecomePass)
}

// Sudoers prints the sudo rules that hosts need, for /etc/sudoers.d.
func Sudoers(
	ctx context.Context,
	user *string, // login for hosts that have none in the inventory; by default your own
) error {
	return cli.Mage(ctx, "sudoers", user)
}

// Apply makes the cluster match the inventory, with one plan for all differences.
func Apply(
	ctx context.Context,
	check *bool, // with -plan: exit with status 1 if there are differences
	create *bool, // create the cluster if there is none, and no host has etcd's data or a Patroni
	resume *string, // forget an unfinished run: start-over plans what remains, and abandon changes nothing
	soak *time.Duration, // how long to wait after each member before the next (10s; 0s in a lab)
	plan *bool, // dry run: show what would change, and change nothing
	sudo *bool, // with -plan: also read the files that only root can read, as the real run does
	rehearse *bool, // run it under load on a twin of the cluster in a lab
	fault *string, // with -rehearse: faults to inject, such as isolate:leader@promote+3s; see fault:list
	lab *string, // with -rehearse: kind of lab; container also runs SSH, systemd, Patroni and vip-manager; by default ETCDRILL_LAB, else the first that this machine supports
	inventoryOnly *bool, // with -rehearse: build the twin from the inventory alone, as a new and healthy cluster
	tunnel *bool, // connect to etcd through SSH, if its port cannot be reached from here
	waive *string, // names of safeguards to skip, comma separated
	reason *string, // a ticket or a sentence for the journals; required with -waive
	json *bool, // print one JSON record per line on stdout
	expect *string, // hash of the reviewed plan; any other plan is refused
	notAfter *string, // start no change after this time: HH:MM today, or RFC 3339
	askBecomePass *bool, // prompt for the password of sudo; without a terminal, read it from standard input
	verbose *bool, // print every step and raw gRPC errors; with -plan, also the safeguards and the manual commands
	snapshot *string, // with -rehearse: a snapshot of the real cluster to load into the twin
) error {
	return cli.Mage(ctx, "apply", check, create, resume, soak, plan, sudo, rehearse, fault, lab, inventoryOnly, tunnel, waive, reason, json, expect, notAfter, askBecomePass, verbose, snapshot)
}

// AddMember adds hosts to the cluster, each as a learner first.
func AddMember(
	ctx context.Context,
	host string, // inventory name of the host, or several, comma separated
	plan *bool, // dry run: show what would change, and change nothing
	sudo *bool, // with -plan: also read the files that only root can read, as the real run does
	rehearse *bool, // run it under load on a twin of the cluster in a lab
	fault *string, // with -rehearse: faults to inject, such as isolate:leader@promote+3s; see fault:list
	lab *string, // with -rehearse: kind of lab; container also runs SSH, systemd, Patroni and vip-manager; by default ETCDRILL_LAB, else the first that this machine supports
	inventoryOnly *bool, // with -rehearse: build the twin from the inventory alone, as a new and healthy cluster
	tunnel *bool, // connect to etcd through SSH, if its port cannot be reached from here
	waive *string, // names of safeguards to skip, comma separated
	reason *string, // a ticket or a sentence for the journals; required with -waive
	json *bool, // print one JSON record per line on stdout
	expect *string, // hash of the reviewed plan; any other plan is refused
	notAfter *string, // start no change after this time: HH:MM today, or RFC 3339
	askBecomePass *bool, // prompt for the password of sudo; without a terminal, read it from standard input
	verbose *bool, // print every step and raw gRPC errors; with -plan, also the safeguards and the manual commands
	inventory *string, // how to update the inventory: edit, patch (print a diff) or none
	snapshot *string, // with -rehearse: a snapshot of the real cluster to load into the twin
) error {
	return cli.Mage(ctx, "addMember", host, plan, sudo, rehearse, fault, lab, inventoryOnly, tunnel, waive, reason, json, expect, notAfter, askBecomePass, verbose, inventory, snapshot)
}

// RemoveMember removes one member, or rolls back an interrupted addMember.
func RemoveMember(
	ctx context.Context,
	host string, // inventory name of the host, or the ID, name or peer URL of a member
	plan *bool, // dry run: show what would change, and change nothing
	sudo *bool, // with -plan: also read the files that only root can read, as the real run does
	rehearse *bool, // run it under load on a twin of the cluster in a lab
	fault *string, // with -rehearse: faults to inject, such as isolate:leader@promote+3s; see fault:list
	lab *string, // with -rehearse: kind of lab; container also runs SSH, systemd, Patroni and vip-manager; by default ETCDRILL_LAB, else the first that this machine supports
	inventoryOnly *bool, // with -rehearse: build the twin from the inventory alone, as a new and healthy cluster
	tunnel *bool, // connect to etcd through SSH, if its port cannot be reached from here
	waive *string, // names of safeguards to skip, comma separated
	reason *string, // a ticket or a sentence for the journals; required with -waive
	json *bool, // print one JSON record per line on stdout
	expect *string, // hash of the reviewed plan; any other plan is refused
	notAfter *string, // start no change after this time: HH:MM today, or RFC 3339
	askBecomePass *bool, // prompt for the password of sudo; without a terminal, read it from standard input
	verbose *bool, // print every step and raw gRPC errors; with -plan, also the safeguards and the manual commands
	inventory *string, // how to update the inventory: edit, patch (print a diff) or none
	snapshot *string, // with -rehearse: a snapshot of the real cluster to load into the twin
	confirm *string, // consent without a terminal: the cluster ID, or the code that -plan -sudo shows
) error {
	return cli.Mage(ctx, "removeMember", host, plan, sudo, rehearse, fault, lab, inventoryOnly, tunnel, waive, reason, json, expect, notAfter, askBecomePass, verbose, inventory, snapshot, confirm)
}

// ReplaceMember replaces a running, dead or corrupt member with a new host.
func ReplaceMember(
	ctx context.Context,
	old string, // inventory name of the host to remove
	new string, // inventory name of the host to add
	plan *bool, // dry run: show what would change, and change nothing
	sudo *bool, // with -plan: also read the files that only root can read, as the real run does
	rehearse *bool, // run it under load on a twin of the cluster in a lab
	fault *string, // with -rehearse: faults to inject, such as isolate:leader@promote+3s; see fault:list
	lab *string, // with -rehearse: kind of lab; container also runs SSH, systemd, Patroni and vip-manager; by default ETCDRILL_LAB, else the first that this machine supports
	inventoryOnly *bool, // with -rehearse: build the twin from the inventory alone, as a new and healthy cluster
	tunnel *bool, // connect to etcd through SSH, if its port cannot be reached from here
	waive *string, // names of safeguards to skip, comma separated
	reason *string, // a ticket or a sentence for the journals; required with -waive
	json *bool, // print one JSON record per line on stdout
	expect *string, // hash of the reviewed plan; any other plan is refused
	notAfter *string, // start no change after this time: HH:MM today, or RFC 3339
	askBecomePass *bool, // prompt for the password of sudo; without a terminal, read it from standard input
	verbose *bool, // print every step and raw gRPC errors; with -plan, also the safeguards and the manual commands
	inventory *string, // how to update the inventory: edit, patch (print a diff) or none
	snapshot *string, // with -rehearse: a snapshot of the real cluster to load into the twin
	confirm *string, // consent without a terminal: the cluster ID, or the code that -plan -sudo shows
) error {
	return cli.Mage(ctx, "replaceMember", old, new, plan, sudo, rehearse, fault, lab, inventoryOnly, tunnel, waive, reason, json, expect, notAfter, askBecomePass, verbose, inventory, snapshot, confirm)
}

// Migrate moves the cluster to other hosts and updates its clients.
func Migrate(
	ctx context.Context,
	hosts string, // inventory names of all members afterwards, comma separated; some may be members already
	stale *string, // what to do about clients that know only old members: wait (default), refuse or ignore
	plan *bool, // dry run: show what would change, and change nothing
	sudo *bool, // with -plan: also read the files that only root can read, as the real run does
	rehearse *bool, // run it under load on a twin of the cluster in a lab
	fault *string, // with -rehearse: faults to inject, such as isolate:leader@promote+3s; see fault:list
	lab *string, // with -rehearse: kind of lab; container also runs SSH, systemd, Patroni and vip-manager; by default ETCDRILL_LAB, else the first that this machine supports
	inventoryOnly *bool, // with -rehearse: build the twin from the inventory alone, as a new and healthy cluster
	tunnel *bool, // connect to etcd through SSH, if its port cannot be reached from here
	waive *string, // names of safeguards to skip, comma separated
	reason *string, // a ticket or a sentence for the journals; required with -waive
	json *bool, // print one JSON record per line on stdout
	expect *string, // hash of the reviewed plan; any other plan is refused
	notAfter *string, // start no change after this time: HH:MM today, or RFC 3339
	askBecomePass *bool, // prompt for the password of sudo; without a terminal, read it from standard input
	verbose *bool, // print every step and raw gRPC errors; with -plan, also the safeguards and the manual commands
	inventory *string, // how to update the inventory: edit, patch (print a diff) or none
	snapshot *string, // with -rehearse: a snapshot of the real cluster to load into the twin
	confirm *string, // consent without a terminal: the cluster ID, or the code that -plan -sudo shows
) error {
	return cli.Mage(ctx, "migrate", hosts, stale, plan, sudo, rehearse, fault, lab, inventoryOnly, tunnel, waive, reason, json, expect, notAfter, askBecomePass, verbose, inventory, snapshot, confirm)
}

// ReloadConfig updates every file that lists the endpoints.
func ReloadConfig(
	ctx context.Context,
	only *string, // only these hosts or kinds of file, comma separated: 10.10.10.10, etcd.conf, etcdctl.sh, patroni.yml, vip-manager.yml, patronictl.yml, targets, client-files
	settings *bool, // also apply the inventory's timing, quota and etcd_extra_config to the members; with -restart, also its ports, data directories and names
	restart *bool, // restart the members afterwards, one at a time
	vips *bool, // restart each vip-manager that has an old list, or whose VIP does not follow the primary
	plan *bool, // dry run: show what would change, and change nothing
	sudo *bool, // with -plan: also read the files that only root can read, as the real run does
	rehearse *bool, // run it under load on a twin of the cluster in a lab
	fault *string, // with -rehearse: faults to inject, such as isolate:leader@promote+3s; see fault:list
	lab *string, // with -rehearse: kind of lab; container also runs SSH, systemd, Patroni and vip-manager; by default ETCDRILL_LAB, else the first that this machine supports
	inventoryOnly *bool, // with -rehearse: build the twin from the inventory alone, as a new and healthy cluster
	tunnel *bool, // connect to etcd through SSH, if its port cannot be reached from here
	waive *string, // names of safeguards to skip, comma separated
	reason *string, // a ticket or a sentence for the journals; required with -waive
	json *bool, // print one JSON record per line on stdout
	expect *string, // hash of the reviewed plan; any other plan is refused
	notAfter *string, // start no change after this time: HH:MM today, or RFC 3339
	askBecomePass *bool, // prompt for the password of sudo; without a terminal, read it from standard input
	verbose *bool, // print every step and raw gRPC errors; with -plan, also the safeguards and the manual commands
	soak *time.Duration, // how long to wait after each member before the next (10s; 0s in a lab)
	snapshot *string, // with -rehearse: a snapshot of the real cluster to load into the twin
) error {
	return cli.Mage(ctx, "reloadConfig", only, settings, restart, vips, plan, sudo, rehearse, fault, lab, inventoryOnly, tunnel, waive, reason, json, expect, notAfter, askBecomePass, verbose, soak, snapshot)
}

// Restart restarts the members one at a time, the leader last.
func Restart(
	ctx context.Context,
	plan *bool, // dry run: show what would change, and change nothing
	sudo *bool, // with -plan: also read the files that only root can read, as the real run does
	rehearse *bool, // run it under load on a twin of the cluster in a lab
	fault *string, // with -rehearse: faults to inject, such as isolate:leader@promote+3s; see fault:list
	lab *string, // with -rehearse: kind of lab; container also runs SSH, systemd, Patroni and vip-manager; by default ETCDRILL_LAB, else the first that this machine supports
	inventoryOnly *bool, // with -rehearse: build the twin from the inventory alone, as a new and healthy cluster
	tunnel *bool, // connect to etcd through SSH, if its port cannot be reached from here
	waive *string, // names of safeguards to skip, comma separated
	reason *string, // a ticket or a sentence for the journals; required with -waive
	json *bool, // print one JSON record per line on stdout
	expect *string, // hash of the reviewed plan; any other plan is refused
	notAfter *string, // start no change after this time: HH:MM today, or RFC 3339
	askBecomePass *bool, // prompt for the password of sudo; without a terminal, read it from standard input
	verbose *bool, // print every step and raw gRPC errors; with -plan, also the safeguards and the manual commands
	soak *time.Duration, // how long to wait after each member before the next (10s; 0s in a lab)
	snapshot *string, // with -rehearse: a snapshot of the real cluster to load into the twin
) error {
	return cli.Mage(ctx, "restart", plan, sudo, rehearse, fault, lab, inventoryOnly, tunnel, waive, reason, json, expect, notAfter, askBecomePass, verbose, soak, snapshot)
}

// Upgrade changes the etcd version of the members, one at a time, the leader last.
func Upgrade(
	ctx context.Context,
	version string, // a release such as 3.6.16; one minor version at a time
	downgrade *bool, // go to an older version, or roll back an upgrade
	plan *bool, // dry run: show what would change, and change nothing
	sudo *bool, // with -plan: also read the files that only root can read, as the real run does
	rehearse *bool, // run it under load on a twin of the cluster in a lab
	fault *string, // with -rehearse: faults to inject, such as isolate:leader@promote+3s; see fault:list
	lab *string, // with -rehearse: kind of lab; container also runs SSH, systemd, Patroni and vip-manager; by default ETCDRILL_LAB, else the first that this machine supports
	inventoryOnly *bool, // with -rehearse: build the twin from the inventory alone, as a new and healthy cluster
	tunnel *bool, // connect to etcd through SSH, if its port cannot be reached from here
	waive *string, // names of safeguards to skip, comma separated
	reason *string, // a ticket or a sentence for the journals; required with -waive
	json *bool, // print one JSON record per line on stdout
	expect *string, // hash of the reviewed plan; any other plan is refused
	notAfter *string, // start no change after this time: HH:MM today, or RFC 3339
	askBecomePass *bool, // prompt for the password of sudo; without a terminal, read it from standard input
	verbose *bool, // print every step and raw gRPC errors; with -plan, also the safeguards and the manual commands
	soak *time.Duration, // how long to wait after each member before the next (10s; 0s in a lab)
	snapshot *string, // with -rehearse: a snapshot of the real cluster to load into the twin
) error {
	return cli.Mage(ctx, "upgrade", version, downgrade, plan, sudo, rehearse, fault, lab, inventoryOnly, tunnel, waive, reason, json, expect, notAfter, askBecomePass, verbose, soak, snapshot)
}

// MoveLeader transfers the leadership.
func MoveLeader(
	ctx context.Context,
	to *string, // inventory name of the new leader; by default the most up-to-date follower
	plan *bool, // dry run: show what would change, and change nothing
	sudo *bool, // with -plan: also read the files that only root can read, as the real run does
	rehearse *bool, // run it under load on a twin of the cluster in a lab
	fault *string, // with -rehearse: faults to inject, such as isolate:leader@promote+3s; see fault:list
	lab *string, // with -rehearse: kind of lab; container also runs SSH, systemd, Patroni and vip-manager; by default ETCDRILL_LAB, else the first that this machine supports
	inventoryOnly *bool, // with -rehearse: build the twin from the inventory alone, as a new and healthy cluster
	tunnel *bool, // connect to etcd through SSH, if its port cannot be reached from here
	waive *string, // names of safeguards to skip, comma separated
	reason *string, // a ticket or a sentence for the journals; required with -waive
	json *bool, // print one JSON record per line on stdout
	expect *string, // hash of the reviewed plan; any other plan is refused
	notAfter *string, // start no change after this time: HH:MM today, or RFC 3339
	askBecomePass *bool, // prompt for the password of sudo; without a terminal, read it from standard input
	verbose *bool, // print every step and raw gRPC errors; with -plan, also the safeguards and the manual commands
	snapshot *string, // with -rehearse: a snapshot of the real cluster to load into the twin
) error {
	return cli.Mage(ctx, "moveLeader", to, plan, sudo, rehearse, fault, lab, inventoryOnly, tunnel, waive, reason, json, expect, notAfter, askBecomePass, verbose, snapshot)
}

// Defrag defragments the databases, one member at a time.
func Defrag(
	ctx context.Context,
	least *string, // skip a member that would free less than this (100MiB)
	plan *bool, // dry run: show what would change, and change nothing
	sudo *bool, // with -plan: also read the files that only root can read, as the real run does
	rehearse *bool, // run it under load on a twin of the cluster in a lab
	fault *string, // with -rehearse: faults to inject, such as isolate:leader@promote+3s; see fault:list
	lab *string, // with -rehearse: kind of lab; container also runs SSH, systemd, Patroni and vip-manager; by default ETCDRILL_LAB, else the first that this machine supports
	inventoryOnly *bool, // with -rehearse: build the twin from the inventory alone, as a new and healthy cluster
	tunnel *bool, // connect to etcd through SSH, if its port cannot be reached from here
	waive *string, // names of safeguards to skip, comma separated
	reason *string, // a ticket or a sentence for the journals; required with -waive
	json *bool, // print one JSON record per line on stdout
	expect *string, // hash of the reviewed plan; any other plan is refused
	notAfter *string, // start no change after this time: HH:MM today, or RFC 3339
	askBecomePass *bool, // prompt for the password of sudo; without a terminal, read it from standard input
	verbose *bool, // print every step and raw gRPC errors; with -plan, also the safeguards and the manual commands
	soak *time.Duration, // how long to wait after each member before the next (10s; 0s in a lab)
	snapshot *string, // with -rehearse: a snapshot of the real cluster to load into the twin
) error {
	return cli.Mage(ctx, "defrag", least, plan, sudo, rehearse, fault, lab, inventoryOnly, tunnel, waive, reason, json, expect, notAfter, askBecomePass, verbose, soak, snapshot)
}

// Compact compacts the key history up to a revision.
func Compact(
	ctx context.Context,
	revision *int, // the oldest revision to keep
	keep *int, // instead of -revision: how many of the latest revisions to keep
	plan *bool, // dry run: show what would change, and change nothing
	sudo *bool, // with -plan: also read the files that only root can read, as the real run does
	rehearse *bool, // run it under load on a twin of the cluster in a lab
	fault *string, // with -rehearse: faults to inject, such as isolate:leader@promote+3s; see fault:list
	lab *string, // with -rehearse: kind of lab; container also runs SSH, systemd, Patroni and vip-manager; by default ETCDRILL_LAB, else the first that this machine supports
	inventoryOnly *bool, // with -rehearse: build the twin from the inventory alone, as a new and healthy cluster
	tunnel *bool, // connect to etcd through SSH, if its port cannot be reached from here
	waive *string, // names of safeguards to skip, comma separated
	reason *string, // a ticket or a sentence for the journals; required with -waive
	json *bool, // print one JSON record per line on stdout
	expect *string, // hash of the reviewed plan; any other plan is refused
	notAfter *string, // start no change after this time: HH:MM today, or RFC 3339
	askBecomePass *bool, // prompt for the password of sudo; without a terminal, read it from standard input
	verbose *bool, // print every step and raw gRPC errors; with -plan, also the safeguards and the manual commands
	snapshot *string, // with -rehearse: a snapshot of the real cluster to load into the twin
) error {
	return cli.Mage(ctx, "compact", revision, keep, plan, sudo, rehearse, fault, lab, inventoryOnly, tunnel, waive, reason, json, expect, notAfter, askBecomePass, verbose, snapshot)
}

// Disarm disarms the alarms whose cause is gone.
func (Alarm) Disarm(
	ctx context.Context,
	plan *bool, // dry run: show what would change, and change nothing
	sudo *bool, // with -plan: also read the files that only root can read, as the real run does
	rehearse *bool, // run it under load on a twin of the cluster in a lab
	fault *string, // with -rehearse: faults to inject, such as isolate:leader@promote+3s; see fault:list
	lab *string, // with -rehearse: kind of lab; container also runs SSH, systemd, Patroni and vip-manager; by default ETCDRILL_LAB, else the first that this machine supports
	inventoryOnly *bool, // with -rehearse: build the twin from the inventory alone, as a new and healthy cluster
	tunnel *bool, // connect to etcd through SSH, if its port cannot be reached from here
	waive *string, // names of safeguards to skip, comma separated
	reason *string, // a ticket or a sentence for the journals; required with -waive
	json *bool, // print one JSON record per line on stdout
	expect *string, // hash of the reviewed plan; any other plan is refused
	notAfter *string, // start no change after this time: HH:MM today, or RFC 3339
	askBecomePass *bool, // prompt for the password of sudo; without a terminal, read it from standard input
	verbose *bool, // print every step and raw gRPC errors; with -plan, also the safeguards and the manual commands
	snapshot *string, // with -rehearse: a snapshot of the real cluster to load into the twin
) error {
	return cli.Mage(ctx, "alarm:disarm", plan, sudo, rehearse, fault, lab, inventoryOnly, tunnel, waive, reason, json, expect, notAfter, askBecomePass, verbose, snapshot)
}

// RotateCerts renews the members' certificates without a restart; with -ca it replaces the CA.
func RotateCerts(
	ctx context.Context,
	ca *string, // phase of replacing the CA: trust, then sign, then retire; abandon rolls back before sign; renew extends a CA that has expired
	clients *bool, // with -ca=sign: also reissue client certificates that are valid for servers too, such as PostgreSQL's
	plan *bool, // dry run: show what would change, and change nothing
	sudo *bool, // with -plan: also read the files that only root can read, as the real run does
	rehearse *bool, // run it under load on a twin of the cluster in a lab
	fault *string, // with -rehearse: faults to inject, such as isolate:leader@promote+3s; see fault:list
	lab *string, // with -rehearse: kind of lab; container also runs SSH, systemd, Patroni and vip-manager; by default ETCDRILL_LAB, else the first that this machine supports
	inventoryOnly *bool, // with -rehearse: build the twin from the inventory alone, as a new and healthy cluster
	tunnel *bool, // connect to etcd through SSH, if its port cannot be reached from here
	waive *string, // names of safeguards to skip, comma separated
	reason *string, // a ticket or a sentence for the journals; required with -waive
	json *bool, // print one JSON record per line on stdout
	expect *string, // hash of the reviewed plan; any other plan is refused
	notAfter *string, // start no change after this time: HH:MM today, or RFC 3339
	askBecomePass *bool, // prompt for the password of sudo; without a terminal, read it from standard input
	verbose *bool, // print every step and raw gRPC errors; with -plan, also the safeguards and the manual commands
	soak *time.Duration, // how long to wait after each member before the next (10s; 0s in a lab)
	snapshot *string, // with -rehearse: a snapshot of the real cluster to load into the twin
) error {
	return cli.Mage(ctx, "rotateCerts", ca, clients, plan, sudo, rehearse, fault, lab, inventoryOnly, tunnel, waive, reason, json, expect, notAfter, askBecomePass, verbose, soak, snapshot)
}

// EnableAuth enables authentication, or changes a password.
func EnableAuth(
	ctx context.Context,
	plan *bool, // dry run: show what would change, and change nothing
	sudo *bool, // with -plan: also read the files that only root can read, as the real run does
	rehearse *bool, // run it under load on a twin of the cluster in a lab
	fault *string, // with -rehearse: faults to inject, such as isolate:leader@promote+3s; see fault:list
	lab *string, // with -rehearse: kind of lab; container also runs SSH, systemd, Patroni and vip-manager; by default ETCDRILL_LAB, else the first that this machine supports
	inventoryOnly *bool, // with -rehearse: build the twin from the inventory alone, as a new and healthy cluster
	tunnel *bool, // connect to etcd through SSH, if its port cannot be reached from here
	waive *string, // names of safeguards to skip, comma separated
	reason *string, // a ticket or a sentence for the journals; required with -waive
	json *bool, // print one JSON record per line on stdout
	expect *string, // hash of the reviewed plan; any other plan is refused
	notAfter *string, // start no change after this time: HH:MM today, or RFC 3339
	askBecomePass *bool, // prompt for the password of sudo; without a terminal, read it from standard input
	verbose *bool, // print every step and raw gRPC errors; with -plan, also the safeguards and the manual commands
	snapshot *string, // with -rehearse: a snapshot of the real cluster to load into the twin
) error {
	return cli.Mage(ctx, "enableAuth", plan, sudo, rehearse, fault, lab, inventoryOnly, tunnel, waive, reason, json, expect, notAfter, askBecomePass, verbose, snapshot)
}

// StopCluster pauses Patroni and stops all members, for a planned outage.
func StopCluster(
	ctx context.Context,
	plan *bool, // dry run: show what would change, and change nothing
	sudo *bool, // with -plan: also read the files that only root can read, as the real run does
	rehearse *bool, // run it under load on a twin of the cluster in a lab
	fault *string, // with -rehearse: faults to inject, such as isolate:leader@promote+3s; see fault:list
	lab *string, // with -rehearse: kind of lab; container also runs SSH, systemd, Patroni and vip-manager; by default ETCDRILL_LAB, else the first that this machine supports
	inventoryOnly *bool, // with -rehearse: build the twin from the inventory alone, as a new and healthy cluster
	tunnel *bool, // connect to etcd through SSH, if its port cannot be reached from here
	waive *string, // names of safeguards to skip, comma separated
	reason *string, // a ticket or a sentence for the journals; required with -waive
	json *bool, // print one JSON record per line on stdout
	expect *string, // hash of the reviewed plan; any other plan is refused
	notAfter *string, // start no change after this time: HH:MM today, or RFC 3339
	askBecomePass *bool, // prompt for the password of sudo; without a terminal, read it from standard input
	verbose *bool, // print every step and raw gRPC errors; with -plan, also the safeguards and the manual commands
	confirm *string, // consent without a terminal: the cluster ID, or the code that -plan -sudo shows
) error {
	return cli.Mage(ctx, "stopCluster", plan, sudo, rehearse, fault, lab, inventoryOnly, tunnel, waive, reason, json, expect, notAfter, askBecomePass, verbose, confirm)
}

// PausePatroni keeps a PostgreSQL cluster from promoting a replica during a repair by hand.
func PausePatroni(
	ctx context.Context,
	scope string, // Patroni's name of the PostgreSQL cluster
	plan *bool, // dry run: show what would change, and change nothing
	sudo *bool, // with -plan: also read the files that only root can read, as the real run does
	rehearse *bool, // run it under load on a twin of the cluster in a lab
	fault *string, // with -rehearse: faults to inject, such as isolate:leader@promote+3s; see fault:list
	lab *string, // with -rehearse: kind of lab; container also runs SSH, systemd, Patroni and vip-manager; by default ETCDRILL_LAB, else the first that this machine supports
	inventoryOnly *bool, // with -rehearse: build the twin from the inventory alone, as a new and healthy cluster
	tunnel *bool, // connect to etcd through SSH, if its port cannot be reached from here
	waive *string, // names of safeguards to skip, comma separated
	reason *string, // a ticket or a sentence for the journals; required with -waive
	json *bool, // print one JSON record per line on stdout
	expect *string, // hash of the reviewed plan; any other plan is refused
	notAfter *string, // start no change after this time: HH:MM today, or RFC 3339
	askBecomePass *bool, // prompt for the password of sudo; without a terminal, read it from standard input
	verbose *bool, // print every step and raw gRPC errors; with -plan, also the safeguards and the manual commands
) error {
	return cli.Mage(ctx, "pausePatroni", scope, plan, sudo, rehearse, fault, lab, inventoryOnly, tunnel, waive, reason, json, expect, notAfter, askBecomePass, verbose)
}

// StartCluster starts the members and each primary, and resumes Patroni.
func StartCluster(
	ctx context.Context,
	plan *bool, // dry run: show what would change, and change nothing
	sudo *bool, // with -plan: also read the files that only root can read, as the real run does
	rehearse *bool, // run it under load on a twin of the cluster in a lab
	fault *string, // with -rehearse: faults to inject, such as isolate:leader@promote+3s; see fault:list
	lab *string, // with -rehearse: kind of lab; container also runs SSH, systemd, Patroni and vip-manager; by default ETCDRILL_LAB, else the first that this machine supports
	inventoryOnly *bool, // with -rehearse: build the twin from the inventory alone, as a new and healthy cluster
	tunnel *bool, // connect to etcd through SSH, if its port cannot be reached from here
	waive *string, // names of safeguards to skip, comma separated
	reason *string, // a ticket or a sentence for the journals; required with -waive
	json *bool, // print one JSON record per line on stdout
	expect *string, // hash of the reviewed plan; any other plan is refused
	notAfter *string, // start no change after this time: HH:MM today, or RFC 3339
	askBecomePass *bool, // prompt for the password of sudo; without a terminal, read it from standard input
	verbose *bool, // print every step and raw gRPC errors; with -plan, also the safeguards and the manual commands
) error {
	return cli.Mage(ctx, "startCluster", plan, sudo, rehearse, fault, lab, inventoryOnly, tunnel, waive, reason, json, expect, notAfter, askBecomePass, verbose)
}

// Snapshot saves a backup of the key space to a file and verifies it.
func Snapshot(
	ctx context.Context,
	file string, // file to write, which must not exist; or DIR/, a directory in which the file gets a new name
	survivors *bool, // without a quorum: copy the data of the most advanced member
	from *string, // save the data on one host. HOST saves its member's data, whether it runs or not. HOST:PATH saves one database file
	keep *int, // with DIR/: afterwards, delete all but this many of the cluster's backups there
	prove *bool, // restore the file into a throwaway member on this host, and compare it with its source and another voter
	plan *bool, // dry run: show what would change, and change nothing
	sudo *bool, // with -plan: also read the files that only root can read, as the real run does
	rehearse *bool, // run it under load on a twin of the cluster in a lab
	fault *string, // with -rehearse: faults to inject, such as isolate:leader@promote+3s; see fault:list
	lab *string, // with -rehearse: kind of lab; container also runs SSH, systemd, Patroni and vip-manager; by default ETCDRILL_LAB, else the first that this machine supports
	inventoryOnly *bool, // with -rehearse: build the twin from the inventory alone, as a new and healthy cluster
	tunnel *bool, // connect to etcd through SSH, if its port cannot be reached from here
	waive *string, // names of safeguards to skip, comma separated
	reason *string, // a ticket or a sentence for the journals; required with -waive
	json *bool, // print one JSON record per line on stdout
	expect *string, // hash of the reviewed plan; any other plan is refused
	notAfter *string, // start no change after this time: HH:MM today, or RFC 3339
	askBecomePass *bool, // prompt for the password of sudo; without a terminal, read it from standard input
	verbose *bool, // print every step and raw gRPC errors; with -plan, also the safeguards and the manual commands
) error {
	return cli.Mage(ctx, "snapshot", file, survivors, from, keep, prove, plan, sudo, rehearse, fault, lab, inventoryOnly, tunnel, waive, reason, json, expect, notAfter, askBecomePass, verbose)
}

// Restore builds a new cluster on the inventory's hosts from a snapshot.
func Restore(
	ctx context.Context,
	file string, // a snapshot saved by etcdrill or etcdctl, or a copy of member/snap/db; either may be compressed with gzip. DIR/ stands for the newest backup that snapshot DIR/ has saved
	again *bool, // restore a snapshot that was restored here before
	auth *bool, // turn authentication on, or with -auth=false off
	snapshotUsers *bool, // take the users and roles from the snapshot, although a newer copy has them
	plan *bool, // dry run: show what would change, and change nothing
	sudo *bool, // with -plan: also read the files that only root can read, as the real run does
	rehearse *bool, // run it under load on a twin of the cluster in a lab
	fault *string, // with -rehearse: faults to inject, such as isolate:leader@promote+3s; see fault:list
	lab *string, // with -rehearse: kind of lab; container also runs SSH, systemd, Patroni and vip-manager; by default ETCDRILL_LAB, else the first that this machine supports
	inventoryOnly *bool, // with -rehearse: build the twin from the inventory alone, as a new and healthy cluster
	tunnel *bool, // connect to etcd through SSH, if its port cannot be reached from here
	waive *string, // names of safeguards to skip, comma separated
	reason *string, // a ticket or a sentence for the journals; required with -waive
	json *bool, // print one JSON record per line on stdout
	expect *string, // hash of the reviewed plan; any other plan is refused
	notAfter *string, // start no change after this time: HH:MM today, or RFC 3339
	askBecomePass *bool, // prompt for the password of sudo; without a terminal, read it from standard input
	verbose *bool, // print every step and raw gRPC errors; with -plan, also the safeguards and the manual commands
	confirm *string, // consent without a terminal: the cluster ID, or the code that -plan -sudo shows
) error {
	return cli.Mage(ctx, "restore", file, again, auth, snapshotUsers, plan, sudo, rehearse, fault, lab, inventoryOnly, tunnel, waive, reason, json, expect, notAfter, askBecomePass, verbose, confirm)
}

// StartMember starts stopped members with the data that they have; it needs no quorum.
func StartMember(
	ctx context.Context,
	hosts string, // inventory names of the hosts, comma separated
	plan *bool, // dry run: show what would change, and change nothing
	sudo *bool, // with -plan: also read the files that only root can read, as the real run does
	rehearse *bool, // run it under load on a twin of the cluster in a lab
	fault *string, // with -rehearse: faults to inject, such as isolate:leader@promote+3s; see fault:list
	lab *string, // with -rehearse: kind of lab; container also runs SSH, systemd, Patroni and vip-manager; by default ETCDRILL_LAB, else the first that this machine supports
	inventoryOnly *bool, // with -rehearse: build the twin from the inventory alone, as a new and healthy cluster
	tunnel *bool, // connect to etcd through SSH, if its port cannot be reached from here
	waive *string, // names of safeguards to skip, comma separated
	reason *string, // a ticket or a sentence for the journals; required with -waive
	json *bool, // print one JSON record per line on stdout
	expect *string, // hash of the reviewed plan; any other plan is refused
	notAfter *string, // start no change after this time: HH:MM today, or RFC 3339
	askBecomePass *bool, // prompt for the password of sudo; without a terminal, read it from standard input
	verbose *bool, // print every step and raw gRPC errors; with -plan, also the safeguards and the manual commands
) error {
	return cli.Mage(ctx, "startMember", hosts, plan, sudo, rehearse, fault, lab, inventoryOnly, tunnel, waive, reason, json, expect, notAfter, askBecomePass, verbose)
}

// StopMember stops members, unless the cluster would lose its quorum.
func StopMember(
	ctx context.Context,
	hosts string, // inventory names of the hosts, comma separated
	plan *bool, // dry run: show what would change, and change nothing
	sudo *bool, // with -plan: also read the files that only root can read, as the real run does
	rehearse *bool, // run it under load on a twin of the cluster in a lab
	fault *string, // with -rehearse: faults to inject, such as isolate:leader@promote+3s; see fault:list
	lab *string, // with -rehearse: kind of lab; container also runs SSH, systemd, Patroni and vip-manager; by default ETCDRILL_LAB, else the first that this machine supports
	inventoryOnly *bool, // with -rehearse: build the twin from the inventory alone, as a new and healthy cluster
	tunnel *bool, // connect to etcd through SSH, if its port cannot be reached from here
	waive *string, // names of safeguards to skip, comma separated
	reason *string, // a ticket or a sentence for the journals; required with -waive
	json *bool, // print one JSON record per line on stdout
	expect *string, // hash of the reviewed plan; any other plan is refused
	notAfter *string, // start no change after this time: HH:MM today, or RFC 3339
	askBecomePass *bool, // prompt for the password of sudo; without a terminal, read it from standard input
	verbose *bool, // print every step and raw gRPC errors; with -plan, also the safeguards and the manual commands
) error {
	return cli.Mage(ctx, "stopMember", hosts, plan, sudo, rehearse, fault, lab, inventoryOnly, tunnel, waive, reason, json, expect, notAfter, askBecomePass, verbose)
}

// RepairMember corrects the URLs, configuration file and TLS files of members, and restarts them.
func RepairMember(
	ctx context.Context,
	hosts string, // inventory names of the hosts, comma separated
	plan *bool, // dry run: show what would change, and change nothing
	sudo *bool, // with -plan: also read the files that only root can read, as the real run does
	rehearse *bool, // run it under load on a twin of the cluster in a lab
	fault *string, // with -rehearse: faults to inject, such as isolate:leader@promote+3s; see fault:list
	lab *string, // with -rehearse: kind of lab; container also runs SSH, systemd, Patroni and vip-manager; by default ETCDRILL_LAB, else the first that this machine supports
	inventoryOnly *bool, // with -rehearse: build the twin from the inventory alone, as a new and healthy cluster
	tunnel *bool, // connect to etcd through SSH, if its port cannot be reached from here
	waive *string, // names of safeguards to skip, comma separated
	reason *string, // a ticket or a sentence for the journals; required with -waive
	json *bool, // print one JSON record per line on stdout
	expect *string, // hash of the reviewed plan; any other plan is refused
	notAfter *string, // start no change after this time: HH:MM today, or RFC 3339
	askBecomePass *bool, // prompt for the password of sudo; without a terminal, read it from standard input
	verbose *bool, // print every step and raw gRPC errors; with -plan, also the safeguards and the manual commands
) error {
	return cli.Mage(ctx, "repairMember", hosts, plan, sudo, rehearse, fault, lab, inventoryOnly, tunnel, waive, reason, json, expect, notAfter, askBecomePass, verbose)
}

// ForgetHost takes lost hosts out of the inventory of a cluster without a quorum, before a restore.
func ForgetHost(
	ctx context.Context,
	hosts string, // inventory names of the hosts, comma separated
	plan *bool, // dry run: show what would change, and change nothing
	sudo *bool, // with -plan: also read the files that only root can read, as the real run does
	rehearse *bool, // run it under load on a twin of the cluster in a lab
	fault *string, // with -rehearse: faults to inject, such as isolate:leader@promote+3s; see fault:list
	lab *string, // with -rehearse: kind of lab; container also runs SSH, systemd, Patroni and vip-manager; by default ETCDRILL_LAB, else the first that this machine supports
	inventoryOnly *bool, // with -rehearse: build the twin from the inventory alone, as a new and healthy cluster
	tunnel *bool, // connect to etcd through SSH, if its port cannot be reached from here
	waive *string, // names of safeguards to skip, comma separated
	reason *string, // a ticket or a sentence for the journals; required with -waive
	json *bool, // print one JSON record per line on stdout
	expect *string, // hash of the reviewed plan; any other plan is refused
	notAfter *string, // start no change after this time: HH:MM today, or RFC 3339
	askBecomePass *bool, // prompt for the password of sudo; without a terminal, read it from standard input
	verbose *bool, // print every step and raw gRPC errors; with -plan, also the safeguards and the manual commands
) error {
	return cli.Mage(ctx, "forgetHost", hosts, plan, sudo, rehearse, fault, lab, inventoryOnly, tunnel, waive, reason, json, expect, notAfter, askBecomePass, verbose)
}

// CreateCluster creates the cluster that the inventory describes.
func CreateCluster(
	ctx context.Context,
	clean *bool, // overrides etcd_clean: true allows an existing cluster to be replaced or destroyed, and false refuses it
	safeguard *bool, // overrides etcd_safeguard: true refuses to replace or destroy an existing cluster, and false allows it
	auth *bool, // enable authentication in the new cluster
	plan *bool, // dry run: show what would change, and change nothing
	sudo *bool, // with -plan: also read the files that only root can read, as the real run does
	rehearse *bool, // run it under load on a twin of the cluster in a lab
	fault *string, // with -rehearse: faults to inject, such as isolate:leader@promote+3s; see fault:list
	lab *string, // with -rehearse: kind of lab; container also runs SSH, systemd, Patroni and vip-manager; by default ETCDRILL_LAB, else the first that this machine supports
	inventoryOnly *bool, // with -rehearse: build the twin from the inventory alone, as a new and healthy cluster
	tunnel *bool, // connect to etcd through SSH, if its port cannot be reached from here
	waive *string, // names of safeguards to skip, comma separated
	reason *string, // a ticket or a sentence for the journals; required with -waive
	json *bool, // print one JSON record per line on stdout
	expect *string, // hash of the reviewed plan; any other plan is refused
	notAfter *string, // start no change after this time: HH:MM today, or RFC 3339
	askBecomePass *bool, // prompt for the password of sudo; without a terminal, read it from standard input
	verbose *bool, // print every step and raw gRPC errors; with -plan, also the safeguards and the manual commands
	confirm *string, // consent without a terminal: the cluster ID, or the code that -plan -sudo shows
) error {
	return cli.Mage(ctx, "createCluster", clean, safeguard, auth, plan, sudo, rehearse, fault, lab, inventoryOnly, tunnel, waive, reason, json, expect, notAfter, askBecomePass, verbose, confirm)
}

// DestroyCluster stops the whole cluster and sets its data aside.
func DestroyCluster(
	ctx context.Context,
	clean *bool, // overrides etcd_clean: true allows an existing cluster to be replaced or destroyed, and false refuses it
	safeguard *bool, // overrides etcd_safeguard: true refuses to replace or destroy an existing cluster, and false allows it
	plan *bool, // dry run: show what would change, and change nothing
	sudo *bool, // with -plan: also read the files that only root can read, as the real run does
	rehearse *bool, // run it under load on a twin of the cluster in a lab
	fault *string, // with -rehearse: faults to inject, such as isolate:leader@promote+3s; see fault:list
	lab *string, // with -rehearse: kind of lab; container also runs SSH, systemd, Patroni and vip-manager; by default ETCDRILL_LAB, else the first that this machine supports
	inventoryOnly *bool, // with -rehearse: build the twin from the inventory alone, as a new and healthy cluster
	tunnel *bool, // connect to etcd through SSH, if its port cannot be reached from here
	waive *string, // names of safeguards to skip, comma separated
	reason *string, // a ticket or a sentence for the journals; required with -waive
	json *bool, // print one JSON record per line on stdout
	expect *string, // hash of the reviewed plan; any other plan is refused
	notAfter *string, // start no change after this time: HH:MM today, or RFC 3339
	askBecomePass *bool, // prompt for the password of sudo; without a terminal, read it from standard input
	verbose *bool, // print every step and raw gRPC errors; with -plan, also the safeguards and the manual commands
	confirm *string, // consent without a terminal: the cluster ID, or the code that -plan -sudo shows
) error {
	return cli.Mage(ctx, "destroyCluster", clean, safeguard, plan, sudo, rehearse, fault, lab, inventoryOnly, tunnel, waive, reason, json, expect, notAfter, askBecomePass, verbose, confirm)
}

// PurgeCluster stops the whole cluster and deletes all its data.
func PurgeCluster(
	ctx context.Context,
	plan *bool, // dry run: show what would change, and change nothing
	sudo *bool, // with -plan: also read the files that only root can read, as the real run does
	rehearse *bool, // run it under load on a twin of the cluster in a lab
	fault *string, // with -rehearse: faults to inject, such as isolate:leader@promote+3s; see fault:list
	lab *string, // with -rehearse: kind of lab; container also runs SSH, systemd, Patroni and vip-manager; by default ETCDRILL_LAB, else the first that this machine supports
	inventoryOnly *bool, // with -rehearse: build the twin from the inventory alone, as a new and healthy cluster
	tunnel *bool, // connect to etcd through SSH, if its port cannot be reached from here
	waive *string, // names of safeguards to skip, comma separated
	reason *string, // a ticket or a sentence for the journals; required with -waive
	json *bool, // print one JSON record per line on stdout
	expect *string, // hash of the reviewed plan; any other plan is refused
	notAfter *string, // start no change after this time: HH:MM today, or RFC 3339
	askBecomePass *bool, // prompt for the password of sudo; without a terminal, read it from standard input
	verbose *bool, // print every step and raw gRPC errors; with -plan, also the safeguards and the manual commands
	confirm *string, // consent without a terminal: the cluster ID, or the code that -plan -sudo shows
) error {
	return cli.Mage(ctx, "purgeCluster", plan, sudo, rehearse, fault, lab, inventoryOnly, tunnel, waive, reason, json, expect, notAfter, askBecomePass, verbose, confirm)
}

// PurgeHost deletes what etcd left on a host that is in no cluster.
func PurgeHost(
	ctx context.Context,
	host string, // inventory name of the host
	plan *bool, // dry run: show what would change, and change nothing
	sudo *bool, // with -plan: also read the files that only root can read, as the real run does
	rehearse *bool, // run it under load on a twin of the cluster in a lab
	fault *string, // with -rehearse: faults to inject, such as isolate:leader@promote+3s; see fault:list
	lab *string, // with -rehearse: kind of lab; container also runs SSH, systemd, Patroni and vip-manager; by default ETCDRILL_LAB, else the first that this machine supports
	inventoryOnly *bool, // with -rehearse: build the twin from the inventory alone, as a new and healthy cluster
	tunnel *bool, // connect to etcd through SSH, if its port cannot be reached from here
	waive *string, // names of safeguards to skip, comma separated
	reason *string, // a ticket or a sentence for the journals; required with -waive
	json *bool, // print one JSON record per line on stdout
	expect *string, // hash of the reviewed plan; any other plan is refused
	notAfter *string, // start no change after this time: HH:MM today, or RFC 3339
	askBecomePass *bool, // prompt for the password of sudo; without a terminal, read it from standard input
	verbose *bool, // print every step and raw gRPC errors; with -plan, also the safeguards and the manual commands
	confirm *string, // consent without a terminal: the cluster ID, or the code that -plan -sudo shows
) error {
	return cli.Mage(ctx, "purgeHost", host, plan, sudo, rehearse, fault, lab, inventoryOnly, tunnel, waive, reason, json, expect, notAfter, askBecomePass, verbose, confirm)
}

// Rehearse runs the drill: a cluster's whole life in a lab, under load and with a kill.
func Rehearse(
	ctx context.Context,
	seed *int, // seed of everything random; by default a new one, which is printed
	lab *string, // kind of lab: embedded (namespaces), loopback (needs no privileges; no network or disk faults) or container (Docker, with systemd and SSH); by default ETCDRILL_LAB, else the first that this machine supports
) error {
	return cli.Mage(ctx, "rehearse", seed, lab)
}

// Capture writes a description of the cluster, without secrets or data, from which lab:up builds a twin.
func Capture(
	ctx context.Context,
	file string, // the YAML file to write; an earlier capture is replaced
	tunnel *bool, // connect to etcd through SSH, if its port cannot be reached from here
	hosts *string, // further hosts to describe, such as those that you plan to add
	sudo *bool, // read the hosts as root; true by default
	askBecomePass *bool, // prompt for the password of sudo; without a terminal, read it from standard input
) error {
	return cli.Mage(ctx, "capture", file, tunnel, hosts, sudo, askBecomePass)
}

// Lab has the targets lab:...
type Lab mg.Namespace

// Up creates a lab and prints the path of its inventory on stdout.
func (Lab) Up(
	ctx context.Context,
	kind *string, // kind of lab: embedded (namespaces), loopback (needs no privileges; no network or disk faults) or container (Docker, with systemd and SSH); by default ETCDRILL_LAB, else the first that this machine supports
	inventory *string, // build the lab for the hosts of this inventory, which is only read
	hosts *string, // spare hosts, comma separated
	name *string, // name of the lab; by default lab1, lab2, ... or container1, container2, ...
	etcd *string, // etcd versions: hosts have the first and can install the others; built on first use
	disks *bool, // give hosts data disks that lab:fault can fill or slow down
	layout *string, // start a cluster as this tool or guide installs it, with its kind of inventory
	from *string, // start the cluster of this capture, in the captured state
	snapshot *string, // with -from: use the data of this snapshot instead of generated data
	postgres *bool, // create the etcd cluster, and run PostgreSQL, Patroni and vip-manager on it; implies -kind=container
	patroni *string, // like -postgres, with your own settings for Patroni, such as ttl=20,loop_wait=2,retry_timeout=3,failsafe_mode=false
) error {
	return cli.Mage(ctx, "lab:up", kind, inventory, hosts, name, etcd, disks, layout, from, snapshot, postgres, patroni)
}

// Shell opens a shell in a lab, with etcdctl and its environment.
func (Lab) Shell(
	ctx context.Context,
	name *string, // name of the lab; by default that of INVENTORY, or else the only one
	host *string, // address of the host to run on; by default the admin host
) error {
	return cli.Mage(ctx, "lab:shell", name, host)
}

// Exec runs a shell command in a lab, and exits with its status.
func (Lab) Exec(
	ctx context.Context,
	command string, // one quoted command line for bash, such as 'etcdctl put a 10'
	name *string, // name of the lab; by default that of INVENTORY, or else the only one
	host *string, // address of the host to run on; by default the admin host
) error {
	return cli.Mage(ctx, "lab:exec", command, name, host)
}

// Fault injects faults into a lab, until lab:heal or for their +DURATION.
func (Lab) Fault(
	ctx context.Context,
	faults string, // comma separated, such as isolate:leader or pause:follower+10s; see fault:list
	name *string, // name of the lab; by default that of INVENTORY, or else the only one
) error {
	return cli.Mage(ctx, "lab:fault", faults, name)
}

// Logs prints the logs of etcd on a lab's hosts.
func (Lab) Logs(
	ctx context.Context,
	name *string, // name of the lab; by default that of INVENTORY, or else the only one
	host *string, // only this host
	lines *int, // only the last lines of each host
) error {
	return cli.Mage(ctx, "lab:logs", name, host, lines)
}

// Down stops a lab and removes its files.
func (Lab) Down(
	ctx context.Context,
	name *string, // name of the lab; by default that of INVENTORY, or else the only one
) error {
	return cli.Mage(ctx, "lab:down", name)
}

// List lists the labs, including dead ones, and their active faults.
func (Lab) List(
	ctx context.Context,
) error {
	return cli.Mage(ctx, "lab:list")
}

// Doctor checks that this machine can run labs, and says how to fix it.
func (Lab) Doctor(
	ctx context.Context,
) error {
	return cli.Mage(ctx, "lab:doctor")
}

// Heal cleans up dead labs and removes the faults of running ones.
func (Lab) Heal(
	ctx context.Context,
	name *string, // only remove the faults of this lab
) error {
	return cli.Mage(ctx, "lab:heal", name)
}

// Fault has the targets fault:...
type Fault mg.Namespace

// List lists the faults that -fault= takes, with their targets and parameters.
func (Fault) List(
	ctx context.Context,
) error {
	return cli.Mage(ctx, "fault:list")
}

// Scenario has the targets scenario:...
type Scenario mg.Namespace

// Run runs scenario files, or built-in scenarios by tier (smoke, pr, nightly, soak), suite or name.
func (Scenario) Run(
	ctx context.Context,
	pattern string, // a file, a directory, a tier, a suite, or a name with * in it; several with commas
	lab *string, // kind of lab: embedded (namespaces), loopback (needs no privileges; no network or disk faults) or container (Docker, with systemd and SSH); by default ETCDRILL_LAB, else the first that this machine supports
	seed *int, // seed of everything random; by default a new one, which is printed
	count *int, // how often to run each (1): with -seed, every run has that seed; without it, each has another
	walk *time.Duration, // how long the soak tier runs (until Ctrl-C)
	mutant *string, // run with this deliberately wrong implementation of the procedures
	junit *string, // write the results to this file as JUnit XML
	shrink *bool, // reduce a failed scenario to a minimal one, and write it as a file
	shard *string, // run only part I of N equal parts, written I/N; give every part the same -seed
	coverage *bool, // print the coverage table even for three runs or fewer
	inventory *string, // run on a twin of this inventory, except for files that name their own
	markdown *string, // write a summary to this file as Markdown
	strict *bool, // fail a scenario that has a warning or is skipped, unless it expects that
	etcd *string, // start with this etcd version, in place of the one that each scenario names
	workload *string, // run this command line, your own client, in each scenario; the suite client-faults needs it
	instances *int, // how many copies of it run (1, or 2 with -leader)
	ready *string, // pattern for the line with which an instance says that it is ready
	restart *bool, // start an instance again when it exits; otherwise an exit fails
	leader *string, // pattern for the line that the leader repeats, or with -follower, prints once
	follower *string, // pattern for the line with which the leader steps down
	lease *time.Duration, // time to live of the client's lease (10s)
	key *string, // a key that the client watches; the lab writes rising numbers to it
	sees *string, // pattern whose first group captures that number in the output
	value *string, // what to write to the key, with NUMBER in it (the number alone)
	within *time.Duration, // how soon each instance must print a new value (20s)
) error {
	return cli.Mage(ctx, "scenario:run", pattern, lab, seed, count, walk, mutant, junit, shrink, shard, coverage, inventory, markdown, strict, etcd, workload, instances, ready, restart, leader, follower, lease, key, sees, value, within)
}

// Explore searches for the faults under which a scenario's command or script harms the cluster.
func (Scenario) Explore(
	ctx context.Context,
	file string, // a scenario file that passes without faults
	budget *time.Duration, // how long to try faults (5m)
	out *string, // directory for the findings and the report (etcd-findings)
	lab *string, // kind of lab: embedded (namespaces), loopback (needs no privileges; no network or disk faults) or container (Docker, with systemd and SSH); by default ETCDRILL_LAB, else the first that this machine supports
	seed *int, // seed of everything random; by default a new one, which is printed
	shard *string, // run only part I of N equal parts, written I/N; give every part the same -seed
	inventory *string, // run on a twin of this inventory, unless the file names its own
	junit *string, // write the results to this file as JUnit XML
	markdown *string, // write a summary to this file as Markdown
) error {
	return cli.Mage(ctx, "scenario:explore", file, budget, out, lab, seed, shard, inventory, junit, markdown)
}

// Init writes a starting set of scenario files for your inventory.
func (Scenario) Init(
	ctx context.Context,
	dir *string, // directory to write them to (etcd-scenarios). You can also give the value without the option's name
	inventory *string, // the inventory; by default the one that procedures use
) error {
	return cli.Mage(ctx, "scenario:init", dir, inventory)
}

// Mutants checks that the scenarios catch deliberately wrong procedures.
func (Scenario) Mutants(
	ctx context.Context,
	only *string, // only these mutants, comma separated
	seed *int, // seed of everything random; by default a new one, which is printed
	shard *string, // run only part I of N equal parts, written I/N; give every part the same -seed
) error {
	return cli.Mage(ctx, "scenario:mutants", only, seed, shard)
}

// List lists scenarios: name, tier, suites and purpose.
func (Scenario) List(
	ctx context.Context,
	match *string, // only a tier, a suite, names or files, as for scenario:run; the value mutants lists the deliberately wrong procedures. You can also give the value without the option's name
	inventory *string, // as for scenario:run; shows which scenarios do not fit this inventory
	yaml *bool, // print the scenarios as a scenario file, to copy and change
) error {
	return cli.Mage(ctx, "scenario:list", match, inventory, yaml)
}

// Report writes the report.html of a saved run again.
func (Scenario) Report(
	ctx context.Context,
	dir string, // directory of the run, such as .etcdrill/runs/latest
) error {
	return cli.Mage(ctx, "scenario:report", dir)
}

// Check checks a saved run again, from its directory alone.
func (Scenario) Check(
	ctx context.Context,
	dir string, // directory of the run, such as .etcdrill/runs/latest
) error {
	return cli.Mage(ctx, "scenario:check", dir)
}

// Bench runs benchmarks, and prints lines that benchstat reads.
func Bench(
	ctx context.Context,
	lab *string, // kind of lab: embedded (namespaces), loopback (needs no privileges; no network or disk faults) or container (Docker, with systemd and SSH); by default ETCDRILL_LAB, else the first that this machine supports
	only *string, // only these benchmarks, comma separated: LabUp,AddMember
	count *int, // how often to measure each (5)
	seed *int, // seed of everything random; by default a new one, which is printed
	rate *int, // requests per second of all clients together (200 in a container lab, else unlimited)
	latency *time.Duration, // round-trip time to add between etcdrill and the hosts of a container lab, such as 50ms
) error {
	return cli.Mage(ctx, "bench", lab, only, count, seed, rate, latency)
}

// Help lists the targets by purpose, or describes one target, safeguard or diagnosis.
func Help(
	ctx context.Context,
	topic *string, // a target, a safeguard, the ID of a diagnosis, or one of targets, options, environment and exit-status
) error {
	return cli.Mage(ctx, "help", topic)
}

// Version prints the version of etcdrill.
func Version(
	ctx context.Context,
) error {
	return cli.Mage(ctx, "version")
}

// Completion prints a completion script for a shell.
func Completion(
	ctx context.Context,
	shell string, // bash, zsh or fish
) error {
	return cli.Mage(ctx, "completion", shell)
}

// Test runs the quick tests.
func Test(
	ctx context.Context,
) error {
	return cli.Mage(ctx, "test")
}

// Lint runs gofmt, go vet, staticcheck, actionlint and shellcheck.
func Lint(
	ctx context.Context,
) error {
	return cli.Mage(ctx, "lint")
}

// Check runs .ci/run: the checks that must pass before a merge.
func Check(
	ctx context.Context,
) error {
	return cli.Mage(ctx, "check")
}
