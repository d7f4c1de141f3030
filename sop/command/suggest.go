package command

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/target"
)

// Users bring habits from etcdctl, Ansible and kubectl. Those command lines are refused, because their
// meaning is not exactly ours, and the error says what to type instead.

// foreignCommands maps the first words of such a line to our command.
var foreignCommands = map[string]string{
	"member add":       "addMember HOST",
	"member promote":   "addMember HOST",
	"member remove":    "removeMember HOST",
	"member update":    "repairMember HOSTS",
	"member list":      "status",
	"endpoint status":  "status",
	"endpoint health":  "status -check",
	"snapshot save":    "snapshot FILE",
	"snapshot restore": "restore FILE",
	"snapshot list":    "status",
	"snapshot ls":      "status",
	"snapshot status":  "snapshot FILE -prove",
	"get":              "status",
	"describe":         "status",
	"plan":             "apply -plan",
	"diff":             "apply -plan",
	"switchover":       "moveLeader",
	"failover":         "moveLeader",
	"auth enable":      "enableAuth",
	"promote":          "addMember HOST",
	"backup":           "snapshot FILE",
	"compaction":       "compact",
	"downgrade":        "upgrade VERSION -downgrade",
}

// foreignRemarks complete the advice where our command does only a part of what the user may want.
var foreignRemarks = map[string]string{
	"snapshot list": ", which shows the newest backup, or list the backups' directory with ls",
	"snapshot ls":   ", which shows the newest backup, or list the backups' directory with ls",
	"get":           " for the members, or clientEnv and etcdctl for keys",
	"plan":          ", or add -plan to a procedure",
	"diff":          ", which compares the inventory with the cluster",
	"switchover":    " for etcd's leader, or patronictl switchover for PostgreSQL's primary",
	"failover":      " for etcd's leader, or patronictl failover for PostgreSQL's primary",
}

// subcommands are words that follow a command in other tools.
var subcommands = []string{
	"add", "all", "check", "clean", "cleanup", "create", "delete", "describe", "diff", "dry-run", "get", "help", "history",
	"info", "inspect", "list", "load", "ls", "new", "plan", "prove", "prune", "purge", "rehearse", "remove", "restore",
	"rm", "run", "save", "show", "status", "take", "verify",
}

// isSubcommand reports whether the argument of a built-in target is more likely a subcommand than the name of a file.
func isSubcommand(t target.Target, word string) bool {
	_, isCustom := target.CustomNamed(t.Name)
	return !isCustom && slices.Contains(subcommands, strings.ToLower(word))
}

// Hint returns the error for words that begin with a command of another tool, or with a misspelt target. For all others
// it is nil, because they may be a command of the user's own.
func Hint(words []string, targets []target.Target) error {
	if _, err := (&reader{rest: words, targets: targets}).target(); err == nil {
		return nil
	}
	var misspelt error
	if likely := misspeltTarget(words[0], targets); len(likely) > 0 {
		misspelt = wrong("unknown target %q: did you mean %s?", words[0], likely[0])
	}
	return orForeignCommand(words, misspelt)
}

// orForeignCommand returns err, or a better error if the words begin with a foreign command.
func orForeignCommand(words []string, err error) error {
	if _, isCustom := target.CustomNamed(words[0]); isCustom {
		return err
	}
	for n := range min(2, len(words)) {
		typed := strings.Join(words[:n+1], " ")
		if ours, ok := foreignCommands[typed]; ok {
			return wrong("etcdrill has no command %q: use %s%s", typed, ours, foreignRemarks[typed])
		}
	}
	return err
}

// misplacedRehearsal is the error for the target rehearse beside the words of a procedure.
func misplacedRehearsal(procedure []string) error {
	words := slices.DeleteFunc(slices.Clone(procedure), func(w string) bool { return strings.TrimLeft(w, "-") == "rehearse" })
	return wrong("the target rehearse is the drill, and takes no procedure. To rehearse this one, write:\n  %s -rehearse", Quoted(words...))
}

const inventoryAdvice = target.InventoryAdvice

// foreignDryRuns are the options with which other tools change nothing.
var foreignDryRuns = []string{"check", "C", "diff", "n", "noop"}

// foreignOption returns the advice for an option of another tool, or "" if t has no equivalent.
func foreignOption(t target.Target, name string) string {
	is := func(names ...string) bool { return slices.Contains(names, name) }
	switch {
	case is("inventory", "inventory-file"):
		return inventoryOptionAdvice(t)
	case is("f", "file", "filename") && slices.Contains(t.ArgNames(), "FILE"):
		return "write the file after the target, without an option"
	case is("f", "file", "filename") && t.ReadsInventory():
		return inventoryAdvice
	case is("endpoints") && t.Site:
		return "the endpoints come from the inventory; " + inventoryAdvice
	case is("user", "password") && t.Site:
		return "set ETCDCTL_USER and ETCDCTL_PASSWORD in the environment"
	case is("cacert", "cert", "key") && t.Site:
		return "set ETCDCTL_CACERT, ETCDCTL_CERT and ETCDCTL_KEY in the environment"
	case is(foreignDryRuns...) && has(t, "plan"):
		return "for a dry run, use -plan"
	case is("o", "output", "w", "write-out") && has(t, "json"):
		return "for JSON output, use -json"
	case is("y", "yes") && has(t, "confirm"):
		return "use -confirm=CODE, with the code that -plan -sudo prints"
	case is("force") && has(t, "waive"):
		return "skip a safeguard by its name, with -waive=NAME -reason=TEXT"
	case is("b", "become") && has(t, "sudo"):
		return "a run that changes something uses sudo by itself; for one that only reads, use -sudo"
	case is("e", "extra-vars") && t.Site:
		return "set the variable in the inventory"
	case is("limit", "context") && t.Site:
		return "a command works on one whole etcd group, which CLUSTER=GROUP selects; " + inventoryAdvice
	case is("K") && has(t, "askBecomePass"):
		return "use -askBecomePass"
	case is("v", "vv", "vvv", "debug") && has(t, "verbose"):
		return "use -verbose"
	case is("t", "timeout", "command-timeout"):
		return "for a timeout, write -t DURATION before the target"
	}
	return ""
}

