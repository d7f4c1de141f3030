package member_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
)

const byName = "https://etcd#.test:2380"

func TestWhichEntryIsAHosts(t *testing.T) {
	// Only the member list has this name.
	entry := func(url string, events ...event) *site {
		return three().on(3, listedAs("it"), listedAt(url), all(events...))
	}
	const secondNetwork = "https://192.168.7.#:2380"
	row := viewtest.RowsOf(t, func(s *site) bool { return s.last().Name == "it" })
	row("the inventory's URL", entry(peerURL, lost), true)
	row("its address with another port", entry("https://10.0.0.#:7001", lost, outside), true)
	row("the URL of the last observation", entry(byName, peersAt(byName), seenEarlier, lost), true)
	row("an unknown address", entry(secondNetwork), false)
	row("a socket", entry("unix://etcd:2380"), false)
	row("it answers on the host", entry(secondNetwork, answers), true)
	row("the host's second address", entry(secondNetwork, address("192.168.7.#")), true)
	row("a new host that has taken over the address", entry(secondNetwork, address("192.168.7.#"), outside), false)
	row("loopback is every host's address", entry("http://127.0.0.1:2380", address("127.0.0.1")), false)
	row("a name that the configuration has", entry(byName, peersAt(byName)), true)
	row("a new host with a copy of that configuration", entry(byName, peersAt(byName), outside), false)
	row("an address that only the configuration has", entry(secondNetwork, peersAt(secondNetwork)), false)
	row("the host's name with a domain", entry(byName, hostname("etcd#")), true)
	row("a name that resolves to the host", entry(byName, lost, outside).resolving("etcd3.test", "10.0.0.3"), true)
	row("a name that resolves to another", entry(byName).resolving("etcd3.test", "10.0.0.9"), false)
	row("the host has a new address", entry(secondNetwork, named("it")), true)
	row("so, but has no data", entry(secondNetwork, named("it"), wiped), false)
	row("a clone outside the inventory", entry(secondNetwork, named("it"), outside), false)
	elsewhere := func(m *machine) { m.entry.AnswersOn = "10.0.0.9" }
	row("a clone of a member that answers", entry(secondNetwork, named("it"), elsewhere), false)

	every := viewtest.RowsOf(t, namesOf)
	every("a host has a copy of another's configuration",
		three().on(1, env("ETCD_NAME=node3", peerVar+"https://10.0.0.3:2380")), "node1 node2 node3")
	every("so, with host names in the URLs",
		three(peersAt(byName), hostname("etcd#")).on(1, env(peerVar+"https://etcd3.test:2380")), "node1 node2 node3")
	every("the hosts differ only in their domains",
		three(peersAt("https://etcd.dc#.test:2380"), hostname("etcd.dc#.test")), "node1 node2 node3")
}

func namesOf(s *site) (names string) {
	for _, in := range s.installations() {
		names = words(names, in.Name)
	}
	return names
}

func TestWhetherAHostHasAMember(t *testing.T) {
	row := viewtest.RowsOf(t, func(s *site) bool { return s.last().User == "own" })
	own := dropIn("User=own")
	beside := func(events ...event) *site { return three().on(3, own, all(events...)) }
	outage := func(events ...event) *site { return three(unlisted).on(3, own, wiped, all(events...)) }
	row("it is listed, and has lost its data", beside(wiped), true)
	row("it was added, and has never started", beside(wiped, listedAs("")), false)
	row("it was removed, and has its data", beside(unlisted), true)
	row("it was removed, and still runs", beside(unlisted, wiped, active), true)
	row("it was removed, and only its unit is enabled", beside(unlisted, wiped, enabled), false)
	row("a package's etcd runs", beside(unlisted, deleted(envFile), active), false)
	row("no member list, and the unit is disabled", outage(), false)
	row("no member list, and the unit is enabled", outage(enabled), true)
	row("so, with a package's settings", outage(enabled, deleted(envFile)), false)
	row("so, with a file that only root can read", outage(enabled, unreadable(envFile, denied)), true)
	row("a running unit has lost its file", outage(active, unit(startsEtcd+" --config-file="+yamlFile)), true)
	row("a purge finds a removed member", beside(unlisted, wiped, removed(envFile)).during(member.Recall), true)
	row("but not a package's unit", beside(unlisted, deleted(envFile)).during(member.Recall), false)
	row("a new cluster replaces it", beside().during(member.Vacate), false)
	row("a rebuilt cluster keeps its layout", beside().during(member.Rebuild), true)
}

