package suite

import (
	"fmt"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/internal/judge"
	"github.com/etcdrill/etcdrill/scenarios/internal/rig"
	"github.com/etcdrill/etcdrill/scenarios/internal/scenario"
	"github.com/etcdrill/etcdrill/sop"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
)

// diagnosisScenarios break a cluster, and follow the advice of status. A fault that lasts has
// to be repaired by the remedy. One that does not is removed after the first status, as
// a person would who follows the diagnosis.
func diagnosisScenarios() []Scenario {
	const written = 20
	const backend = config.DefaultDataDir + "/member/snap/db"
	broken := func(name string, ending Ending, strikes ...Strike) Scenario {
		return Scenario{Name: "diagnose-" + name, Suites: []string{"diagnosis"}, Tier: Nightly, Quiet: true, Procedure: "status -json", Ending: ending,
			Strikes: append([]Strike{from(fault.Write(written))}, strikes...), Inspections: []Inspection{judge.KeepsKeys(written)}}
	}
	inPR := func(s Scenario) Scenario { s.Tier = PR; return s }
	with := func(start Start, s Scenario) Scenario { s.Start = start; return s }
	stays := func(f fault.Fault) Strike { return lasts(At{}, f) }
	crash := func(who fault.Role) Strike { return stays(fault.Crash(who)) }
	edit := func(name, old, replacement string) Strike {
		return from(fault.Edit(fault.Role(name), config.ConfPath, old, replacement))
	}
	wipe := func(name string) []Strike {
		return []Strike{crash(fault.Role(name)), from(fault.LoseData(fault.Role(name)))}
	}
	asNew := edit(thirdHost, `"existing"`, `"new"`)
	smallQuota := Start{Vars: fmt.Sprintf("etcd_quota_backend_bytes: %d", 16<<20)}

	fromSnapshot := with(Start{Before: []string{"clientEnv -check", "snapshot DIR/s.db"}},
		broken("all-data-lost", diagnosed("majority-lost", "no member answers"), slices.Concat(wipe(firstHost), wipe(secondHost), wipe(thirdHost))...))
	scenario.DiagnosisOf(fromSnapshot.Ending).Loses, fromSnapshot.Inspections = true, []Inspection{judge.KeepsKeys(0)}
	removed := broken("removed-by-hand", diagnosed("host-not-member", "permanently removed"), from(fault.Lead(firstHost)), from(removedByHand(thirdHost)))
	scenario.DiagnosisOf(removed.Ending).Removed = thirdHost
	pending := with(Start{Infra: true, Spares: 1, Before: []string{"clientEnv -install"}}, broken("update-pending", diagnosed("update-pending", rig.InfraHost),
		from(fault.PowerOff(rig.InfraHost))))
	pending.Procedure, pending.Ending.Then = addSpare+" -waive=references-reachable:"+rig.InfraHost+" -reason=scenario", []string{"status -json"}

	return []Scenario{
		// A member.
		broken("stopped", diagnosed("member-stopped", thirdHost), crash(thirdHost)),
		inPR(broken("wiped", diagnosed("member-wiped", "has already been bootstrapped"), append(wipe(thirdHost), asNew, from(exitsAtStart(thirdHost)))...)),
		broken("wiped-and-rejoined", diagnosed("member-wiped", "tocommit"), slices.Concat([]Strike{from(fault.Lead(firstHost))}, wipe(thirdHost), []Strike{from(exitsAtStart(thirdHost))})...),
		with(Start{Hosts: 5}, broken("two-of-five-wiped", diagnosed("member-wiped", secondHost), slices.Concat(wipe(secondHost), wipe(thirdHost))...)),
		with(Start{Hosts: 5}, broken("one-wiped-one-gone", diagnosed("member-host-unreachable", secondHost), append(wipe(thirdHost), stays(fault.PowerOff(secondHost)))...)),
		broken("damaged-wal", diagnosed("member-data-damaged", thirdHost), from(fault.Rest(time.Second)), stays(fault.Flip(thirdHost, fault.WAL)), from(exitsAtStart(thirdHost))),
		broken("damaged-backend", diagnosed("member-data-damaged", thirdHost), from(fault.Rest(time.Second)), stays(fault.Truncate(thirdHost, fault.Backend)), from(exitsAtStart(thirdHost))),
		broken("malformed-config", diagnosed("config-unusable", thirdHost), crash(thirdHost), edit(thirdHost, "data-dir:", "data-dir: ["), from(exitsAtStart(thirdHost))),
		broken("invalid-setting", diagnosed("config-unusable", "loud"), crash(thirdHost), edit(thirdHost, "data-dir:", "log-level: loud\ndata-dir:"), from(exitsAtStart(thirdHost))),
		broken("crash-loop", diagnosed("member-crash-loop", "is a directory"), crash(thirdHost), from(onHost(thirdHost, "the database is replaced by a directory",
			host.RemoveFile{Path: backend}, host.MakeDir{Path: backend, Owner: config.User, Group: config.User, Mode: 0o700})), from(exitsAtStart(thirdHost))),
		broken("binary-missing", diagnosed("member-binary-unusable", thirdHost), crash(thirdHost), from(onHost(thirdHost, "the binary is deleted", host.RemoveFile{Path: config.BinaryPath}))),
		broken("suspended", diagnosed("member-unresponsive", thirdHost), from(fault.Lead(firstHost)), stays(fault.Pause(thirdHost))),
		broken("host-gone", diagnosed("member-host-unreachable", thirdHost), stays(fault.PowerOff(thirdHost))),
		broken("foreign", diagnosed("member-foreign", "cluster ID mismatch"), append(wipe(thirdHost), from(foundsOwnCluster(thirdHost)))...),

		// The member list.
		with(oneSpare(), broken("unstarted-learner", diagnosed("member-unstarted", spareHost), from(addedByHand(spareHost, true)))),
		with(oneSpare(), broken("unstarted-voter", diagnosed("member-unstarted", spareHost), from(addedByHand(spareHost, false)))),
		with(Start{Hosts: 1, Spares: 1}, broken("unstarted-second-voter", diagnosed("majority-lost", "1 of 2"), from(addedByHand(secondHost, false)))),
		leftLearner(broken("learner-left", diagnosed("learner-left", spareHost))),
		removed,
		broken("not-in-inventory", diagnosed("member-not-in-inventory", thirdHost), stays(fault.EditInventory("        "+thirdHost+": {etcd_seq: 3}\n", ""))),

		// URLs and the network.
		broken("peer-url-in-list", diagnosed("peer-url-wrong", ":2390"), stays(fault.MovePeer(thirdHost))),
		broken("peer-url-in-config", diagnosed("peer-url-wrong", ":2390"), crash(thirdHost), edit(thirdHost, `peer-urls: "https://`+thirdHost+":2380", `peer-urls: "https://`+thirdHost+":2390"), from(started(thirdHost))),
		broken("peer-port-moved", diagnosed("peer-url-wrong", ":2390"), stays(fault.MovePeer(thirdHost)), crash(thirdHost),
			edit(thirdHost, `peer-urls: "https://`+thirdHost+":2380", `peer-urls: "https://`+thirdHost+":2390"), from(serving(thirdHost))),
		broken("client-port", diagnosed("client-url-wrong", ":2479"), crash(thirdHost), edit(thirdHost, ":2379", ":2479"), from(started(thirdHost))),
		broken("loopback-client-url", diagnosed("client-url-wrong", "127.0.0.1"), crash(thirdHost),
			edit(thirdHost, `advertise-client-urls: "https://`+thirdHost, `advertise-client-urls: "https://127.0.0.1`), from(serving(thirdHost))),
		broken("peer-port-closed", diagnosed("member-partitioned", ":2380"), from(fault.Lead(firstHost)), from(fault.Firewall(thirdHost, 2380)), from(fault.Rest(partitionTime))),
		broken("followers-disconnected", diagnosed("peer-link-down", ":2380"), from(fault.Lead(firstHost)), from(fault.Cut(secondHost, thirdHost))),
		broken("client-port-closed", diagnosed("client-url-unreachable", thirdHost), from(fault.Lead(firstHost)), from(closedToAdmin(thirdHost, 2379))),

		// TLS and credentials.
		broken("expired", diagnosed("tls-expired", thirdHost), stays(fault.Expired(thirdHost))),
		broken("all-expired", diagnosed("quorum-lost", "no member answers"), from(fault.Rest(time.Second)), from(allExpired())),
		broken("untrusted-peers", diagnosed("tls-untrusted-peers", thirdHost), stays(fault.WrongCA(thirdHost)), crash(thirdHost), from(started(thirdHost))),
		broken("wrong-name", diagnosed("tls-wrong-name", thirdHost), from(copiedFrom(secondHost, thirdHost, config.ServerCertPath, config.ServerKeyPath))),
		broken("key-mismatch", diagnosed("tls-key-mismatch", thirdHost), crash(thirdHost), from(copiedFrom(secondHost, thirdHost, config.ServerKeyPath)), from(exitsAtStart(thirdHost))),
		broken("certificate-missing", diagnosed("tls-file-missing", thirdHost), crash(thirdHost), from(onHost(thirdHost, "the certificate is deleted", host.RemoveFile{Path: config.ServerCertPath})), from(exitsAtStart(thirdHost))),
		broken("no-credentials", diagnosed("credentials-missing", "authentication is enabled"), from(fault.EnableAuth())),

		// The quorum.
		inPR(broken("all-stopped", diagnosed("quorum-lost", "no member answers"), crash(fault.Voters))),
		broken("one-stopped-one-wiped", diagnosed("quorum-lost", "1 of 3"), append(wipe(thirdHost), crash(secondHost))...),
		broken("two-wiped", diagnosed("majority-lost", "1 of 3"), slices.Concat([]Strike{from(fault.Rest(time.Second))}, wipe(secondHost), wipe(thirdHost))...),
		broken("two-hosts-gone", diagnosed("majority-lost", "1 of 3"), from(fault.Rest(time.Second)), stays(fault.PowerOff(secondHost)), stays(fault.PowerOff(thirdHost))),
		fromSnapshot,

		// Alarms and clients.
		with(smallQuota, broken("nospace", diagnosed("alarm-nospace", "database space exceeded"), from(filledWithHistory()))),
		broken("corrupt", diagnosed("data-corrupt", thirdHost), from(fault.Corrupt(thirdHost))),
		broken("endpoints-outdated", diagnosed("endpoints-outdated", secondHost), from(fault.Edit(secondHost, config.EnvPath, "https://"+thirdHost+":2379", "https://10.10.10.99:2379"))),
		pending,
	}
}

// leftLearner kills an addMember before the promotion.
func leftLearner(s Scenario) Scenario {
	s.Start, s.Procedure = oneSpare(), addSpare
	s.Strikes = append(s.Strikes, at(before(sop.StepPromote), fault.KillOperator()))
	s.Ending.Killed, s.Ending.Then = true, []string{"status -json"}
	return s
}
