package manual

import (
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/scenarios/e2e/internal/labtest"
)

// A pageSetting is what a page of the manual assumes. Its scripts find the repository in $SOURCE.
type pageSetting struct {
	start string   // a script that creates the lab; by default, one with a healthy cluster of three
	etcds []string // other releases of etcd that it needs
	// programs are built from these packages of the repository, by their name in the reader's directory.
	programs map[string]string
	// network is set for a page that uses the container lab. It is the part of the page's addresses that
	// stands for $NETWORK.
	network string
	// varying begins a line of the shown output whose words depend on timing; empty if there is none.
	varying string
	// lines are for single commands. Each applies to the first command that contains its key.
	lines map[string]lineSetting
}

// missing returns the shown lines that an output should have, and lacks.
func (s pageSetting) missing(shown, output string) []string {
	return slices.DeleteFunc(missingLines(shown, output), func(line string) bool {
		return s.varying != "" && strings.HasPrefix(line, s.varying)
	})
}

type lineSetting struct {
	before    string   // a script that brings about what the text describes
	replace   []string // pairs of an example value and the lab's
	status    int
	prints    string // a regular expression
	after     string // a script that checks what the text promises
	needsRoot bool
}

const (
	noLab    = "true"
	emptyLab = "INVENTORY=$(etcdrill lab:up); export INVENTORY"

	ownInventory = "cat >pigsty.yml <<END\n" + labtest.ThreeHosts + "END\n"
	// oneScenario leaves the quickest of the files that scenario:init writes.
	oneScenario = "find etcd-scenarios -name '*.yml' ! -name restart-refused.yml -delete"
)

func withCluster(options string) string {
	return "INVENTORY=$(etcdrill lab:up " + options + "); export INVENTORY; etcdrill createCluster\n"
}

// onAdminHost returns a script that runs another on the lab's admin host.
func onAdminHost(script string) string {
	return "cat >.script <<'SCRIPT'\n" + script + "\nSCRIPT\netcdrill lab:exec 'bash -e .script'"
}

// setVariable returns a script that adds a variable to the lab's group etcd.
func setVariable(line string) string {
	return `sed -i -E 's|^( +)etcd_cluster:.*|&\n\1` + line + `|' "$INVENTORY"` + "\n"
}