func TestDataDirectoryOfAHost(t *testing.T) {
	const asked = "/new/etcd"
	set := variable("etcd_data", asked)
	row := viewtest.RowsOf(t, func(s *site) string { return s.last().DataDir })
	row("a member keeps its own", three(set), dataDir)
	row("also without its data", three(set, wiped), dataDir)
	row("a restore replaces a lost disk", three(set, wiped).during(member.Relocate), asked)
	row("but not with a default", three(wiped).during(member.Relocate), dataDir)
	row("nor a directory with data", three(set).during(member.Relocate), dataDir)
	row("nor one with set-aside data",
		three(set, dir(dataDir, host.Dir{Aside: []host.Aside{{}}})).during(member.Relocate), dataDir)
	row("a rebuilt cluster takes the inventory's", three(set).during(member.Rebuild), asked)
	row("a new host takes the members'", three().add(), dataDir)
	row("or its own variable", three().add(set), asked)
	row("not one that is set only for them", three(variable("etcd_data", dataDir)).add(), "/data/etcd")
	row("which is still the cluster's usual one", three(variable("etcd_data", dataDir)).add(alias("")), dataDir)
	row("theirs, if their variable is not rolled out", three(set).add(), dataDir)
	row("the default, if most of them have it",
		three(env("ETCD_DATA_DIR=/data/etcd")).on(1, installed).add(), "/data/etcd")
	row("one that has each member's name", three(env("ETCD_DATA_DIR=/srv/node#")).add(), "/srv/node4")
	row("one that has the first member's name on all",
		members(2, env("ETCD_DATA_DIR=/srv/node1")).add(), "/srv/node3")
	row("so, on a disk that all may have", members(2, env("ETCD_DATA_DIR=/node1/etcd")).add(), "/node1/etcd")
	row("so, and a member has lost its file",
		three(env("ETCD_DATA_DIR=/srv/node1")).on(3, deleted(envFile)), "/srv/node1")
	row("one that has another member's name", members(2, env("ETCD_DATA_DIR=/srv/node2.etcd")).
		on(2, env("ETCD_DATA_DIR=/srv/node1.etcd")).add(), "/srv/node3.etcd")
	aliased := all(alias("db#y"), variable("ip", "10.0.0.#"), env("ETCD_DATA_DIR=/srv/db#y"))
	row("one that has each host's alias",
		three(aliased).add(aliased, reinstalled), "/srv/db4y")
	row("so, for a host without an alias", three(aliased).add(), "/srv/vm4x")
	other := all(installed, env("ETCD_DATA_DIR=/srv/other"), active)
	row("hosts that are not listed are no model", members(1).add(other).add(other).add(), dataDir)
	row("nor hosts outside the inventory in an outage",
		members(1, unlisted).add(other, outside).add(other, outside).add(), dataDir)
	row("nor members that are lost", three(lost).add(installed, listedAt(peerURL)).add(), dataDir)

	const stray = "/var/lib/default"
	restarted := all(deleted(envFile), runs("", stray+"/member/snap/db"))
	row("a member has started without its file", three().on(3, restarted), dataDir)
	row("so, and answers as that member", three().on(3, restarted, answers), stray)
	row("so, and is the only one", members(1, restarted), stray)
	row("its file has only the directory", three().on(3, restarted, env("ETCD_DATA_DIR="+stray)), stray)
	row("its process has a peer port",
		three().on(3, deleted(envFile), runs("--listen-peer-urls=http://0.0.0.0:2380", stray+"/member/snap/db")),
		stray)
}

