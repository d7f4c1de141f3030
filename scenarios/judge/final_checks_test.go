package judge

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/judge/starvation"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
)

func TestClusterRecovers(t *testing.T) {
	row := rows(t, timed(checked(RecoversCheck)))
	fromFile := func(l *lab) { l.ev.Scope.IsFile = true }
	afterShell := func(l *lab) { l.ev.Scope.Restarts = true }
	row("all voters answer", "0s: pass")
	row("a member is stopped", "10s: violation: * on B [member-stopped]", fromFile, stopped(B), statusFinds("member-stopped", B))
	row("a voter was never started", "10s: violation: * [member-unstarted]", afterShell, stopped(C), statusFinds("member-unstarted", C))
	row("the only member is still starting", "1m0s: violation: *after 1m0s, the member on A*",
		fromFile, removed(B), removed(C), silent(A), statusFinds("member-unstarted", A))
}

func TestSurvivesRestart(t *testing.T) {
	atNextStart := func(edits ...edit) edit { return func(l *lab) { l.nodes[B].onStart = edits } }
	forced := func(l *lab) { l.nodes[A].unit.Path = "/etc/etcd.service" }
	forced = both(forced, file(A, "/etc/etcd.service", "ExecStart=etcd --force-new-cluster"))
	danger := statusFinds("dangerous-setting", A)
	row := rows(t, checked(result.RestartCheck), scriptBegins)
	row("every member returns", passes)
	row("etcd exits", "violation: the member on B * exits with status 1", atNextStart(crashed(B)))
	row("etcd is in a crash loop", "violation: the member on B * exits with status 2", atNextStart(crashLoop(B)))
	row("status knows why etcd exits", "violation: * on B [tls-file-missing]\netcd exits*",
		atNextStart(crashed(B), statusFinds("tls-file-missing", B)))
	row("status knows why etcd does not serve", "violation: * after a restart: on B [peer-url-wrong]",
		atNextStart(silent(B), statusFinds("peer-url-wrong", B)))
	row("etcd returns on another port", "violation: * serves http://B:2179, but its clients use http://B:2379",
		atNextStart(func(l *lab) { l.nodes[B].port = "2179" }))
	row("etcd was started by hand", "violation: etcd on B runs outside etcd.service*", unitIs(B, host.Unit{Active: "inactive"}))
	row("force-new-cluster is still set", "violation: on A [dangerous-setting]", forced, danger)
	row("force-new-cluster is set on the only member", passes, removed(B), removed(C), forced, danger)
	row("force-new-cluster is only mentioned", passes, forced, statusFinds("settings-drift", A))
	row("another dangerous setting lets etcd start", passes, danger)
	row("the lab cannot log in to a host", "infra: *", withoutSSH(A))
	row("the cluster was destroyed", nothing, noCluster)
	row("the cluster is broken, as expected", "not tested: *survives-restart*", failedAsExpected(RecoversCheck))

	row = rows(t, checked(result.RestartCheck))
	row("the lab has no certificate", "infra: *", withoutLayout)
}

func TestClientURLsWork(t *testing.T) {
	const local, outside = "http://127.0.0.1:2379", "http://etcd.example:2379"
	const unusable = "violation: the member on B advertises no client URL that other hosts can use*"
	expected := func(l *lab) { l.ev.SetMembers([]string{A, B, C, D}) }
	row := rows(t, checked(ClientURLCheck))
	row("nothing has changed", passes, scriptBegins)
	row("a voter advertises localhost", unusable, scriptBegins, advertises(B, local))
	row("a voter advertises no host", unusable, scriptBegins, advertises(B, "http://:2379"))
	row("a voter advertises a closed port", unusable, scriptBegins, advertises(B, "http://"+B+":1"))
	row("a voter listens only on loopback", unusable+" only at 127.0.0.1 (listen-client-urls)", scriptBegins, onLoopback(B))
	row("it advertised localhost before", passes, advertises(B, local), scriptBegins)
	row("a learner advertises localhost", passes, scriptBegins, advertises(B, local), isLearner(B))
	row("a new voter advertises localhost", "violation: the member on D *", scriptBegins, joined(D), expected, advertises(D, local))
	row("an unexpected member advertises localhost", passes, scriptBegins, joined(D), advertises(D, local))
	row("a voter advertises a name outside the lab", "unknown: *", scriptBegins, advertises(A, outside))
	row("that name hides no other fault", unusable, scriptBegins, advertises(A, outside), advertises(B, local))
	row("a restored voter advertises localhost", unusable, stopped(A, B, C), scriptBegins, started(A, B, C), advertises(B, local))
	row("the start was not recorded", "not tested: *", builtInScenario, scriptBegins)
	row("the cluster is broken, as expected", "not tested: *", scriptBegins, failedAsExpected(RecoversCheck))
}

