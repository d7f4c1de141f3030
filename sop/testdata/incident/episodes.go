package incident

// episodes has each procedure with each of its own options. A test compares that with target.All.
var episodes = []func(d *drawer){
	// The members change.
	func(d *drawer) { d.add(AddMember, d.join()) },
	func(d *drawer) { d.add(RemoveMember, d.leave()) },
	func(d *drawer) {
		old := d.member()
		d.add(RemoveMember, old, "-inventory=none")
		d.add(pick(d.Rand, "purgeHost", Status), old)
		d.add(AddMember, old)
	},
	func(d *drawer) {
		fresh := d.join()
		d.add(ReplaceMember, append(d.leave(), fresh...))
	},
	func(d *drawer) {
		d.join()
		d.leave()
		d.add("migrate", d.members, d.sometimes("-stale=refuse"))
	},

	// Maintenance.
	func(d *drawer) { d.add(Restart, nil) },
	func(d *drawer) { d.add(MoveLeader, d.member()) },
	func(d *drawer) { d.add("reloadConfig", nil, pick(d.Rand, "", "-restart", "-vips", "-only=etcdctl.sh")) },
	func(d *drawer) { d.add("clientEnv", nil, "-install") },
	func(d *drawer) { d.add("compact", nil, pick(d.Rand, "-keep=1", "-revision=2")) },
	func(d *drawer) { d.add("rotateCerts", nil) },
	func(d *drawer) {
		d.add("rotateCerts", nil, "-ca=trust")
		if d.oneIn(3) {
			d.add("rotateCerts", nil, "-ca=abandon")
			return
		}
		d.add("rotateCerts", nil, "-ca=sign", "-clients")
		d.add("rotateCerts", nil, "-ca=retire")
	},
	func(d *drawer) {
		if d.isNewer = !d.isNewer; d.isNewer {
			d.add("upgrade", nil, NextVersion)
		} else {
			d.add("upgrade", nil, FirstVersion, "-downgrade")
		}
	},
	func(d *drawer) {
		d.add(FillUp, nil)
		d.add("compact", nil, "-keep=1")
		d.add("defrag", nil, d.sometimes("-least=1MiB"))
		d.add("alarm:disarm", nil)
	},
	func(d *drawer) {
		d.add("stopCluster", nil)
		d.add(pick[Kind](d.Rand, "startCluster", "startCluster", Status), nil)
	},
	func(d *drawer) {
		d.add("pausePatroni", nil, "pg-test")
		d.add("startCluster", nil)
	},
	func(d *drawer) {
		stopped := d.member()
		d.add(StopMember, stopped)
		d.add(StartMember, stopped)
	},

	// The inventory changes.
	changePasswords,
	changePasswords,
	func(d *drawer) {
		d.add(Set, nil, d.variable())
		d.add("reloadConfig", nil, "-settings", "-restart")
	},
	func(d *drawer) {
		for range 1 + d.IntN(3) {
			d.edit()
		}
		d.add("apply", nil, d.sometimes("-resume=start-over"))
	},
	func(d *drawer) {
		d.add(Revert, nil)
		d.add(pick[Kind](d.Rand, "apply", "enableAuth"), nil)
	},

	// Backups and disasters.
	func(d *drawer) { d.add(Snapshot, nil) },
	backUp,
	func(d *drawer) {
		backUp(d)
		d.add(pick(d.Rand, Days, DamageBackup), nil)
		backUp(d)
	},
	func(d *drawer) {
		d.add(LoseWrites, d.member())
		backUp(d)
		backUp(d)
		d.add(Status, nil)
	},
	func(d *drawer) {
		backUp(d)
		if d.oneIn(2) {
			changePasswords(d)
		}
		d.add(pick(d.Rand, Wipe, Wipe, Stop, DamageWAL), d.members)
		d.add("restore", nil, Backups, pick(d.Rand, "", "", "", "-again", "-snapshotUsers", "-auth", "-auth=false"))
		d.add(Status, nil)
	},
	func(d *drawer) {
		backUp(d)
		if d.oneIn(3) {
			d.add(DamageBackup, nil)
		}
		d.add(pick(d.Rand, Wipe, DamageDB), [][]int{d.majority(), d.members}[d.IntN(2)])
		d.add(Status, nil)
	},
	func(d *drawer) {
		d.add(Stop, d.majority())
		d.add(Snapshot, nil, "rescued.db", "-survivors")
		d.add(Status, nil)
	},
	func(d *drawer) {
		d.add(PowerCut, nil)
		if d.oneIn(2) {
			d.add(StartMember, d.members)
		}
		d.add(Status, nil)
	},
	func(d *drawer) {
		broken := d.member()
		d.add(DeleteConfig, broken)
		d.add("repairMember", broken)
	},
	func(d *drawer) {
		d.add(pick(d.Rand, Stop, Reboot, Wipe, Reinstall, DamageWAL, DamageDB, RemoveByHand), d.member())
		d.add(Status, nil)
	},
	func(d *drawer) {
		if !d.Patroni {
			lost := d.leave()
			d.add(LoseHost, lost)
			d.add(ForgetHost, lost)
			d.add(Status, nil)
		}
	},

	// The cluster is built again.
	func(d *drawer) {
		if d.oneIn(2) {
			d.add(Wipe, d.members)
		}
		d.add("createCluster", nil, "-clean", pick(d.Rand, "", "", "-auth", "-auth=false"))
		d.add(Status, nil)
	},
	func(d *drawer) {
		if d.oneIn(2) {
			d.add("purgeCluster", nil)
		} else {
			d.add("destroyCluster", nil, "-clean")
		}
		d.add("createCluster", nil)
		d.add(Status, nil)
	},
}

