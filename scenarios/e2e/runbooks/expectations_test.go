package runbooks

import (
	"maps"
)

// An exampleRunbook is a scenario of the directory runbooks, with what TestRunbookProperties expects.
type exampleRunbook struct {
	scenario string
	scripts  []string
	outcome  string // see outcomeOf
	first    string // a pattern for the first sentence

	editInventory, deleteData string // commands that may follow the script

	isLong bool // the default sample leaves it out

	without map[string]absence // by step; nil for a careless runbook
	slips   map[string]wrongStep
}

// An absence is the effect of leaving out a step. One of its fields is set.
type absence struct {
	names    string // a pattern for the first sentence
	harmless string // why the verdict stays
}

// A wrongStep replaces a text in a script.
type wrongStep struct{ right, wrong, names string }

const passes = "pass"

func exampleRunbooks() []exampleRunbook {
	const (
		stateNew   = `10\.10\.10\.13 .*initial-cluster-state: new`
		addEntry   = `sed -i "/10.10.10.12:/{p;s/10.10.10.12/$2/;s/etcd_seq: 3/etcd_seq: 4/}" "$INVENTORY"`
		replaceAll = `sed -i 's/10.10.10.10/10.10.10.13/; s/10.10.10.11/10.10.10.14/; s/10.10.10.12/10.10.10.15/' "$INVENTORY"`
		deleteAll  = `for host in ${2//,/ }; do ssh "$host" sudo rm -r /data/etcd/member; done`
	)
	migrate, replace := []string{"migrate.sh", "members.sh"}, []string{"replace.sh", "members.sh"}
	return []exampleRunbook{
		{
			scenario: "migrate-careful", scripts: migrate, outcome: passes,
			editInventory: replaceAll, deleteData: deleteAll,
			without: map[string]absence{ // replace-careful has all steps of members.sh, and takes a third of the time
				"Promote the learner":     {names: `10\.10\.10\.13 was not promoted`},
				"Update Patroni":          {names: `/etc/patroni/patroni\.yml lists no member`},
				"Transfer the leadership": {harmless: "the others elect a leader in about a second"},
				"Remove the member":       {names: `10\.10\.10\.10 .*still a member`},
				"Disable the old etcd":    {names: `still enabled on 10\.10\.10\.10`},
			},
		},
		{scenario: "migrate-careless", scripts: migrate, outcome: passes},
		{
			scenario: "replace-careful", scripts: replace, outcome: passes,
			editInventory: `sed -i "s/$2/$3/" "$INVENTORY"`,
			without:       withMemberSteps(nil), slips: joinSlips(),
		},
		{scenario: "replace-careless", scripts: replace, outcome: "violation", first: stateNew},
		{
			scenario: "add-careful", scripts: []string{"add.sh"}, outcome: passes, editInventory: addEntry,
			without: withMemberSteps(map[string]absence{"Write the settings": {names: `10\.10\.10\.13 .*10\.10\.10\.1[0-2]`}}),
		},
		{scenario: "add-careless", scripts: []string{"add.sh"}, outcome: passes},
		{
			scenario: "remove-careful", scripts: []string{"remove.sh"}, outcome: removalWarnings,
			editInventory: `sed -i "/$2:/d" "$INVENTORY"`,
			deleteData:    `ssh "$2" 'sudo systemctl stop etcd && sudo rm -r /data/etcd/member'`,
			without:       withMemberSteps(map[string]absence{"Remove the member": {names: `^voters: .*3`}}),
		},
		{scenario: "remove-careless", scripts: []string{"remove.sh"}, outcome: removalWarnings},
		{
			scenario: "restart-careful", scripts: []string{"restart.sh"}, outcome: passes,
			without: map[string]absence{
				"Check the health":         {harmless: needsFault},
				"Restart etcd":             {harmless: "the scenario states no goal that needs a restart"},
				"Wait for the last member": {harmless: "the lab waits for the cluster itself"},
			},
		},
		{scenario: "restart-careless", scripts: []string{"restart.sh"}, outcome: passes},
		{
			scenario: "restore-careful", scripts: []string{"restore.sh"}, outcome: passes,
			without: map[string]absence{
				"Stop etcd":                      {harmless: "the disaster of this scenario has stopped it"},
				"Copy the backup":                {names: `backup\.db`},
				"Restore the backup":             {names: `restored/member`},
				"Give the data to the user etcd": {names: `permission denied|may not|owner`},
				"Move the data into place":       {names: `no backup was restored`},
				"Start etcd":                     {names: `not started`},
				"Set initial-cluster-state back": {harmless: "etcd reads it only when a member has lost its data"},
			},
		},
		{scenario: "restore-careless", scripts: []string{"restore.sh"}, outcome: "violation", first: "no backup was restored"},
		{
			scenario: "ca-careful", scripts: []string{"ca.sh"}, outcome: passes, isLong: true,
			without: map[string]absence{
				"Make the members trust both CAs":        {names: anyRejected},
				"Make the clients trust both CAs":        {harmless: "the lab tries the clients' files only at the end"},
				"Issue the certificates of the members":  {names: `certificate of 10\.10\.10\.1[12] is rejected by etcd on 10\.10\.10\.10`},
				"Issue the certificates of the clients":  {names: `patroni\.yml .*locked out: etcd demands a client certificate`},
				"Make the members trust only the new CA": {harmless: oldCAStays},
				"Make the clients trust only the new CA": {harmless: oldCAStays},
				"Give the admin host the new CA":         {names: `files/pki.* locked out`},
			},
		},
		{scenario: "ca-careless", scripts: []string{"ca.sh"}, outcome: "violation", first: firstRejected, isLong: true},
	}
}