func TestAcceptsWrites(t *testing.T) {
	const notTested = "not tested: *accepts-writes*"
	full := rejects("Put", rpctypes.ErrGRPCNoSpace, B)
	clientsWait := both(loadRuns, func(l *lab) { l.ev.AwaitClients(l.ctx) })
	row := rows(t, checked(result.WritesCheck))
	row("a healthy cluster", passes)
	row("one member has a full database", "violation: the cluster rejects every write*", full)
	row("the clients still cannot delete", "violation: the clients' writes still fail*", clientsWait, clientsSee(workload.Delete, "denied", 5))
	row("a full database is named before its effect", "violation: the cluster rejects*", clientsWait, full)
	row("the clients were not waited for", passes, clientsSee(workload.Put, "denied", 5))
	row("another check has failed on a healthy cluster", passes, failed("voters"))
	row("the cluster has recovered", passes, func(l *lab) { l.ev.Record(l.ctx, RecoversCheck, nil) })
	row("a failed script has left a member down", notTested, scriptFails, stopped(B))
	row("a failed script has left no leader", notTested, scriptFails, leaderless(A, B, C))
	row("a failed script has left two leaders", notTested, scriptFails, func(l *lab) { l.nodes[C].leader = 3 })
	row("a failed run has left no CA", notTested, scriptFails, withoutLayout)
	row("a member does not restart, as expected", notTested, failedAsExpected(result.RestartCheck))
	row("production accepts no writes either", notTested, productionRejectsWrites, full)
	row("the cluster was destroyed", nothing, noCluster)
}

func productionRejectsWrites(l *lab) { l.ev.Damage.rejectsWrites = true }

func TestHowLongTheClientsAreAwaited(t *testing.T) {
	row := rows(t, func(l *lab) string {
		l.ev.AwaitClients(l.ctx)
		return l.when(time.Now())
	})
	row("they do not write again", "10s", loadRuns)
	row("there is no load", "0s")
	row("production accepts no writes", "0s", loadRuns, productionRejectsWrites)
	row("the cluster has not recovered", "0s", loadRuns, failed(RecoversCheck))
}

func TestMaxWriteGap(t *testing.T) {
	row := rows(t, checked(WriteGapCheck), gapOfFiveSeconds)
	row("short pauses", passes, clientsWrite(1, 4, 7))
	row("a long pause", "violation: writes paused for 8s, and the limit is 5s", clientsWrite(1, 9, 10))
	row("a long pause on a busy machine", "unknown: *", clientsWrite(1, 9, 10), starved)
	row("a long pause in a run that has failed", "violation: *", clientsWrite(1, 9, 10), scriptFails)
	row("the run has failed before the load", "not tested: *", scriptFails)
	row("no load ran", "unknown: *no load ran*")
	row("no load could run, as expected", "not tested: *", failedAsExpected(RecoversCheck))
}

func TestGatewayWithoutItsClient(t *testing.T) {
	row := rows(t, checked(result.GatewayCheck))
	row("the run has no such client", "not tested: *lease-kept, gateway-works*")
	row("the cluster was destroyed", nothing, noCluster)
}

func TestOneCluster(t *testing.T) {
	const split = "0s: violation: etcd on D serves another cluster*"
	row := rows(t, timed(checked(result.OneClusterCheck)), scriptBegins)
	row("the spare host is idle", "0s: pass")
	row("the spare host is off", "0s: pass", poweredOff(D))
	row("the spare host has a learner", "0s: pass", joined(D), isLearner(D))
	row("a removed member runs without a quorum", "0s: pass", started(D), withoutQuorum(D))
	row("a removed member is in a crash loop", "0s: pass", crashLoop(D))
	row("a voter does not answer", "0s: pass", silent(B))
	row("the spare host has founded a cluster", split, started(D), inOtherCluster(D))
	row("the spare host has forced a new cluster", split, started(D), forcedAlone(D))
	row("etcd runs on the spare host, and never answers", "10s: pass | not tested: * on D *", started(D), silent(D))
	row("etcd on the spare host rejects the lab's login", "0s: unknown: * on D *",
		started(D), rejects("Status", rpctypes.ErrGRPCUserEmpty, D))
	row("a member was removed", "0s: pass", removed(C), stopped(C))
	row("a recovery has left a voter out", "0s: violation: the cluster had 3 voters*", disaster, removed(C), stopped(C))
	row("the scenario expects fewer voters", "0s: pass", expects(MemberCount(OnlyVoters, 2)), disaster, removed(C), stopped(C))
	row("the scenario expects fewer members", "0s: pass", expects(MemberCount(AllMembers, 2)), disaster, removed(C), stopped(C))
	row("a recovery has brought all voters back", "0s: pass", disaster)
}