func TestNames(t *testing.T) {
	const byAddress = "etcd-10-0-0-4"
	seq, given := variable("etcd_seq", "7"), variable("etcd_member_name", "given")
	joining := all(installed, wiped, env("ETCD_NAME=written"), listedAt(peerURL))
	row := viewtest.RowsOf(t, func(s *site) string { return s.last().Name })
	row("a member keeps its name", three(given), "node3")
	row("also in an outage", three(unlisted).on(3, named("own")), "own")
	row("a new cluster takes the inventory's", three(variable("etcd_seq", "#")).during(member.Vacate), "etcd-3")
	row("a rebuilt one keeps the names", three().during(member.Rebuild), "node3")
	row("a new host gets the next number", three(named("pg0#")).add(), "pg04")
	row("or its variable", three().add(given), "given")
	row("or its etcd_seq", three(named("etcd-#")).add(seq), "etcd-7")
	row("not one that is in use", three(named("etcd-#")).add(variable("etcd_seq", "2")), "etcd-4")
	row("nor beside other names", three().add(seq), "node4")
	row("its host name, if the members have theirs", three(named("etcd-vm#x")).add(hostname("db")), "etcd-db")
	row("without a domain, if theirs have none", three(named("vm#x")).add(hostname("db.test")), "db")
	row("not a host name that says nothing", three(named("vm#x")).add(hostname("localhost")), "vm4x")
	row("its alias, if the members have theirs", three(alias("db#"), named("db#")).add(alias("spare")), "spare")
	row("an address is no alias", three(alias("db#.test"), named("db#.test")).add(), "db4.test")
	row("its address, if the members have theirs", three(named("m-10-0-0-#")).add(alias("10.0.1.9")), "m-10-0-1-9")
	row("the inventory's, if there is no pattern", members(1, named("main")).add(alias("10.0.0.4")), byAddress)
	row("leftovers do not name a new member", three().add(joining, unlisted), "node4")
	row("a joining member keeps the name that was written", three().add(joining), "written")
	row("not that of a kept copy", three().add(joining, removed(envFile)), "node4")
	row("nor against its variable", three().add(joining, given), "given")
	row("nor against its etcd_seq", three(named("etcd-#")).add(joining, seq), "etcd-7")
	row("a clone does not share a name", three().add(installed, env("ETCD_NAME=node1")), "node4")
	planned := func(name string, origin member.Origin) event {
		return func(m *machine) { m.Previous.Name, m.Previous.Origin = name, origin }
	}
	row("the name that the run has planned", three().add(planned("node9", member.FromSibling)), "node9")
	row("unless it is taken since", three().add(planned("node3", member.FromSibling)), "node4")
	row("or has another pattern", three().add(planned("db9", member.FromSibling)), "node4")
	row("or was a removed member's", three().add(planned("node9", member.FromHost)), "node4")
	reserved := three().add()
	reserved.Reserved = func(name, _ string) bool { return name == "node4" }
	row("a certificate has the next name for another host", reserved, "node5")

	remembers := env("ETCD_INITIAL_CLUSTER=former=https://10.0.0.4:2380")
	row("in an outage, the others know a lost host's name", three(remembers, unlisted).add(lost), "former")
	row("its variable still wins", three(remembers, unlisted).add(lost, given), "given")
	row("a member has that name now", three(remembers, unlisted).on(1, named("former")).add(lost), "node4")
	row("a rebuild keeps it too", three(remembers).add().during(member.Rebuild), "former")
	row("a host that joins again gets a new one", three(remembers).add(), "node4")

	row = viewtest.RowsOf(t, namesOf)
	row("two new hosts", members(1).add().add(), "node1 node2 node3")
	row("the one that is joining comes first", members(1).add().add(listedAt(peerURL)), "node1 node3 node2")
	row("the cluster as a whole takes no number", members(1).add(alias("")).add(), "node1 etcd-0 node2")
	row("a kept copy does not take a member's name",
		members(2, unlisted, named("node1")).on(1, removed(envFile)), "node2 node1")
}