func has(t target.Target, flag string) bool {
	_, ok := FindFlag(t, flag)
	return ok
}

func anyHas(targets []target.Target, flag string) bool {
	return slices.ContainsFunc(targets, func(t target.Target) bool { return has(t, flag) })
}

// unknownFlag is the error for a word that names no flag of t. It leaves out the value, which
// may be a password.
func unknownFlag(t target.Target, word string, targets []target.Target) error {
	typed, _, _ := strings.Cut(word, "=")
	name, _, _ := cutFlag(word)
	if advice := foreignOption(t, name); advice != "" {
		return fmt.Errorf("unknown option %q: %s", typed, advice)
	}
	var names []string
	for _, f := range t.Flags {
		names = append(names, f.Name)
	}
	near, ok := textfmt.Nearest(name, names)
	if anyHas(targets, word) && (!ok || textfmt.Distance(name, near) > 1) { // -host may mean -hosts, but -clean does not mean -plan
		return fmt.Errorf("unknown option %q: only other targets have it", typed)
	}
	if ok && len(name) > 2 {
		return fmt.Errorf("unknown option %q: did you mean -%s?", typed, near)
	}
	return fmt.Errorf("unknown option %q", typed)
}

// misplacedFlag is the error for an option before the target, which may be anywhere in rest.
func misplacedFlag(word string, rest []string, targets []target.Target) error {
	var t target.Target
	for i := 0; i < len(rest) && t.Name == ""; i++ {
		t, _ = (&reader{rest: rest[i:], targets: targets}).target() // other words are values of options
	}
	if has(t, word) || t.Name == "" && anyHas(targets, word) {
		typed, _, _ := strings.Cut(word, "=")
		return wrong("option %q is before the target: write the target first, then its options", typed)
	}
	return wrong("%v", unknownFlag(t, word, targets))
}

// nameWord matches each word of a target's name: add and Member, lab and up.
var nameWord = regexp.MustCompile(`[A-Z]?[a-z]+`)

// unknownTarget is the error for a name that no target has. A word that several names contain
// gets all of them, because the nearest one could do the opposite of what the user wants.
func unknownTarget(name string, targets []target.Target) error {
	likely := targetsWithWord(name, targets)
	if len(likely) == 0 {
		likely = misspeltTarget(name, targets)
	}
	if len(likely) == 0 {
		keeping := slices.DeleteFunc(slices.Clone(targets), discards)
		likely = targetsWithWord(nameWord.FindString(name), keeping)
	}
	switch len(likely) {
	case 0:
		return wrong("unknown target %q: the target \"help\" lists all targets", name)
	case 1:
		return wrong("unknown target %q: did you mean %s?", name, likely[0])
	}
	return wrong("unknown target %q: use one of %s", name, strings.Join(likely, ", "))
}

func discards(t target.Target) bool { return target.Named(t.Name).Discards }

// targetsWithWord returns the names that contain a word. If a target discards data, that must be its verb.
func targetsWithWord(word string, targets []target.Target) (names []string) {
	for _, t := range targets {
		words := nameWord.FindAllString(t.Name, -1)
		if discards(t) {
			words = words[:1]
		}
		if slices.ContainsFunc(words, func(w string) bool { return strings.EqualFold(w, word) }) {
			names = append(names, t.Name)
		}
	}
	return names
}

// misspeltTarget returns at most one name.
func misspeltTarget(typed string, targets []target.Target) []string {
	var names []string
	for _, t := range targets {
		if isMisspelling(typed, t) {
			names = append(names, t.Name)
		}
	}
	if near, found := textfmt.Nearest(typed, names); found {
		return []string{near}
	}
	return nil
}

// isMisspelling is stricter than Nearest, which also takes disableAuth for enableAuth. Two edits can make another
// word, such as reviveMember of removeMember. They count only if the beginning is right, and a wrong guess loses nothing.
func isMisspelling(typed string, t target.Target) bool {
	typed = strings.ToLower(typed)
	name := strings.ToLower(t.Name)
	const beginning = 2
	allowedEdits := 1
	if !discards(t) && strings.HasPrefix(typed, name[:beginning]) {
		allowedEdits = 2
	}
	return textfmt.Distance(typed, name) <= allowedEdits || swapsTwoLetters(typed, name)
}

// swapsTwoLetters reports whether typed is name with two adjacent letters exchanged.
func swapsTwoLetters(typed, name string) bool {
	for i := range len(name) - 1 {
		letters := []byte(name)
		slices.Reverse(letters[i : i+2])
		if string(letters) == typed {
			return true
		}
	}
	return false
}