func TestInventoryAgrees(t *testing.T) {
	known := func(l *lab) { l.ev.IntendedPeers = []string{"a peer URL"} }
	row := rows(t, checked(InventoryCheck))
	row("it lists the members", passes, known)
	row("it lists a former member", "violation: *", known, removed(C))
	row("edits of it are turned off", nothing, known, removed(C), func(l *lab) { l.ev.InventoryMayDiffer = true })
	row("a change has stopped halfway", nothing, removed(C))
}

func TestSiteClients(t *testing.T) {
	const lockedOut = "violation: the client of " + patroniFile + " on A is locked out: "
	const unreadable = lockedOut + "its user postgres cannot read " + patroniFile + "*"
	const unproven = "not tested: * on A* | not tested: clients: no client of " + patroniFile + " reaches a member"
	const rejected, gaveUp = "etcdserver: user name is empty\n", "ERROR: Error communicating with DCS\n"
	patroniLogs := func(before, during string) edit {
		return func(l *lab) { l.ev.NotePatroniLog(A, before, before+during) }
	}
	broken := file(A, patroniFile, "etcd3:\n  password: @secret\n")
	service := func(u host.Unit) edit { return func(l *lab) { l.nodes[A].others["patroni.service"] = u } }
	row := rows(t, checked(result.ClientsCheck), patroniOn(A, A, B, C), scriptBegins)
	row("nothing has changed", passes)
	row("the last of its members is down", passes, stopped(C))
	row("Patroni may read and write", passes, authentication("read write"))
	row("Patroni may only read", lockedOut+`its user "patroni" may not write*`, authentication("read"))
	row("Patroni may only write", lockedOut+`its user "patroni" may not read*`, authentication("write"))
	row("Patroni's user does not exist", lockedOut+"authentication fails*", authentication(""))
	row("a second script begins after the lockout", lockedOut+"*", authentication(""), scriptBegins)
	row("Patroni is on the host of a former member", lockedOut+"*", removed(A), authentication(""))
	row("a run that has failed has not locked it out", passes, scriptFails)
	variables := func(env ...string) edit { return service(host.Unit{Env: env}) }
	row("its unit sets the protocol that etcd serves", passes, variables("PATRONI_ETCD3_PROTOCOL=http"))
	row("its unit sets another protocol", lockedOut+"it uses https*", variables("PATRONI_ETCD3_PROTOCOL=https"))
	row("its unit lists the members", passes, variables("PATRONI_ETCD3_HOSTS='"+A+":2379','"+B+":2379'"))
	row("its environment file sets another protocol", lockedOut+"it uses https*",
		service(host.Unit{EnvFiles: []string{"/env"}}), file(A, "/env", "PATRONI_ETCD3_PROTOCOL=\"https\"\n"))
	row("its unit sets another user", lockedOut+`authentication fails for its user "ann"`,
		authentication(""), variables("PATRONI_ETCD3_PROTOCOL=http", "PATRONI_ETCD3_USERNAME=ann"))
	row("its unit sets only a user", lockedOut+`authentication fails for its user "patroni"`,
		authentication(""), variables("PATRONI_ETCD3_USERNAME=ann"))
	httpApart := on([]string{A, B, C}, func(n *node) {
		n.httpPort = "2382"
		n.unit.PID++
	})
	httpPort := func(more string) edit { return file(A, patroniFile, "etcd3: {hosts: '"+A+":2382'"+more+"}") }
	row("its port serves only gRPC", lockedOut+"it speaks HTTP, and port 2379 serves only gRPC*", httpApart)
	row("it uses only the port for HTTP", passes, httpApart, httpPort(", use_proxies: true"))
	row("it goes on to the members' own URLs", lockedOut+"without use_proxies*", httpApart, httpPort(""))
	row("host has one address", passes, file(A, patroniFile, "etcd3: {host: '"+A+"'}"))
	row("host has a list", lockedOut+"etcd3.host takes one*", file(A, patroniFile, "etcd3: {host: '"+A+","+B+"'}"))
	row("its file is empty", lockedOut+"its file is empty", file(A, patroniFile, ""))
	row("its unit is enabled, and its file stays", passes, service(host.Unit{Enabled: "enabled"}))
	row("its host is lost for good", passes, withoutSSH(A), func(l *lab) { l.ev.LostHosts = []string{A} })
	row("only root can read its key", lockedOut+"its user postgres cannot read /pg.key*",
		file(A, patroniFile, "etcd3: {hosts: '"+A+"', key: /pg.key}"), owned(A, "/pg.key", "root", "root", 0o600))
	row("Patroni was locked out for a while", "violation: Patroni on A was locked out while*", patroniLogs("", rejected+gaveUp))
	row("Patroni has logged in again at once", passes, patroniLogs("", rejected))
	row("Patroni has only seen an outage", passes, patroniLogs(rejected, gaveUp))
	row("its file is no longer YAML", lockedOut+"its file does not parse*", broken)
	row("only root can read its file", unreadable, owned(A, patroniFile, "root", "root", 0o640))
	row("only root can enter the directory", unreadable, owned(A, "/etc/patroni", "root", "root", 0o744))
	row("its user owns the file", passes, owned(A, patroniFile, "postgres", "root", 0o600))
	row("its group can read the file", passes, owned(A, patroniFile, "root", "postgres", 0o640))
	row("another of its groups can read the file", passes,
		owned(A, patroniFile, "root", "dba", 0o640), file(A, "/etc/group", "dba:x:9:ann,postgres\n"))
	row("it runs as root", passes, owned(A, patroniFile, "ann", "ann", 0o600), service(host.Unit{User: "root"}))
	row("its file is gone", lockedOut+"its file is gone*", withoutFile(A, patroniFile), service(host.Unit{Enabled: "enabled"}))
	row("it was uninstalled", passes, withoutFile(A, patroniFile))
	row("its file no longer names any endpoint", "unknown: *", file(A, patroniFile, "etcd3: {srv: example}\n"))
	row("its requests fail", "unknown: *", rejects("Range", rpctypes.ErrGRPCTimeout, A, B, C))
	row("it lists no member, which endpoints-current reports", unproven, patroniOn(A, D))
	row("only one of two lists no member", "pass | not tested: * on A*", patroniOn(A, D), patroniOn(B, A))
	row("the members listen only on loopback", lockedOut+"etcd listens on port 2379 only at 127.0.0.1*", onLoopback(A, B, C))
	row("one member does so", "pass | warning: * locked out of some members: * only at 127.0.0.1*", onLoopback(B))
	closedPort := func(name string) edit { return advertises(name, "http://"+name+":1") }
	row("the members advertise closed ports", "unknown: *without use_proxies*", closedPort(A), closedPort(B), closedPort(C))
	row("one advertises a name outside the lab", passes, closedPort(A), closedPort(B), advertises(C, "http://etcd.example:2379"))
	row("its host does not answer", "pass | not tested: * on A*", withoutSSH(A))
	row("the cluster is broken, as expected", "not tested: *", stopped(A, B, C), failedAsExpected(RecoversCheck))

	withEtcdctl := func(l *lab) { l.ev.Rig.Layout.Clients[0].Path = config.EnvPath }
	computed := file(A, config.EnvPath, "export ETCDCTL_ENDPOINTS=$(cat /list)\n")
	row = rows(t, checked(result.ClientsCheck))
	row("the site has no client", passes, scriptBegins)
	row("its file was broken before", unproven, broken, scriptBegins)
	row("the script has repaired its file", passes, broken, scriptBegins, patroniOn(A, A))
	row("the shell computes etcdctl's endpoints", "pass | not tested: *", withEtcdctl, scriptBegins, computed)
	row("it does so on a former member's host", passes, withEtcdctl, scriptBegins, computed, removed(A))
	row("its file named no endpoint before", unproven, file(A, patroniFile, "scope: pg\n"), scriptBegins)
	row("another host's file was broken before", lockedOut+"* | not tested: * on B*",
		file(B, patroniFile, "@"), patroniOn(A, A), scriptBegins, broken)
	row("a file that was unreadable before hides no other lockout", lockedOut+"authentication fails* | not tested: *",
		patroniOn(A, A), owned(A, patroniFile, "root", "root", 0o600), scriptBegins, authentication(""))
	row("the start was not recorded", "not tested: *", builtInScenario, scriptBegins)
	row("the script has created the cluster", "not tested: *", noCluster, scriptBegins, func(l *lab) { l.ev.Members = []string{A} })
}