const (
	removalWarnings = "pass, endpoints-current, former-members-disabled"
	firstRejected   = `certificate of 10\.10\.10\.10 is rejected .*unknown authority`
	oldCAStays      = "the scenario states no goal that needs the old CA to be gone"
	needsFault      = "it matters only under a fault, which scenario:explore finds"

	// Every member has an untrusted certificate. The first new connection between two of them decides which is named.
	anyRejected = `certificate of 10\.10\.10\.1[012] is rejected .*unknown authority`
)

// withMemberSteps adds the steps that several runbooks have to those of one.
func withMemberSteps(own map[string]absence) map[string]absence {
	all := map[string]absence{
		"Check the health":                {harmless: needsFault},
		"Copy the files of a member":      {names: `/etc/etcd.*No such file`},
		"Issue a certificate":             {names: `10\.10\.10\.13 .*/etc/etcd/server\.(crt|key)`},
		"Set the name and the addresses":  {names: `10\.10\.10\.13 .*10\.10\.10\.1[0-2]`},
		"Set the initial cluster":         {names: `10\.10\.10\.13 .*initial.cluster`},
		"Add the member":                  {names: `10\.10\.10\.13 .*not in the member list`},
		"Enable etcd":                     {names: `10\.10\.10\.13: it would not start after a reboot`},
		"Start etcd":                      {names: `10\.10\.10\.13 .*never started`},
		"Promote the learner":             {names: `10\.10\.10\.13 .*not promoted`},
		"Remove the member":               {names: `10\.10\.10\.12 .*still a member`},
		"Update the endpoints of etcdctl": {names: `/etc/profile\.d/etcdctl\.sh`},
		"Update Patroni":                  {names: `/etc/patroni/patroni\.yml`},
		"Update vip-manager":              {names: `/etc/default/vip-manager\.yml`},
	}
	maps.Copy(all, own)
	return all
}

// joinSlips are mistakes in members.sh. replace-careless has another.
func joinSlips() map[string]wrongStep {
	const (
		start     = "\t# Step: Start etcd.\n"
		otherData = `ETCDCTL_ENDPOINTS=https://${voters[0]}:2379 etcdctl snapshot save old.db
			on "$new" 'cat >/tmp/old.db
			etcdutl snapshot restore /tmp/old.db --data-dir /data/etcd; chown -R etcd: /data/etcd' <old.db` + "\n"
	)
	return map[string]wrongStep{
		"certificate of another host": {"IP:$new,", "IP:${voters[0]},", `certificate .*10\.10\.10\.13`},
		"data of another cluster":     {start, otherData + start, `10\.10\.10\.13 .*old data directory`},
	}
}
