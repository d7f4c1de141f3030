package scenarios

import (
	"fmt"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/sop"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
)

// diagnosisRows break a cluster, and follow the advice of status. A fault that lasts has
// to be repaired by the remedy. One that does not is removed after the first status, as
// a person would who follows the diagnosis.
func diagnosisRows() []Scenario {
	const written = 20
	const backend = config.DefaultDataDir + "/member/snap/db"
	broken := func(name string, ending Ending, strikes ...Strike) Scenario {
		return Scenario{Name: "diagnose-" + name, Suites: []string{"diagnosis"}, Tier: Nightly, Quiet: true, Procedure: "status -json", Ending: ending,
			Strikes: append([]Strike{from(fault.Write(written))}, strikes...), Inspections: []Inspection{keeps(written)}}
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
	asNew := edit(third, `"existing"`, `"new"`)
	smallQuota := Start{Vars: fmt.Sprintf("etcd_quota_backend_bytes: %d", 16<<20)}

	fromSnapshot := with(Start{Before: []string{"clientEnv -check", "snapshot DIR/s.db"}},
		broken("all-data-lost", diagnosed("majority-lost", "no member answers"), slices.Concat(wipe(firstHost), wipe(secondHost), wipe(third))...))
	fromSnapshot.Ending.diagnosis.loses, fromSnapshot.Inspections = true, []Inspection{keeps(0)}
	removed := broken("removed-by-hand", diagnosed("host-not-member", "permanently removed"), from(fault.Lead(firstHost)), from(removedByHand(third)))
	removed.Ending.diagnosis.removed = third
	pending := with(Start{Infra: true, Spares: 1, Before: []string{"clientEnv -install"}}, broken("update-pending", diagnosed("update-pending", infraOfScenario),
		from(fault.PowerOff(infraOfScenario))))
	pending.Procedure, pending.Ending.Then = addSpare+" -waive=references-reachable:"+infraOfScenario+" -reason=scenario", []string{"status -json"}

	return []Scenario{
		// A member.
		broken("stopped", diagnosed("member-stopped", third), crash(third)),
		inPR(broken("wiped", diagnosed("member-wiped", "has already been bootstrapped"), append(wipe(third), asNew, from(exitsAtStart(third)))...)),
		broken("wiped-and-rejoined", diagnosed("member-wiped", "tocommit"), slices.Concat([]Strike{from(fault.Lead(firstHost))}, wipe(third), []Strike{from(exitsAtStart(third))})...),
		with(Start{Hosts: 5}, broken("two-of-five-wiped", diagnosed("member-wiped", secondHost), slices.Concat(wipe(secondHost), wipe(third))...)),
		with(Start{Hosts: 5}, broken("one-wiped-one-gone", diagnosed("member-host-unreachable", secondHost), append(wipe(third), stays(fault.PowerOff(secondHost)))...)),
		broken("damaged-wal", diagnosed("member-data-damaged", third), from(fault.Rest(time.Second)), stays(fault.Flip(third, fault.WAL)), from(exitsAtStart(third))),
		broken("damaged-backend", diagnosed("member-data-damaged", third), from(fault.Rest(time.Second)), stays(fault.Truncate(third, fault.Backend)), from(exitsAtStart(third))),
		broken("malformed-config", diagnosed("config-unusable", third), crash(third), edit(third, "data-dir:", "data-dir: ["), from(exitsAtStart(third))),
		broken("invalid-setting", diagnosed("config-unusable", "loud"), crash(third), edit(third, "data-dir:", "log-level: loud\ndata-dir:"), from(exitsAtStart(third))),
		broken("crash-loop", diagnosed("member-crash-loop", "is a directory"), crash(third), from(onHost(third, "the database is replaced by a directory",
			host.RemoveFile{Path: backend}, host.MakeDir{Path: backend, Owner: config.User, Group: config.User, Mode: 0o700})), from(exitsAtStart(third))),
		broken("binary-missing", diagnosed("member-binary-unusable", third), crash(third), from(onHost(third, "the binary is deleted", host.RemoveFile{Path: config.BinaryPath}))),
		broken("suspended", diagnosed("member-unresponsive", third), from(fault.Lead(firstHost)), stays(fault.Pause(third))),
		broken("host-gone", diagnosed("member-host-unreachable", third), stays(fault.PowerOff(third))),
		broken("foreign", diagnosed("member-foreign", "cluster ID mismatch"), append(wipe(third), from(foundsOwnCluster(third)))...),

		// The member list.
		with(grows(), broken("unstarted-learner", diagnosed("member-unstarted", spare), from(addedByHand(spare, true)))),
		with(grows(), broken("unstarted-voter", diagnosed("member-unstarted", spare), from(addedByHand(spare, false)))),
		with(Start{Hosts: 1, Spares: 1}, broken("unstarted-second-voter", diagnosed("majority-lost", "1 of 2"), from(addedByHand(secondHost, false)))),
		leftLearner(broken("learner-left", diagnosed("learner-left", spare))),
		removed,
		broken("not-in-inventory", diagnosed("member-not-in-inventory", third), stays(fault.EditInventory("        "+third+": {etcd_seq: 3}\n", ""))),

		// URLs and the network.
		broken("peer-url-in-list", diagnosed("peer-url-wrong", ":2390"), stays(fault.MovePeer(third))),
		broken("peer-url-in-config", diagnosed("peer-url-wrong", ":2390"), crash(third), edit(third, `peer-urls: "https://`+third+":2380", `peer-urls: "https://`+third+":2390"), from(started(third))),
		broken("peer-port-moved", diagnosed("peer-url-wrong", ":2390"), stays(fault.MovePeer(third)), crash(third),
			edit(third, `peer-urls: "https://`+third+":2380", `peer-urls: "https://`+third+":2390"), from(serving(third))),
		broken("client-port", diagnosed("client-url-wrong", ":2479"), crash(third), edit(third, ":2379", ":2479"), from(started(third))),
		broken("loopback-client-url", diagnosed("client-url-wrong", "127.0.0.1"), crash(third),
			edit(third, `advertise-client-urls: "https://`+third, `advertise-client-urls: "https://127.0.0.1`), from(serving(third))),
		broken("peer-port-closed", diagnosed("member-partitioned", ":2380"), from(fault.Lead(firstHost)), from(fault.Firewall(third, 2380)), from(fault.Rest(partition))),
		broken("followers-disconnected", diagnosed("peer-link-down", ":2380"), from(fault.Lead(firstHost)), from(fault.Cut(secondHost, third))),
		broken("client-port-closed", diagnosed("client-url-unreachable", third), from(fault.Lead(firstHost)), from(closedToAdmin(third, 2379))),

		// TLS and credentials.
		broken("expired", diagnosed("tls-expired", third), stays(fault.Expired(third))),
		broken("all-expired", diagnosed("quorum-lost", "no member answers"), from(fault.Rest(time.Second)), from(allExpired())),
		broken("untrusted-peers", diagnosed("tls-untrusted-peers", third), stays(fault.WrongCA(third)), crash(third), from(started(third))),
		broken("wrong-name", diagnosed("tls-wrong-name", third), from(copiedFrom(secondHost, third, config.ServerCertPath, config.ServerKeyPath))),
		broken("key-mismatch", diagnosed("tls-key-mismatch", third), crash(third), from(copiedFrom(secondHost, third, config.ServerKeyPath)), from(exitsAtStart(third))),
		broken("certificate-missing", diagnosed("tls-file-missing", third), crash(third), from(onHost(third, "the certificate is deleted", host.RemoveFile{Path: config.ServerCertPath})), from(exitsAtStart(third))),
		broken("no-credentials", diagnosed("credentials-missing", "authentication is enabled"), from(fault.EnableAuth())),

		// The quorum.
		inPR(broken("all-stopped", diagnosed("quorum-lost", "no member answers"), crash(fault.Voters))),
		broken("one-stopped-one-wiped", diagnosed("quorum-lost", "1 of 3"), append(wipe(third), crash(secondHost))...),
		broken("two-wiped", diagnosed("majority-lost", "1 of 3"), slices.Concat([]Strike{from(fault.Rest(time.Second))}, wipe(secondHost), wipe(third))...),
		broken("two-hosts-gone", diagnosed("majority-lost", "1 of 3"), from(fault.Rest(time.Second)), stays(fault.PowerOff(secondHost)), stays(fault.PowerOff(third))),
		fromSnapshot,

		// Alarms and clients.
		with(smallQuota, broken("nospace", diagnosed("alarm-nospace", "database space exceeded"), from(filledWithHistory()))),
		broken("corrupt", diagnosed("data-corrupt", third), from(fault.Corrupt(third))),
		broken("endpoints-outdated", diagnosed("endpoints-outdated", secondHost), from(fault.Edit(secondHost, config.EnvPath, "https://"+third+":2379", "https://10.10.10.99:2379"))),
		pending,
	}
}

// leftLearner kills an addMember before the promotion.
func leftLearner(s Scenario) Scenario {
	s.Start, s.Procedure = grows(), addSpare
	s.Strikes = append(s.Strikes, at(before(sop.StepPromote), fault.KillOperator()))
	s.Ending.Killed, s.Ending.Then = true, []string{"status -json"}
	return s
}