func TestVerdictForAnError(t *testing.T) {
	row := func(name, want string, err error, edits ...edit) {
		rows(t, func(l *lab) string { return string(l.ev.VerdictFor(l.ctx, err)) })(name, want, edits...)
	}
	finding := errors.New("a finding")
	row("a finding", "violation", finding)
	row("a finding after an interruption", "unknown", finding, interrupted)
	row("a finding in a lab that is gone", "infra", finding, poweredOff(A, B, C, D))
	row("a busy machine", "unknown", starvation.ErrStarved)
	row("missing facts", "unknown", check.ErrUnknown)
	row("a failure of the lab", "infra", rig.ErrInfrastructure)
	row("an unreachable host", "infra", host.ErrUnreachable)
	row("a timeout", "infra", context.DeadlineExceeded)
	row("a timeout that is the finding", "violation", errors.Join(fault.ErrBroken, context.DeadlineExceeded))
}

// withoutClients is an executor that runs neither PostgreSQL nor a user's client.
type withoutClients struct{ executor }

func (withoutClients) CheckPostgres(context.Context) {}

func TestWhichChecksFollowTheRecovery(t *testing.T) {
	script := func(l *lab) { l.ev.Scope.IsScript = true }
	row := rows(t, func(l *lab) string {
		l.ev.Executor = withoutClients{}
		l.ev.RunChecks(l.ctx, Recovered)
		var names []string
		for _, f := range l.ev.Summary.Checks {
			names = append(names, f.Checker)
		}
		return strings.Join(append([]string{strings.Join(names, " ")}, l.ev.Summary.Unknown...), " | ")
	}, expects(MemberCount(OnlyVoters, 3)))
	row("a procedure", "starts-at-boot same-quota no-drop-in data-kept voters")
	row("a script", "one-cluster starts-at-boot voters", script)
	row("a script that is expected to break a convention", "one-cluster starts-at-boot data-kept voters",
		script, func(l *lab) { l.ev.Summary.ExpectedViolations = []string{"data-kept"} })
	row("a script that has given up", "starts-at-boot | one-cluster, voters: the command has stopped*",
		script, func(l *lab) { l.ev.GaveUp = true })
	row("a script on a twin with a disabled unit", "one-cluster voters | starts-at-boot: the captured cluster*",
		script, disabled(A), func(l *lab) { l.ev.NoteFailedChecks(l.ctx, true) })
	row("a script that has created no cluster", "voters | one-cluster, *: no member runs*", script, noCluster)
	row("the cluster was destroyed", "voters", noCluster)
	row("the cluster was stopped", "voters | starts-at-boot, *", func(l *lab) { NoMemberRuns(l.ev, nil) })
}

