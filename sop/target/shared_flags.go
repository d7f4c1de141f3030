package target

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
)

const hostHelp = "inventory name of the host"

// InventoryAdvice is for a user who expects an option that names the inventory.
const InventoryAdvice = "to choose the inventory, use -i FILE, or set INVENTORY=FILE in the environment"

// procedureFlags returns a target's own flags, followed by those of every procedure.
func procedureFlags(own ...Flag) []Flag {
	return append(own,
		boolean("plan").about("dry run: show what would change, and change nothing"),
		beside(boolean("sudo"), "plan").about("with -plan: also read the files that only root can read, as "+
			"the real run does"),
		boolean("rehearse").about("run it under load on a twin of the cluster in a lab"),
		beside(text("fault"), "rehearse").about("with -rehearse: faults to inject, such as "+
			"isolate:leader@promote+3s; see fault:list"),
		rehearsalLab(),
		beside(boolean("inventoryOnly"), "rehearse").about("with -rehearse: build the twin from the inventory alone, "+
			"as a new and healthy cluster"),
		tunnel(),
		beside(each("waive", waivable), "reason").about("names of safeguards to skip, comma separated"),
		text("reason").about("a ticket or a sentence for the journals; required with -waive"),
		boolean("json").about("print one JSON record per line on stdout"),
		Flag{Name: "expect", Type: "string", Check: digest}.about("hash of the reviewed plan; any other plan is refused"),
		Flag{Name: "notAfter", Type: "string", Check: moment}.about("start no change after this time: HH:MM today, or RFC 3339"),
		askBecomePass(),
		boolean("verbose").about("print every step and raw gRPC errors; with -plan, also the safeguards and the manual commands"),
	)
}

func tunnel() Flag {
	return boolean("tunnel").about("connect to etcd through SSH, if its port cannot be reached from here")
}

func oneLineOfJSON() Flag { return boolean("json").about("print one line of JSON on stdout") }

func askBecomePass() Flag {
	return boolean("askBecomePass").about("prompt for the password of sudo; without a terminal, read it from standard input")
}

func confirm() Flag {
	return text("confirm").about("consent without a terminal: the cluster ID, or the code that -plan -sudo shows")
}

func twinData() Flag {
	return beside(text("snapshot"), "rehearse").about("with -rehearse: a snapshot of the real cluster to load into the twin")
}

func soak() Flag {
	return duration("soak").about("how long to wait after each member before the next (10s; 0s in a lab)")
}

func clean() Flag {
	return boolean("clean").about("overrides etcd_clean: true allows an existing cluster to be replaced " +
		"or destroyed, and false refuses it")
}

func etcdSafeguard() Flag {
	return boolean("safeguard").about("overrides etcd_safeguard: true refuses to replace or destroy an " +
		"existing cluster, and false allows it")
}

// inventoryUpdate is the -inventory of procedures, which is easily mistaken for Ansible's.
func inventoryUpdate() Flag {
	f := choice("inventory", "edit", "patch", "none").
		about("how to update the inventory: edit, patch (print a diff) or none").
		more("`edit`, the default, changes only the lines of the host")
	check := f.Check
	f.Check = func(v string) error {
		if err := check(v); err != nil {
			return fmt.Errorf("%w; %s", err, InventoryAdvice)
		}
		return nil
	}
	return f
}

func shard() Flag {
	return text("shard").about("run only part I of N equal parts, written I/N; give every part the same -seed")
}

func seed() Flag {
	return whole("seed").about("seed of everything random; by default a new one, which is printed")
}

func labKind(name string) Flag {
	return choice(name, "embedded", "loopback", "container").about("kind of lab: embedded (namespaces), " +
		"loopback (needs no privileges; no network or disk faults) or container (Docker, with systemd and " +
		"SSH); by default ETCDRILL_LAB, else the first that this machine supports")
}

func rehearsalLab() Flag {
	return beside(labKind("lab"), "rehearse").about("with -rehearse: kind of lab; container also runs " +
		"SSH, systemd, Patroni and vip-manager; by default ETCDRILL_LAB, else the first that this machine supports")
}

func labName() Flag {
	return text("name").about("name of the lab; by default that of INVENTORY, or else the only one")
}

func labHost() Flag {
	return text("host").about("address of the host to run on; by default the admin host")
}

// waivable accepts the name of a safeguard, alone or with the one host that it is waived for:
// references-reachable:10.10.10.9.
func waivable(element string) error {
	name, host, forHost := strings.Cut(element, ":")
	if slices.Contains(Waivable(), name) {
		if forHost && host == "" {
			return fmt.Errorf("%s needs a host after the colon", element)
		}
		return nil
	}
	if name == "all" {
		return errors.New("you cannot waive all safeguards; name each one")
	}
	if slices.ContainsFunc(Safeguards(), func(d safeguard.Declaration) bool { return d.Name == name }) {
		return fmt.Errorf("safeguard %s cannot be waived; run the command without it to see what to do instead", name)
	}
	hint := ""
	if near, ok := textfmt.Nearest(name, Waivable()); ok {
		hint = fmt.Sprintf("; did you mean %s?", near)
	}
	return fmt.Errorf("%s is not a safeguard that can be waived%s", name, hint)
}
