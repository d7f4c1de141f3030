package target

import (
	"context"
	"errors"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/backup"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
)

func recoveryTargets() []Target {
	return []Target{{
		Name: "snapshot", Summary: "saves a backup of the key space to a file and verifies it",
		About: "It reads from an up-to-date follower, checks the SHA-256 sum and every page, and writes a record beside the file.",
		Args:  []Arg{{"FILE", "file to write, which must not exist; or DIR/, a directory in which the file gets a new name"}},
		Flags: procedureFlags(
			boolean("survivors").about("without a quorum: copy the data of the most advanced member").
				more("This reads data directories as root, even with `-plan`"),
			text("from").about("save the data on one host. HOST saves its member's data, whether it runs or not. "+
				"HOST:PATH saves one database file"),
			positive("keep").about("with DIR/: afterwards, delete all but this many of the cluster's backups there"),
			boolean("prove").about("restore the file into a throwaway member on this host, and compare it with its source and another voter").
				more("If FILE exists, it is only proven, and no cluster is contacted"),
		),
		Examples: []string{
			"etcdrill snapshot backup.db",
			"etcdrill snapshot backups/ -keep=168 -prove",
			"etcdrill snapshot rescued.db -survivors # the quorum is lost",
		},
		See:    "tasks/backup-restore.md",
		Check:  checkSnapshotFlags,
		Access: snapshotAccess,
		Build:  buildSnapshot,
	}, {
		Name: "restore", Summary: "builds a new cluster on the inventory's hosts from a snapshot",
		Discards: true,
		About: "The old members are stopped, and their data is set aside. A copy of `member/snap/db` has no " +
			"checksum, so it needs `-waive=snapshot-checksum`.",
		Args: []Arg{{"FILE", "a snapshot saved by etcdrill or etcdctl, or a copy of member/snap/db; either " +
			"may be compressed with gzip. DIR/ stands for the newest backup that snapshot DIR/ has saved"}},
		Flags: append(procedureFlags(
			boolean("again").about("restore a snapshot that was restored here before"),
			boolean("auth").about("turn authentication on, or with -auth=false off").
				more("Without this flag, it stays as it was before the disaster"),
			boolean("snapshotUsers").about("take the users and roles from the snapshot, although a newer copy has them"),
		), confirm()),
		Examples: []string{"etcdrill restore backup.db -plan", "etcdrill restore backup.db"},
		See:      "tasks/backup-restore.md",
		Build:    buildRestore,
	}, {
		Name: "startMember", Summary: "starts stopped members with the data that they have; it needs no quorum",
		Args:     []Arg{{"HOSTS", "inventory names of the hosts, comma separated"}},
		Flags:    procedureFlags(),
		Examples: []string{"etcdrill startMember 10.10.10.11,10.10.10.12"},
		See:      "operating/troubleshooting.md",
		Build: func(_ context.Context, b Builder) (plan.Procedure, error) {
			return maintenance.StartMember{Hosts: b.hosts()}, nil
		},
	}, {
		Name: "stopMember", Summary: "stops members, unless the cluster would lose its quorum",
		Args:     []Arg{{"HOSTS", "inventory names of the hosts, comma separated"}},
		Flags:    procedureFlags(),
		Examples: []string{"etcdrill stopMember 10.10.10.12"},
		See:      "operating/troubleshooting.md",
		Build: func(_ context.Context, b Builder) (plan.Procedure, error) {
			return maintenance.StopMember{Hosts: b.hosts()}, nil
		},
	}, {
		Name:    "repairMember",
		Summary: "corrects the URLs, configuration file and TLS files of members, and restarts them",
		About: "A member is restarted only if that is necessary. If its host has a new address, the clients' " +
			"endpoint lists are updated too, and two other members may be restarted so that Patroni learns it.",
		Args:     []Arg{{"HOSTS", "inventory names of the hosts, comma separated"}},
		Flags:    procedureFlags(),
		Examples: []string{"etcdrill repairMember 10.10.10.12 -plan", "etcdrill repairMember 10.10.10.12"},
		See:      "operating/troubleshooting.md",
		Build:    buildRepairMember,
	}, {
		Name:     "forgetHost",
		Summary:  "takes lost hosts out of the inventory of a cluster without a quorum, before a restore",
		Discards: true,
		Args:     []Arg{{"HOSTS", "inventory names of the hosts, comma separated"}},
		Flags:    procedureFlags(),
		Examples: []string{"etcdrill forgetHost 10.10.10.11,10.10.10.12"},
		See:      "operating/troubleshooting.md",
		Build: func(_ context.Context, b Builder) (plan.Procedure, error) {
			return membership.ForgetHost{Hosts: b.hosts()}, nil
		},
	}}
}

func snapshotAccess(given Flags) Access {
	if given.Bool("survivors") || given.Text("from") != "" {
		return ReadsData
	}
	return ReadsHosts
}

func checkSnapshotFlags(given Flags) error {
	if snapshotAccess(given) == ReadsData && (given.Has("keep") || given.Bool("prove")) {
		return errors.New("-survivors and -from cannot be combined with -keep or -prove; prove the file with a second command")
	}
	return nil
}

func buildSnapshot(_ context.Context, b Builder) (plan.Procedure, error) {
	p := backup.Snapshot{File: b.arg(0), Survivors: b.Bool("survivors"), From: b.Text("from"), Keep: b.Int("keep"), Prove: b.Bool("prove")}
	p.Since = b.since(p) // an interrupted run may have completed the file
	return p, nil
}

func buildRestore(_ context.Context, b Builder) (plan.Procedure, error) {
	token, err := config.NewRestoreToken(b.Began, b.Random)
	if err != nil {
		return nil, err
	}
	p := backup.Restore{File: b.arg(0), Again: b.Bool("again"), Token: token, Stamp: b.stamp()}
	p.Auth = b.Override("auth")
	p.SnapshotUsers = b.Bool("snapshotUsers")
	p.Since = b.since(p)
	return p, nil
}

func buildRepairMember(_ context.Context, b Builder) (plan.Procedure, error) {
	p := membership.RepairMember{Hosts: b.hosts()}
	p.Since = b.since(p)
	return p, nil
}