func TestMarginsKept(t *testing.T) {
	recorded := func(l *lab) { l.ev.RecordMargins(l.ctx) }
	expiring := statusFinds("tls-expiring", B)
	row := rows(t, checked(marginsCheck), scriptBegins)
	row("status reports nothing", passes, recorded)
	row("a certificate expires soon", "pass | warning: on B", recorded, expiring)
	stubOnA := func(l *lab) { l.ev.StubHosts = []string{A} }
	row("the lab's stub opens no REST API", passes, stubOnA, recorded, statusFinds("patroni-start-fails", A))
	row("a real Patroni opens none", "pass | warning: on B", stubOnA, recorded, statusFinds("patroni-start-fails", B))
	cannotConnect := statusFinds("client-cannot-connect", A)
	row("the stub's endpoints cannot be reached", "pass | warning: on A", stubOnA, patroniOn(A, B), recorded, cannotConnect)
	row("its file lists no member, which endpoints-current reports", passes, stubOnA, patroniOn(A, D), recorded, cannotConnect)
	row("the stub's file has the wrong scope", "pass | warning: on A", stubOnA, recorded, statusFinds("patroni-inconsistent", A))
	row("it did so before", passes, expiring, recorded)
	row("it did so only before a second script", "pass | warning: *", recorded, expiring, recorded)
	row("the run has failed", "not tested: *", recorded, expiring, scriptFails)
}

func TestRehearsalTriesTheServices(t *testing.T) {
	row := rows(t, func(l *lab) string { return l.verdict(l.ev.checkServices(l.ctx)) }, patroniOn(A, A, B, C))
	row("Patroni still gets in", passes, scriptBegins)
	row("it is locked out", "violation: * is locked out*", scriptBegins, authentication(""))
	row("it was locked out before", passes, authentication(""), scriptBegins)
}