func backUp(d *drawer) { d.add(Snapshot, nil, Backups, pick(d.Rand, "", "-keep=1", "-keep=2")) }

func changePasswords(d *drawer) {
	d.add(Set, nil, d.passwordVariables()...)
	d.add(pick[Kind](d.Rand, "enableAuth", "enableAuth", "apply"), nil)
}

func (d *drawer) passwordVariables() []string {
	root, clients := "etcd_root_password="+d.newPassword(), "pg_etcd_password="+d.newPassword()
	if isFirst := !d.Auth && !d.AuthByHand && d.passwords == 2; isFirst || d.oneIn(3) {
		return []string{root, clients}
	}
	return []string{pick(d.Rand, root, clients)}
}

func (d *drawer) variable() string {
	return pick(d.Rand, "etcd_election_timeout=2000", "etcd_election_timeout=4000", "etcd_port=12379", "etcd_port=2379", "etcd_data="+OtherDataDir)
}

// edit changes one thing in the inventory.
func (d *drawer) edit() {
	switch d.IntN(6) {
	case 0:
		d.add(List, d.join())
	case 1:
		d.add(Unlist, d.leave())
	case 2:
		d.isNewer = true
		d.add(Set, nil, "etcd_version="+NextVersion)
	case 3:
		d.add(Set, nil, d.passwordVariables()...)
	default:
		d.add(Set, nil, d.variable())
	}
}

// NotDrawn has the options that no life has, each with the reason. A key without a target is for all targets.
var NotDrawn = map[string]string{
	"-plan":          "the law of prediction makes the dry run itself",
	"-sudo":          "it belongs to -plan",
	"-check":         "it belongs to -plan, or changes nothing",
	"-rehearse":      "a twin needs a lab",
	"-fault":         "it belongs to -rehearse",
	"-lab":           "it belongs to -rehearse",
	"-inventoryOnly": "it belongs to -rehearse",
	"-snapshot":      "it belongs to -rehearse",
	"-tunnel":        "the fakes have no SSH",
	"-askBecomePass": "the fakes have no sudo",
	"-json":          "it only changes the output",
	"-verbose":       "it only changes the output",
	"-waive":         "the administrator gives only the waivers that status prints",
	"-reason":        "it belongs to -waive",
	"-confirm":       "the administrator answers each question with yes",
	"-expect":        "likewise",
	"-notAfter":      "it ends a run between two steps, as a kill does",
	"-soak":          "it only adds pauses",
	"-safeguard":     "it only overrides a variable that refuses",

	"addMember -inventory":     "removeMember has the same code",
	"replaceMember -inventory": "removeMember has the same code",
	"migrate -inventory":       "apply runs it without an edit",
	"forgetHost -inventory":    "removeMember has the same code",
	"apply -create":            "a life begins with a cluster",
	"snapshot -from":           "status advises it",
	"snapshot -prove":          "the proof starts a real member",
	"restore -clean":           "it only overrides a variable that refuses",
}