func TestPeerURLs(t *testing.T) {
	const port7001, plain = "https://10.0.0.#:7001", "http://10.0.0.#:2380"
	listens := func(port string) event { return env("ETCD_LISTEN_PEER_URLS=https://0.0.0.0:" + port) }
	asks := variable("etcd_peer_port", "9001")
	row := viewtest.RowsOf(t, func(s *site) string { return s.last().PeerURL })
	row("a new host has the members' port", three(peersAt(port7001), listens("7001")).add(), "https://10.0.0.4:7001")
	row("or that of its variable", three(peersAt(port7001)).add(asks), "https://10.0.0.4:9001")
	row("not one that is set only for them",
		three(peersAt(port7001), variable("etcd_peer_port", "7001")).add(), "https://10.0.0.4:2380")
	row("the members' scheme", three(peersAt(plain)).add(), "http://10.0.0.4:2380")
	row("or that of its variable",
		three(peersAt(plain)).add(variable("etcd_scheme", "https")), "https://10.0.0.4:2380")
	row("new hosts do not outvote a member", members(1, peersAt(port7001)).add().add(), "https://10.0.0.3:7001")
	row("nor do leftovers", members(1, peersAt(port7001)).add(installed).add(installed), "https://10.0.0.3:7001")
	row("the list counts, not the files", three(env(peerVar+port7001)), "https://10.0.0.3:2380")
	row("of two listed URLs, the inventory's", three(listedAt(port7001+" "+peerURL)), "https://10.0.0.3:2380")
	row("in an outage, the files count", three(peersAt(port7001), unlisted), "https://10.0.0.3:7001")
	row("one damaged file stands out", three(unlisted).on(3, env(peerVar+port7001)), "https://10.0.0.3:2380")
	typo := func(port string) *site {
		return members(2, peersAt(port7001), listens("7001"), unlisted).on(1, env(peerVar+"https://10.0.0.#:"+port))
	}
	row("of two files, the one that listens where it advertises", typo("7002"), "https://10.0.0.2:7001")
	row("also if the other lacks a digit", typo("700"), "https://10.0.0.2:7001")
	row("a single member is still listed on localhost",
		members(1, peersAt(port7001), listedAt("http://localhost:2380"), answers), "https://10.0.0.1:7001")
	row("so, and its file has no peer URL",
		members(1, peersAt(""), listedAt("http://localhost:2380"), answers), "http://10.0.0.1:2380")
	row("a new cluster takes the inventory's",
		three(peersAt(port7001)).during(member.Vacate), "https://10.0.0.3:2380")
	row("a rebuilt one keeps the listed URLs",
		three(listedAt(port7001)).during(member.Rebuild), "https://10.0.0.3:7001")

	row("a member keeps its port until the rollout", three(asks, listens("2380")), "https://10.0.0.3:2380")
	row("unless it has left it", three(asks, listens("9001")), "https://10.0.0.3:9001")
	proxied := func(m *machine) { m.entry.AnswersAt = []string{m.own(peerURL)} }
	row("or rather, while it answers there", three(asks, listens("9001"), proxied), "https://10.0.0.3:2380")
	row("an entry that has never started has no port to keep",
		three().add(asks, listedAt(peerURL)), "https://10.0.0.4:9001")
	row("a restore applies the new port", three(asks).during(member.Relocate), "https://10.0.0.3:9001")
	row("so does a rebuild", three(asks).during(member.Rebuild), "https://10.0.0.3:9001")
	witness := env("ETCD_INITIAL_CLUSTER=node3=https://10.0.0.3:2380")
	row("in an outage, another member confirms the old port", three(asks, unlisted, witness), "https://10.0.0.3:2380")
	row("its own file is no witness", three(asks, unlisted).on(3, witness), "https://10.0.0.3:9001")
	row("it no longer listens there", three(asks, unlisted, witness, listens("9001")), "https://10.0.0.3:9001")

	second := all(peersAt("https://192.168.7.#:2380"), address("192.168.7.#"))
	byHostname := peersAt("https://vm#x.test:2380")
	row("a member in a second network", three(second), "https://192.168.7.3:2380")
	row("a new host's address in that network",
		three(second).add(address("192.168.7.40")), "https://192.168.7.40:2380")
	row("a new host without one", three(second).add(), "https://10.0.0.4:2380")
	row("a new host's name", three(byHostname).add(), "https://vm4x.test:2380")
	row("lost members do not vote on that",
		three(byHostname, seenEarlier).on(1, lost).on(2, lost).add(), "https://vm4x.test:2380")
	row("a clone with a member's host name", three(byHostname).add(hostname("vm1x")), "https://10.0.0.4:2380")
	row("a host that is called localhost",
		three(peersAt("https://vm#x:2380")).add(hostname("localhost")), "https://10.0.0.4:2380")
	aliased := all(alias("etcd#.test"), variable("ip", "10.0.0.#"))
	row("a new host's alias", three(aliased, peersAt(byName)).add(aliased), "https://etcd4.test:2380")
	row("not if the members use their host names", three(aliased, byHostname).add(aliased), "https://vm4x.test:2380")
	row("a lost host keeps its listed name",
		three(peersAt(byName)).on(3, lost).resolving("etcd3.test", "10.0.0.3"), "https://etcd3.test:2380")
	row("a host has a new address", three().on(3, peersAt("https://10.9.9.9:2380")), "https://10.0.0.3:2380")
	row("a name in an outage", three(peersAt(byName), unlisted), "https://etcd3.test:2380")
	copied := env(peerVar + "https://etcd3.test:2380")
	row("two files have that name", three(peersAt(byName), unlisted).on(1, copied), "https://10.0.0.3:2380")
	row("the list says whose it is", three(peersAt(byName), answers).on(1, copied), "https://etcd3.test:2380")
	row("an unreadable member in an outage is like the others",
		three(byHostname, unlisted).on(3, enabled, unreadable(envFile, denied)), "https://vm3x.test:2380")
	row("an etcd that is not listed is not", three(byHostname).on(3, unlisted), "https://10.0.0.3:2380")

	row = viewtest.RowsOf(t, func(s *site) string { return s.last().ClientURL })
	published := func(m *machine) { m.entry.ClientURLs = []string{m.own("http://10.0.0.#:4001")} }
	row("the published client URL",
		members(1, published, listedAt("http://localhost:2380"), answers), "http://10.0.0.1:4001")
	row("the old client port in an outage", three(unlisted, variable("etcd_port", "4001")), "https://10.0.0.3:2379")
}

