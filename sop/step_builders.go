package sop

import (
	"errors"
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
)

// Steps that several procedures share.

// ifOpen returns the plan, or an empty plan if every step already holds.
func (p Plan) ifOpen(v View) Plan {
	for _, s := range p.Steps() {
		if s.Until(v) != nil {
			p.Warnings = append(slices.Clip(p.Warnings), v.fixtures(p)...)
			if slices.ContainsFunc(openSteps(p, v), func(s Step) bool { a, saves := s.Act.(SaveSnapshot); return saves && a.To == "" }) {
				p.Needs = append(slices.Clip(p.Needs), roomToSave())
			}
			return p
		}
	}
	return Plan{Reached: p.Reached, ReadOnly: p.ReadOnly}
}

// fixtures returns warnings about disks that are mounted inside directories that a plan
// empties. They cannot be unmounted before etcd is stopped, so they do not cause a refusal.
func (v View) fixtures(p Plan) []string {
	var all []string
	for _, s := range p.Steps() {
		on, ok := s.Act.(On)
		if !ok {
			continue
		}
		var dir string
		switch a := on.Act.(type) {
		case host.SetAside:
			dir = a.Path
		case host.Delete:
			dir = a.Path
		}
		hv, _ := v.Host(on.Host)
		for _, mount := range hv.Facts.Dirs[dir].Below {
			all = append(all, fmt.Sprintf("on %s a disk is mounted at %s, so %s cannot be emptied: once etcd is stopped there, "+
				"run umount %s, then run the same command again", on.Host, mount, dir, mount))
		}
	}
	return all
}

// either holds when any of cs holds. Otherwise it returns the error of the last one.
func either(cs ...Condition) Condition {
	return func(v View) error {
		var err error
		for _, c := range cs {
			if err = c(v); err == nil {
				return nil
			}
		}
		return err
	}
}

// clusterNeeds returns the safeguards of every procedure on a running cluster. The subject may
// be missing, pending, dead, or already in the inventory.
func clusterNeeds(subject ...string) []Safeguard {
	return []Safeguard{
		inventorySound(), notKubeadm(), mayAdminister(), quorate(), oneCluster(), sameCluster(), sameList(),
		nothingPending(subject...), inventoryAgrees(subject...), noAlarm(), quotaHeadroom(), oneMinor(),
		sameHash(), votersKeepUp(), clocksAgree(), certificates(), sameCA(),
	}
}

// changeNeeds returns the safeguards that are checked again immediately before each membership
// change.
func changeNeeds(subject string, more ...Safeguard) []Safeguard {
	return slices.Concat([]Safeguard{quorate(), oneCluster(subject), sameList(subject), nothingPending(subject), noAlarm()}, more)
}

// snapshotBefore returns the step that saves a snapshot before the first change of a
// procedure. It is skipped once that change is made. The snapshot is not taken from the hosts
// in not, or from a member with corrupt data.
func snapshotBefore(made Condition, v View, not ...string) Step {
	var wrong []string // endpoints of corrupt members, including dead ones with a CORRUPT alarm
	for _, m := range v.Voters() {
		if distrusted(v, v.HostOf(m)) || !v.Alive(m) && slices.Contains(v.raised(), Alarm{m.ID, "CORRUPT"}) {
			wrong = append(wrong, v.LookOf(m.ID).Endpoint)
		}
	}
	from := ""
	if m, err := v.snapshotFrom(not...); err == nil {
		from = v.HostOf(m)
	}
	saved := func(v View) error {
		if s := v.Admin.Snapshot; s != nil && slices.Contains(wrong, s.From) {
			return errors.New("the newest snapshot was taken from a member with corrupt data")
		}
		return snapshotFresh(v)
	}
	return Step{ID: StepSnapshot, Title: "save a snapshot", Act: SaveSnapshot{From: from, Not: not}, Until: either(made, saved), Patience: Saving}
}

// roomToSave requires that the admin host has space for a snapshot. It may also be a member's
// host, and etcd exits if it cannot write its WAL.
func roomToSave() Safeguard {
	return waivable(Safeguard{Name: "snapshot-room", Show: "df -h .etcdrill",
		Holds: func(v View) error {
			size, _ := v.copying()
			need := size + walRoom
			if room := v.Admin.Room; room > 0 && room < need {
				return &Refusal{Found: fmt.Sprintf("the admin host has %s free for a snapshot, and the database size is %s", Bytes(room), Bytes(size)),
					Needed: Bytes(need) + ": the database size, and two WAL segments for an etcd member that may run on the admin host", Hint: "free disk space on the admin host, " +
						"for example by deleting old snapshots in .etcdrill/snapshots"}
			}
			return nil
		}})
}

// aliveNow requires that the learner responds now and is nearly in sync. Neither etcd nor the
// member list guarantees that: etcd promotes a learner that was stopped after it had caught
// up.
func aliveNow(name string) Safeguard {
	return Safeguard{Name: "learner-alive", Show: "ETCDCTL_ENDPOINTS=HOST:2379 etcdctl endpoint status", Passing: Electing, Holds: caughtUp(name)}
}

