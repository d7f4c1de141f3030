package suite

import (
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/internal/judge"
	"github.com/etcdrill/etcdrill/sop"
)

// recoveryScenarios returns the scenarios for snapshots and for recovery from quorum loss.
func recoveryScenarios() []Scenario {
	const restore = "restore DIR/s.db -confirm=CONSENT"
	suite := []string{"recovery"}
	// clientEnv -check creates revisions for the snapshot to contain.
	saved := Start{Before: []string{"clientEnv -check", "snapshot DIR/s.db"}}
	lost := lasts(At{}, fault.Crash(fault.Voters))
	killed := func(name string, tier Tier, moment At) Scenario {
		return Scenario{Name: name, Suites: append([]string{"operator"}, suite...), Tier: tier, Quiet: true, Start: saved,
			Strikes: []Strike{lost, at(moment, fault.KillOperator())}, Procedure: restore, Ending: resumes()}
	}
	const survivors = "snapshot DIR/s.db -survivors"
	const twoGone = survivors + " -reason=scenario -waive=survivors:" + firstHost + ",survivors:" + secondHost
	const threeGone = twoGone + ",survivors:" + thirdHost
	left := func(name string, tier Tier, ending Ending, more ...Strike) Scenario {
		sc := Scenario{Name: name, Suites: suite, Tier: tier, Quiet: true, Start: Start{Hosts: 5}, Procedure: threeGone, Ending: ending, Inspections: []Inspection{judge.KeepsKeys(50)},
			Strikes: []Strike{from(fault.Lead(firstHost)), from(fault.Write(10)), from(fault.Unwritten(spareHost)), from(fault.Write(10)), from(fault.Rest(time.Second)),
				lasts(At{}, fault.Crash(fifthHost)), lasts(At{}, fault.Crash(thirdHost)), from(fault.Write(30))}}
		for _, h := range []fault.Role{spareHost, firstHost, secondHost} {
			sc.Strikes = append(sc.Strikes, lasts(At{}, fault.Crash(h)))
		}
		for _, h := range []fault.Role{firstHost, secondHost, thirdHost} {
			sc.Strikes = append(sc.Strikes, from(fault.LoseData(h)))
		}
		sc.Strikes = append(append(sc.Strikes, from(fault.Leave(fifthHost))), more...)
		if ending.Untouched {
			sc.Suites = append([]string{"safeguard"}, suite...)
		}
		return sc
	}
	// One host is powered off, and comes back without data. Starting the members as they are
	// would not recover the cluster: members without data vote for the first candidate, and
	// the lagging member would become leader.
	unread := left("survivors-one-unread", Nightly, followedBy(refuses("survivors"), threeGone, restore), from(fault.PowerOff(thirdHost)))
	unread.Procedure = twoGone
	return []Scenario{
		{Name: "restore", Suites: suite, Tier: Smoke, Quiet: true, Start: saved,
			Strikes: []Strike{lost}, Procedure: restore, Ending: followedBy(completes(), "restart")},
		// The remaining member shows how far the cluster had advanced.
		{Name: "restore-loses-what-it-tells", Suites: suite, Tier: Nightly, Quiet: true, Procedure: "snapshot DIR/s.db", Ending: followedBy(completes(), restore), Inspections: []Inspection{judge.LossAsReported()},
			Strikes: []Strike{from(fault.Write(10)), at(afterwards(), fault.Write(20)), at(afterwards(), fault.Rest(time.Second)),
				lasts(afterwards(), fault.Crash(firstHost)), lasts(afterwards(), fault.Crash(secondHost))}},
		{Name: "restore-on-blank-hosts", Suites: suite, Tier: PR, Quiet: true,
			Start:     Start{Before: append(slices.Clone(saved.Before), "purgeCluster -confirm=CLUSTERID")},
			Procedure: "restore DIR/s.db", Ending: followedBy(completes(), "restore DIR/s.db")},
		{Name: "restore-with-a-log-elsewhere", Suites: suite, Tier: Nightly, Quiet: true, Start: Start{Vars: "etcd_wal_dir: /wal/etcd", Before: saved.Before},
			Strikes: []Strike{lost}, Procedure: restore, Ending: completes()},
		{Name: "restore-of-3.5", Suites: suite, Tier: Nightly, Quiet: true, Start: Start{Etcd: "3.5.37", Before: saved.Before},
			Strikes: []Strike{lost}, Procedure: restore, Ending: followedBy(completes(), "restart"), Inspections: []Inspection{judge.AllRunVersion("3.5.37")}},
		{Name: "restore-of-3.6", Suites: suite, Tier: Nightly, Quiet: true, Start: Start{Etcd: "3.6.18", Before: saved.Before},
			Strikes: []Strike{lost}, Procedure: restore, Ending: followedBy(completes(), "upgrade 3.7.5"), Inspections: []Inspection{judge.AllRunVersion("3.7.5")}},
		{Name: "restore-of-an-older-version", Suites: append([]string{"safeguard"}, suite...), Tier: Nightly, Start: Start{Etcd: "3.6.18", Before: append(slices.Clone(saved.Before), "upgrade 3.7.5")},
			Strikes: []Strike{lasts(At{}, fault.Crash(fault.Voters))}, Procedure: restore, Ending: refuses("versions")},
		{Name: "restore-over-a-living-quorum", Suites: append([]string{"safeguard"}, suite...), Tier: PR, Start: saved,
			Procedure: restore, Ending: refuses("living-quorum")},
		{Name: "restore-of-another-cluster", Suites: append([]string{"safeguard"}, suite...), Tier: Nightly,
			Start:   Start{Before: append(slices.Clone(saved.Before), "createCluster -clean=true -confirm=CLUSTERID")},
			Strikes: []Strike{lost}, Procedure: restore, Ending: refuses("snapshot-cluster")},
		{Name: "snapshot-over-a-snapshot", Suites: append([]string{"safeguard"}, suite...), Tier: Nightly, Start: saved,
			Procedure: "snapshot DIR/s.db", Ending: refuses("no-overwriting")},
		{Name: "restore-host-off", Suites: append([]string{"safeguard"}, suite...), Tier: PR, Start: saved,
			Strikes:   []Strike{from(fault.Crash(firstHost)), from(fault.PowerOff(thirdHost))},
			Procedure: restore, Ending: refuses("unreachable")},
		killed("restore-killed-before-aside", Nightly, nth(before(sop.StepSetAsideData), 2)),
		killed("restore-killed-once-sent", Nightly, nth(answered(sop.StepSendSnapshot), 2)),
		killed("restore-killed-while-restoring", PR, nth(recorded(sop.StepRestoreData), 2)),
		killed("restore-killed-before-start", Nightly, nth(before(sop.StepStart), 2)),
		killed("restore-killed-before-it-is-known", Nightly, before(sop.StepRecordClusterID)),
		{Name: "old-member-after-restore", Suites: append([]string{"removal"}, suite...), Tier: PR, Quiet: true, Start: saved,
			Strikes:   []Strike{lasts(At{}, fault.PowerOff(thirdHost)), from(fault.Crash(firstHost)), at(afterwards(), fault.Visit(thirdHost, returnTime))},
			Procedure: "restore DIR/s.db -waive=unreachable -reason=scenario -confirm=CONSENT",
			Ending:    followedBy(completes(), "removeMember "+thirdHost), Inspections: []Inspection{judge.FreshToken(thirdHost)}},
		// Three of five members are lost permanently, and the other two are stopped. One of
		// the two was lagging, but its backend on disk is the newer one, and so are its files.
		// All acknowledged writes are in the WAL of the other.
		left("survivors-one-behind", PR, followedBy(completes(), restore)),
		left("survivors-killed-while-replaying", PR, followedBy(resumes(), sameAgain, restore), at(recorded(sop.StepReplayLog), fault.KillOperator())),
		left("survivors-killed-once-saved", Nightly, followedBy(resumes(), sameAgain, restore), at(answered(sop.StepFetchSnapshot), fault.KillOperator())),
		unread,
		{Name: "survivors-are-a-quorum", Suites: append([]string{"safeguard"}, suite...), Tier: Nightly, Quiet: true,
			Strikes:   []Strike{lasts(At{}, fault.Crash(fault.Voters)), from(fault.LoseData(thirdHost))},
			Procedure: survivors, Ending: refuses("data-quorum")},
		{Name: "survivor-that-runs", Suites: suite, Tier: PR, Quiet: true,
			Strikes: []Strike{from(fault.Lead(firstHost)), from(fault.Write(10)), from(fault.Rest(time.Second)),
				lasts(At{}, fault.Crash(firstHost)), lasts(At{}, fault.Crash(secondHost)), from(fault.LoseData(firstHost)), from(fault.LoseData(secondHost))},
			Procedure: twoGone, Ending: followedBy(completes(), restore), Inspections: []Inspection{judge.KeepsKeys(10)}},
		{Name: "restore-old-majority-comes-back", Suites: append([]string{"safeguard"}, suite...), Tier: Nightly, Quiet: true, Start: saved,
			Strikes: []Strike{from(fault.TakeImage(secondHost)), from(fault.TakeImage(thirdHost)), lost,
				at(afterwards(), fault.RestoreImage(secondHost)), at(afterwards(), fault.RestoreImage(thirdHost))},
			Procedure: restore,
			Ending:    followedBy(completes(), "restore DIR/s.db -waive=living-quorum -reason=scenario -confirm=CONSENT")},
	}
}