func TestWhetherAHostNeedsCertificates(t *testing.T) {
	cert := env("ETCD_CERT_FILE=/crt")
	plainPeers, plainClients := peersAt("http://10.0.0.#:2380"), env("ETCD_ADVERTISE_CLIENT_URLS=http://10.0.0.#:2379")
	row := viewtest.RowsOf(t, func(s *site) bool { return s.add().last().TLS })
	row("a new cluster", members(0), true)
	row("only the peers use TLS", three(cert, plainClients), true)
	row("only the clients do", three(cert, plainPeers), true)
	row("neither does", three(cert, plainPeers, plainClients), false)
	row("etcd makes its own certificates", three(), false)
	require.True(t, three().add(variable("etcd_scheme", "https")).last().TLS, "the inventory asks for TLS")
}

func TestACopyOfAUnitHasNoAliasOfTheOriginal(t *testing.T) {
	withAlias := file(unitFile, envUnit+"[Install]\nAlias=etcd2.service\nWantedBy=multi-user.target\n")
	row := viewtest.RowsOf(t, func(s *site) string { return string(s.last().Template.Unit.Content) })
	row("under the same name", three(withAlias).add(), envUnit+"[Install]\nAlias=etcd2.service\nWantedBy=multi-user.target\n")
	row("under another name", three(withAlias).add(variable("etcd_systemd_unit", "shop.service")),
		envUnit+"[Install]\nWantedBy=multi-user.target\n")
}

