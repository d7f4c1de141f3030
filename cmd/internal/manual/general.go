package manual

const introduction = "`etcdrill addMember 10.10.10.13` and, with Mage, `mage addMember 10.10.10.13` do the same. " +
	"Every procedure is idempotent: after an interruption or a failure, run the same command again. " +
	"It skips what is already done, and exits with 0 if nothing is left to do."

var spellings = []row{
	{"add-member", "`addMember`. Case, dashes and underscores do not matter in the names of targets and options"},
	{"lab up", "`lab:up`; `lab-up` works too"},
	{"--plan, --dry-run", "`-plan`"},
	{"--reason 'disk failed'", "`-reason='disk failed'`. A value that begins with a dash needs the `=`"},
	{"addMember --plan HOST", "`addMember HOST -plan`. Options may be anywhere after the target; `--` ends them"},
	{"addMember --help", "`help addMember`"},
}

const ambiguities = "The whole line is checked before anything runs, and an error in it gives exit status 2. " +
	"A boolean option takes a value only with `=`: `-clean false` is refused, and `-clean=false` turns it off. " +
	"An option cannot be given twice, and one command line runs only one procedure. " +
	"For common commands and options of etcdctl, Ansible and kubectl, such as `member remove` or `--check`, the error names the equivalent. " +
	"A word such as `list` or `save` is not accepted as a FILE: write `./list`."

var leadingOptions = []row{
	{"-h [TARGET]", "print help"},
	{"-i FILE", "the inventory, in place of `INVENTORY`. It may also follow the target, and with Mage it must"},
	{"-l", "list all targets"},
	{"--version", "print the version"},
	{"-t DURATION", "timeout: stop after this time, with exit status 1"},
	{"-v", "print what libraries log"},
}

const throughMage = "Options in front of the target go to Mage, not to etcdrill. So with Mage, `-h` and `-l` print Mage's shorter help, " +
	"and `--version` prints Mage's version: use the targets `help` and `version`. " +
	"Mage's `-t` ends the process at once, whereas `etcdrill -t` first waits for the change in progress."

var environment = []row{
	{"INVENTORY", "the inventory, a file or a directory; `-i FILE` overrides it. By default the one in `ansible.cfg`, else `./pigsty.yml`, else `~/pigsty/pigsty.yml`. " +
		"An empty value is refused. Otherwise a failed `INVENTORY=$(etcdrill lab:up)` would select your production inventory"},
	{"CLUSTER", "the inventory's group of etcd hosts. By default the group `etcd`, else the only one"},
	{"ETCDCTL_USER, ETCDCTL_PASSWORD", "the login, if etcd's authentication is enabled. By default `root` with `etcd_root_password`. " +
		"They are sent only to a cluster that requires them, and never printed"},
	{"ETCDCTL_CACERT, ETCDCTL_CERT, ETCDCTL_KEY", "a client certificate; labs do not use it. By default a certificate for one day is issued from `files/pki` beside the inventory"},
	{"ETCDRILL_LAB", "the kind of lab for targets that are not given one: `embedded`, `loopback` or `container`"},
	{"ETCDRILL_ETCD", "etcd binaries for labs, separated by colons. If a lab needs the version of one of them, it uses that binary and does not build etcd"},
	{"NO_COLOR", "if set, the terminal output has no colors"},
}

var exitStatuses = []row{
	{"0", "done, or there was nothing to do"},
	{"1", "failed, or refused after the first change"},
	{"2", "wrong usage: an error in the command line, the inventory or the group"},
	{"3", "refused by a safeguard; nothing was changed"},
	{"4", "undecided: a change was sent, and it is not yet known whether it took effect"},
	{"5", "infrastructure error, for example of SSH or of the lab"},
	{"130", "interrupted"},
}

const aboutExitStatuses = "If several statuses apply, 4 comes first, and 130 second. " +
	"Rehearsals, scenarios and `scenario:check` exit with 0 if they passed, 1 if a check failed, " +
	"4 if the result is inconclusive or a saved run is damaged or truncated, and 5 if the lab failed. " +
	"`scenario:check` exits with 2 if its argument is not a saved run, or has an unknown format version."

// commonOptions are the flags that most procedures have, with what their declarations leave out.
var commonOptions = map[string]string{
	"plan": "It shows the stages, the diff of each edited file, and what restarts. " +
		"Without `-sudo`, it marks the steps that depend on files which only root can read",
	"sudo":          "",
	"rehearse":      "The real cluster is only read",
	"fault":         "",
	"lab":           "",
	"inventoryOnly": "Use it if the real cluster cannot be reached. A pass then proves nothing about that cluster",
	"snapshot":      "It may be in any form that `restore` accepts",
	"tunnel":        "",
	"waive":         "`NAME:HOST` skips one for a single host. `help NAME` shows the risk",
	"reason":        "It is recorded in the run's journal and on every host that is changed",
	"json":          "",
	"expect":        "`-plan` prints the hash",
	"notAfter":      "A change in progress is completed, and the same command resumes later",
	"askBecomePass": "",
	"verbose":       "",
}

// placeholders stand for the values of flags. The default is the flag's name in capitals.
var placeholders = map[string]string{
	"confirm": "CODE", "etcd": "VERSIONS", "expect": "HASH", "fault": "FAULTS", "inventory": "FILE", "junit": "FILE", "markdown": "FILE",
	"least": "SIZE", "match": "PATTERN", "mutant": "NAME", "notAfter": "TIME", "only": "LIST", "reason": "TEXT",
	"shard": "I/N", "snapshot": "FILE", "to": "HOST", "user": "NAME", "waive": "NAMES",
}