var manualSettings = map[string]pageSetting{
	"README.md": {
		start: withCluster("-hosts=10.10.10.13,10.10.10.20,10.10.10.21,10.10.10.22") + ownInventory,
		lines: map[string]lineSetting{
			"status -sudo": {
				before: "etcdrill lab:fault stop:10.10.10.11,stop:10.10.10.12",
				after:  "etcdrill startMember 10.10.10.11,10.10.10.12",
			},
			"export INVENTORY=~/pigsty": {before: `ln -s "$(dirname "$INVENTORY")" pigsty`},
			"scenario:run":              {before: oneScenario, after: "test -s results.xml"},
		},
	},

	firstChangePage: {
		lines: map[string]lineSetting{
			"-expect=": {
				before:  `etcdrill addMember 10.10.10.13 -plan -sudo | sed -n 's/.*-expect=\(\w*\).*/\1/p' >hash`,
				replace: []string{"912a5eee97f6", "$(cat hash)", "23:00", "2999-01-01T00:00:00Z"},
			},
			"journal.jsonl": {prints: "CHG-1234"},
		},
	},
	outagePage: {
		start:   noLab,
		network: "198.19.0",
		lines: map[string]lineSetting{
			"lab:up":          {after: `export NETWORK=$(sed -n 's/^ *\([0-9.]*\)\.12:.*/\1/p' "$INVENTORY" | head -1)`},
			"create table":    {after: awaitAnswer("11", "select count(*) from orders", "1000")},
			"lab:fault":       {after: awaitDemotion},
			"check -sudo":     {before: awaitHealth},
			"startMember":     {},
			"startMember 198": {status: 1}, // the second one, which leaves the cluster paused
			"by-hand.log":     {before: awaitDemotion},
			"startCluster":    {after: awaitAnswer("11", "select count(*) from orders", "1503") + awaitHealth},
		},
	},
	"docs/tasks/authentication.md": {
		lines: map[string]lineSetting{"enableAuth -plan": {before: setVariable("etcd_root_password: Manual.Root")}},
	},
	"docs/tasks/pull-requests.md": {
		start: withCluster("") + setVariable("etcd_election_timeout: 2000") +
			`sed -i 's/10.10.10.12: *{ *etcd_seq: 3/10.10.10.13: { etcd_seq: 4/' "$INVENTORY"`,
		lines: map[string]lineSetting{
			"-expect=": {
				before:  `etcdrill apply -plan | sed -n 's/.*-expect=\(\w*\).*/\1/p' >hash`,
				replace: []string{"2701685402e6", "$(cat hash)"},
			},
		},
	},
	"docs/tasks/backup-restore.md": {
		start: withCluster("") + "etcdrill lab:exec 'etcdctl put /greeting hello'",
		lines: map[string]lineSetting{
			"restore backup.db -plan": {before: "etcdrill lab:fault wipe:10.10.10.11,wipe:10.10.10.12"},
			"--keys-only --rev=1234":  {before: onAdminHost(deleteKeys), replace: []string{"1234", "$(cat revision)"}, prints: "/app/text"},
			"while IFS= read":         {replace: []string{"1234", "$(cat revision)"}, after: onAdminHost(checkKeys)},
			"stopMember":              {before: "etcdrill lab:fault power-off:10.10.10.11,power-off:10.10.10.12"},
			"snapshot file.db":        {before: "etcdrill lab:fault stop:10.10.10.10"},
			"addMember":               {after: `etcdrill lab:exec 'etcdctl get /app/text' | grep -q second`},
			"unfenced:10.10.10.10":    {before: loseAllHosts, after: `etcdrill lab:exec 'etcdctl get /greeting' | grep -q hello`},
		},
	},
	"docs/tasks/settings.md": {
		lines: map[string]lineSetting{
			"-restart -plan": {
				before: setVariable("etcd_port: 2179") + setVariable("etcd_peer_port: 2180") + setVariable("etcd_wal_dir: /wal/etcd"),
				after:  "etcdrill status -sudo | grep 'a change is not rolled out'",
			},
		},
	},
	"docs/tasks/create.md": {
		start: emptyLab,
		lines: map[string]lineSetting{"-auth": {before: setVariable("etcd_root_password: Manual.Root")}},
	},
	"docs/tasks/free-space.md": {
		start: emptyLab + "\n" + setVariable("etcd_quota_backend_bytes: 8388608") + "etcdrill createCluster",
		lines: map[string]lineSetting{
			"compact":      {before: onAdminHost(fillQuota), replace: []string{"1000", "1"}},
			"reloadConfig": {before: `sed -i s/8388608/17179869184/ "$INVENTORY"`},
		},
	},
	"docs/tasks/lost-location.md": {
		start: withCluster("") + "etcdrill lab:exec 'etcdctl put /greeting hello'",
		lines: map[string]lineSetting{
			"stopMember":                  {before: "etcdrill lab:fault power-off:10.10.10.10,power-off:10.10.10.11"},
			"status -sudo":                {before: "etcdrill lab:heal\n" + awaitOldCluster},
			"-waive=own-data:10.10.10.11": {after: rebootOldHosts},
			"addMember":                   {after: `etcdrill lab:exec 'etcdctl get /greeting' | grep -q hello`},
		},
	},
	clientsPage: {
		start: withCluster("") +
			`etcdrill lab:exec 'sed -i s/10.12:/10.19:/ /etc/profile.d/etcdctl.sh' -host=10.10.10.10`,
	},
	"docs/tasks/members.md": {
		start: withCluster("-hosts=10.10.10.13,10.10.10.14,10.10.10.20,10.10.10.21,10.10.10.22"),
		lines: map[string]lineSetting{
			"-inventory=none": {before: "etcdrill lab:fault wipe:10.10.10.21"},
			"8e9e05c52164694d": {
				before:  "etcdrill addMember 10.10.10.14",
				replace: []string{"8e9e05c52164694d", `"$(etcdrill status | awk '$1 == "10.10.10.14" { print $2 }')"`},
			},
		},
	},
	"docs/tasks/shared-witness.md": {
		lines: map[string]lineSetting{
			"addMember 10.10.10.13 -plan": {before: `mkdir "$(dirname "$INVENTORY")/host_vars"; cp 10.10.10.13.yml "$_"`},
		},
	},
	"docs/tasks/upgrade.md": {
		start: withCluster("-etcd=3.5.37,3.6.18"),
		etcds: []string{"3.5.37", "3.6.18"},
		lines: map[string]lineSetting{"status": {prints: `etcd\s+3\.6\.18`}},
	},

	"docs/lab/ci.md": {
		start: ownInventory + "etcdrill scenario:init -inventory=pigsty.yml\n" + oneScenario,
		lines: map[string]lineSetting{"scenario:run": {after: "test -s junit.xml -a -s summary.md"}},
	},
	"docs/lab/faults.md": {lines: map[string]lineSetting{"slow-disk": {needsRoot: true}}},
	"docs/lab/getting-started.md": {
		start: noLab,
		lines: map[string]lineSetting{
			"etcdrill restart":     {prints: `\nexit status 3\n`},
			"etcdctl get greeting": {prints: `greeting\nhello\n`},
			"scenario:run":         {prints: `report\.html`},
		},
	},
	"docs/lab/labs.md": {start: noLab, etcds: []string{"3.5.37"}},
	"docs/lab/rehearsals.md": {
		lines: map[string]lineSetting{
			"status -rehearse": {before: "etcdrill lab:fault stop:10.10.10.11", prints: "startMember"},
		},
	},
	"docs/lab/scripts.md": {
		start:   `cp "$SOURCE/scenarios/runbooks/restart.sh" .`,
		lines:   map[string]lineSetting{"scenario:run restart.yml": {status: 1, prints: "why: quorum-kept"}},
		varying: "why:",
	},
	"docs/lab/services.md": {
		start:    noLab,
		programs: map[string]string{"my-service": "./cmd/etcdtest/exampleservice"},
		lines:    map[string]lineSetting{"-bug=": {status: 1, prints: "why: one-leader: split brain"}},
	},
	"docs/lab/scenarios.md": {
		start: ownInventory,
		lines: map[string]lineSetting{"scenario:run etcd-scenarios/": {before: oneScenario}},
	},
}