func TestFilesOfANewHost(t *testing.T) {
	row := viewtest.RowsOf(t, func(s *site) string {
		in := s.last()
		return words(in.Unit, string(in.Form), in.Conf+":", pathsOf(in.Template))
	})
	const usual = "etcd.service env " + envFile + ": "
	flags := all(deleted(envFile), unit(startsEtcd+peerFlag))
	leftover := otherUnit("etcd2.service", startsEtcd+peerFlag)
	row("a drop-in that most members have",
		three(dropIn("Nice=1")).on(3, deleted(override)).add(), usual+override+" "+envFile)
	row("not one that a single member has", three().on(1, dropIn("Nice=1")).add(), usual+envFile)
	row("a member that has lost its file", three().on(3, deleted(envFile)), usual+envFile)
	row("the inventory asks for another form",
		three().add(variable("etcd_conf", yamlFile)), "etcd.service yaml "+yamlFile+":")
	misnamed := all(unit(startsEtcd, "EnvironmentFile="+yamlFile), file(yamlFile, peerVar+peerURL))
	row("it names the members' file",
		three(misnamed).add(variable("etcd_conf", yamlFile)), "etcd.service env "+yamlFile+": "+yamlFile)
	row("flags go into the unit that it names", three(flags).add(variable("etcd_systemd_unit", "dcs.service")),
		"dcs.service flags /etc/systemd/system/dcs.service:")
	row("or into the members' drop-in",
		three(flags, dropIn("ExecStart=", startsEtcd+peerFlag)).add(), "etcd.service flags "+override+": "+override)
	row("leftovers give way to the members' unit", three().add(leftover), usual+envFile)
	row("a new cluster reuses their unit", members(0).add(leftover), "etcd2.service yaml "+config.ConfPath+":")
	row("a host that was not inspected", members(0).add(lost), "etcd.service yaml "+config.ConfPath+":")

	in := three(env("ETCD_CERT_FILE=/tls/vm#x.pem", "FIRST=10.0.0.1"), dropIn("Nice=1")).add().last()
	conf, _ := in.Template.File(envFile)
	require.Equal(t, "/tls/vm4x.pem", in.Cert)
	require.Equal(t, envUnit, string(in.Template.Unit.Content))
	require.Equal(t, `ETCD_NAME=node4
ETCD_DATA_DIR=/srv/etcd
ETCD_INITIAL_ADVERTISE_PEER_URLS=https://10.0.0.4:2380
ETCD_ADVERTISE_CLIENT_URLS=https://10.0.0.4:2379
ETCD_CERT_FILE=/tls/vm4x.pem
FIRST=10.0.0.1
`, string(conf.Content))

	const first = "/etc/systemd/system/etcd.service.d/node1.conf"
	const text = envUnit + "SyslogIdentifier=node1\n"
	in = members(2, file(unitFile, text), file(first, "Documentation=node1")).add().last()
	require.Equal(t, text, string(in.Template.Unit.Content), "a line that two members share is about neither")
	shared, _ := in.Template.File(first)
	require.Equal(t, "Documentation=node1", string(shared.Content), "nor is such a path")
}

func TestReplaceWord(t *testing.T) {
	require.Equal(t, "db2 db10 xdb1 /db2.crt db2", member.ReplaceWord("db1 db10 xdb1 /db1.crt db1", "db1", "db2"))
	require.Equal(t, "db1", member.ReplaceWord("db1", "db1", ""), "an unknown replacement")
}