// reachesBack requires that the voters reach the new member's peer port, on which it is
// listening by now. At least one voter's host must have tried and succeeded.
func reachesBack(name string) Safeguard {
	return Safeguard{Name: "peers-reach", Show: "nc -z HOST PEER_PORT",
		Holds: func(v View) error {
			url, reached := dialable(v.PeerURL(name)), false
			for _, m := range v.LivingVoters() {
				facts, err := v.facts(v.HostOf(m))
				if err != nil {
					continue // this host cannot run the test; another one must
				}
				problem, asked := facts.Dials[url]
				if asked && problem != "" {
					return &Refusal{Host: v.HostOf(m), Found: fmt.Sprintf("the host cannot reach %s: %s", url, problem), Show: showPort(url),
						Needed: "peer ports that are open in both directions", Hint: "open the peer port in the firewall, then run the same command again"}
				}
				reached = reached || asked
			}
			if !reached {
				return &Refusal{Host: name, Found: "the new member's peer port could not be tested, because no voter's host is reachable", Needed: "at least one voter's host that can connect to the port",
					Hint: "restore SSH access to a voter's host, then run the same command again"}
			}
			return nil
		}}
}

// abreast marks steps so that those on different hosts run in parallel.
func abreast(steps []Step) []Step {
	for i := range steps {
		steps[i].Abreast = true
	}
	return steps
}

// together marks steps so that consecutive ones on the same host are sent as one batch.
func together(steps ...Step) []Step {
	for i := range steps {
		steps[i].Together = true
	}
	return steps
}

// prepare returns the steps that create the directories and the unit on a host, and install
// its certificate.
func prepare(v View, h string) []Step {
	env := Install{Host: h, File: EnvFile}
	return slices.Concat(together(append(makeDirs(v, h), installTLS(v, h)...)...), writeUnit(v, h),
		together(Step{ID: StepWriteClientEnv, Title: "write etcdctl's environment", Host: h, Act: env, Until: either(fileThere(h, config.EnvPath), inPlace(env))}))
}

// dirThere holds when a directory exists, regardless of its owner.
func dirThere(name, path string) Condition {
	return func(v View) error {
		facts, err := v.facts(name)
		if err != nil {
			return err
		}
		if !facts.Dirs[path].Exists {
			return fmt.Errorf("%s does not exist on %s", path, name)
		}
		return nil
	}
}

func fileThere(name, path string) Condition {
	return func(v View) error {
		facts, err := v.facts(name)
		if err != nil {
			return err
		}
		if err := hiddenIn(name, facts, path); err != nil {
			return err
		}
		if !facts.Files[path].Exists {
			return fmt.Errorf("%s does not exist on %s", path, name)
		}
		return nil
	}
}

func notMasked(name string) Condition {
	return func(v View) error {
		facts, err := v.facts(name)
		if err != nil {
			return err
		}
		if facts.Units[v.unit(name)].Load == "masked" {
			return fmt.Errorf("%s on %s is masked", v.unit(name), name)
		}
		return nil
	}
}

func makeDir(h string, d config.OwnedFile) Step {
	return Step{ID: StepMakeDir, Title: "create " + d.Path, Host: h, Act: On{h, host.MakeDir{Path: d.Path, Owner: d.Owner, Group: d.Group, Mode: d.Mode}}, Until: hasDir(h, d)}
}

func removeFile(id StepID, h, path, title string) Step {
	return Step{ID: id, Title: title, Host: h, Act: On{h, host.RemoveFile{Path: path}}, Until: fileGone(h, path)}
}

func daemonReload(h string) Step {
	return Step{ID: StepDaemonReload, Title: "reload systemd's unit files", Host: h, Act: On{h, host.Systemctl{Verb: host.DaemonReload}}, Until: loaded(h)}
}

func disableUnit(v View, h string) Step {
	// Until the next daemon-reload, systemd calls a loaded unit whose file was removed "bad".
	removed := All(enabled(h, "bad", "not-found"), fileGone(h, v.layout(h).UnitPath()))
	return Step{ID: StepDisableUnit, Title: "disable the unit", Host: h, Act: On{h, host.Systemctl{Verb: host.Disable, Unit: v.unit(h)}},
		Until: either(removed, enabled(h, "disabled", "masked", ""))}
}

func enable(v View, h string) Step {
	return Step{ID: StepEnableUnit, Title: "enable the unit", Host: h, Act: On{h, host.Systemctl{Verb: host.Enable, Unit: v.unit(h)}}, Until: enabled(h, "enabled")}
}

// startUnit does not wait for the readiness notification of Type=notify, which etcd sends only
// once it has a quorum.
func startUnit(v View, h string, needs ...Safeguard) Step {
	needs = append(needs, noProxy(h)) // systemd reports no drop-in until the unit itself exists
	return Step{ID: StepStart, Title: "start etcd", Host: h, Act: On{h, host.Systemctl{Verb: host.Start, Unit: v.unit(h), NoBlock: true}}, Until: runs(h), Sees: &Glimpse{Unit: true}, Needs: needs}
}

func stopUnit(v View, h string) Step {
	return Step{ID: StepStop, Title: "stop etcd", Host: h, Act: On{h, host.Systemctl{Verb: host.Stop, Unit: v.unit(h), NoBlock: true}}, Until: stopped(h), Sees: &Glimpse{Unit: true}, Patience: Electing, Etcd: true}
}