// loseAllHosts begins again in a new lab. It leaves a backup, and an inventory with three other hosts.
var loseAllHosts = "etcdrill lab:down; rm backup.db*\n" + withCluster("") + `
etcdrill lab:exec 'etcdctl put /greeting hello'
etcdrill snapshot backup.db
etcdrill lab:fault power-off:10.10.10.10,power-off:10.10.10.11,power-off:10.10.10.12
sed -i 's/\.10:/.13:/; s/\.11:/.14:/; s/\.12:/.15:/; s/etcd_seq: /&1/' "$INVENTORY"`

// awaitOldCluster returns once the members on the hosts that have come back accept a write.
const awaitOldCluster = `
for _ in $(seq 30); do
	etcdrill lab:exec 'ETCDCTL_ENDPOINTS=https://10.10.10.10:2379 etcdctl put /greeting other' && exit
done
false`

// rebootOldHosts checks that no old member starts at boot.
const rebootOldHosts = `
etcdrill lab:fault power-off:10.10.10.10,power-off:10.10.10.11
etcdrill lab:heal
etcdrill status -sudo | { ! grep old-cluster; }`

// fillQuota overwrites one key until etcd raises NOSPACE.
const fillQuota = `
for _ in $(seq 50); do
	head -c 500000 /dev/zero | etcdctl put /large || break
done
etcdctl alarm list | grep NOSPACE`

// deleteKeys deletes a prefix whose values a shell would change, and then writes one of its keys again.
const deleteKeys = `
printf "first\nsecond\n\n" | etcdctl put /app/text
printf -- "-\0\377" | etcdctl put "/app/a * b"
etcdctl put /app/empty ""
etcdctl get /app/ --prefix --hex >keys
etcdctl put /app/newer old -w fields | sed -n "s/^\"Revision\" : //p" >revision
etcdctl del /app/ --prefix
etcdctl put /app/newer new
touch listing
ls -A >listing`

const checkKeys = `
ls -A | cmp - listing
test "$(etcdctl get /app/newer --print-value-only)" = new
etcdctl del /app/newer
etcdctl get /app/ --prefix --hex | cmp - keys`

// await returns a script that waits until a command succeeds, for at most two minutes.
func await(command string) string {
	return "until " + command + `; do [ "$SECONDS" -lt 120 ] || exit 1; sleep 1; done` + "\n"
}

// awaitAnswer waits until PostgreSQL on a host of a container lab gives an answer. host is the end of its address.
func awaitAnswer(host, query, answer string) string {
	return await(`etcdrill lab:exec 'sudo -u postgres psql -Atc "` + query + `"' -host=$NETWORK.` + host + " | grep -qx " + answer)
}

var (
	awaitDemotion = awaitAnswer("10", "select pg_is_in_recovery()", "t")
	awaitHealth   = await("etcdrill status -check -sudo >/dev/null")
)
