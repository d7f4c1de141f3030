package scenario

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/lab/embedded/netswitch"
	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/scenario/mistake"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

// A faultKind is a fault that users can name in a fault spec.
type faultKind struct {
	name, help string
	value      parameter
	options    []parameter
	hits       faultAim
	// momentary is set if there is nothing to remove, so that it has no duration.
	momentary bool
	// takesInstance is set if its target may be an instance of the workload.
	takesInstance bool
	// at is the state of the step in which it is injected; by default, before the step.
	at    journal.State
	build faultBuilder
}

// needsProcedure reports whether the fault cannot hit a script: it loses a reply, or starts a second run.
func (k faultKind) needsProcedure() bool {
	return k.at != "" || slices.ContainsFunc(k.options, func(p parameter) bool { return p.name == "run" })
}

// A faultAim is what a kind of fault acts on. Only one that hits hosts has a target.
type faultAim int

const (
	hitsHosts   faultAim = iota
	hitsProcess          // that of etcdrill, so it needs a step
	hitsSite             // the whole cluster, or the admin host
)

type faultBuilder func(who fault.Role, v faultValue) fault.Fault

// A faultGroup is a section of fault:list.
type faultGroup struct {
	title string
	kinds []faultKind
}

// faultGroups has the faults that most scenarios need first.
func faultGroups() []faultGroup {
	return []faultGroup{
		{"Members and hosts", processFaults()},
		{"Network", networkFaults()},
		{"The workload's connections", connectionFaults()},
		{"etcdrill itself", operatorFaults()},
		{"Disks and data", diskFaults()},
		{"Lasting damage", damageFaults()},
		{"Certificates, clocks and logins", trustFaults()},
		{"Changes by hand", manualFaults()},
		{"The admin host", adminHostFaults()},
		{"Preparation, which harms nothing", preparations()},
	}
}

func faultKinds() (all []faultKind) {
	for _, g := range faultGroups() {
		all = append(all, g.kinds...)
	}
	return all
}

// faultNamed also returns all names, for a suggestion.
func faultNamed(name string) (kind faultKind, names []string, found bool) {
	for _, k := range faultKinds() {
		names = append(names, k.name)
		if k.name == name {
			kind, found = k, true
		}
	}
	return kind, names, found
}

func onRole(f func(fault.Role) fault.Fault) faultBuilder {
	return func(who fault.Role, _ faultValue) fault.Fault { return f(who) }
}

func alone(f func() fault.Fault) faultBuilder {
	return func(fault.Role, faultValue) fault.Fault { return f() }
}

func withWord[W ~string](f func(fault.Role, W) fault.Fault) faultBuilder {
	return func(who fault.Role, v faultValue) fault.Fault { return f(who, W(v.word)) }
}

func withDuration(f func(fault.Role, time.Duration) fault.Fault) faultBuilder {
	return func(who fault.Role, v faultValue) fault.Fault { return f(who, v.duration) }
}

func onFile(f func(fault.Role, fault.DataFile) fault.Fault) faultBuilder {
	return func(who fault.Role, v faultValue) fault.Fault {
		return f(who, map[string]fault.DataFile{"wal": fault.WAL, "db": fault.Backend}[v.word])
	}
}

func processFaults() []faultKind {
	point := choice("POINT", asStrings(fault.Points())...)
	waitAt := func(who fault.Role, v faultValue) fault.Fault {
		return fault.WaitAt(who, fault.Point(v.word), v.options["for"].duration)
	}
	return []faultKind{
		{name: "kill", help: "SIGKILL to etcd; systemd restarts it", momentary: true, build: onRole(fault.Kill)},
		{name: "crash", help: "SIGKILL to etcd, which stays down", build: onRole(fault.Crash)},
		{name: "pause", help: "SIGSTOP to etcd, or to an instance", takesInstance: true, build: onRole(fault.Pause)},
		{name: "power-off", help: "switches the host off", build: onRole(fault.PowerOff)},
		{name: "reboot", help: "switches the host off and on", momentary: true, build: onRole(fault.PowerCycle)},
		{name: "power-loss", help: "reboots the host; unsynced data is lost", momentary: true, build: onRole(fault.PowerLoss)},
		{name: "visit", help: "switches a host on for that long", value: duration("4s"), momentary: true, build: withDuration(fault.Visit)},
		{name: "failpoint", help: "etcd crashes there, and starts again", value: point, momentary: true, build: withWord(fault.CrashAt)},
		{name: "stall", help: "etcd waits at that failpoint", value: point, options: []parameter{required("for", duration("3s"))}, build: waitAt},
	}
}

// linkFault impairs the links between the target and all members, or those of the option "to".
func linkFault(name, help string, value parameter, rule func(faultValue) netswitch.Rule, more ...parameter) faultKind {
	build := func(who fault.Role, v faultValue) fault.Fault {
		return fault.Degrade(who, cmp.Or(v.options["to"].role(), fault.Everyone), rule(v))
	}
	return faultKind{name: name, help: help, value: value, options: append([]parameter{optional("to", role())}, more...), takesInstance: true, build: build}
}

func networkFaults() []faultKind {
	delay := func(v faultValue) netswitch.Rule { return fault.Slow(v.duration, v.options["jitter"].duration) }
	loss := func(v faultValue) netswitch.Rule { return netswitch.Rule{Loss: v.fraction} }
	duplicate := func(v faultValue) netswitch.Rule { return netswitch.Rule{Duplicate: v.fraction} }
	reorder := func(v faultValue) netswitch.Rule { return netswitch.Rule{Reorder: v.fraction} }
	bandwidth := func(v faultValue) netswitch.Rule { return netswitch.Rule{Rate: int64(v.number)} }
	firewall := func(who fault.Role, v faultValue) fault.Fault { return fault.Firewall(who, v.number) }
	closeToAdmin := func(who fault.Role, v faultValue) fault.Fault {
		return fault.Degrade(fault.Admin, who, netswitch.Rule{Cut: true, Ports: []int{v.number}})
	}
	return []faultKind{
		{name: "isolate", help: "partitions it from the other members", takesInstance: true, build: onRole(fault.Isolate)},
		{name: "cut", help: "cuts its link to ROLE", value: role(), takesInstance: true, build: withWord(fault.Cut)},
		{name: "cut-to", help: "drops its packets to ROLE, one way", value: role(), takesInstance: true, build: withWord(fault.CutOneWay)},
		{name: "unreachable", help: "partitions it from the admin host", build: onRole(fault.Blackhole)},
		{name: "firewall", help: "closes that port to the other members", value: number("2380"), build: firewall},
		{name: "close-port", help: "closes that port to the admin host", value: number("2379"), build: closeToAdmin},
		linkFault("delay", "delays packets to and from members", duration("100ms"), delay, optional("jitter", duration("10ms"))),
		linkFault("loss", "drops packets to and from members", percent("10%"), loss),
		linkFault("duplicate", "duplicates such packets", percent("20%"), duplicate),
		linkFault("reorder", "reorders such packets", percent("20%"), reorder),
		linkFault("bandwidth", "limits the bytes per second of a link", size("64KiB"), bandwidth),
		{name: "bridge", help: "only one voter reaches both halves", hits: hitsSite, build: alone(fault.Bridge)},
		{name: "ring", help: "each voter reaches only its neighbors", hits: hitsSite, build: alone(fault.Ring)},
	}
}

func connectionFaults() []faultKind {
	return []faultKind{
		{name: "reset", help: "resets those to that member", momentary: true, build: onRole(fault.Reset)},
		{name: "silence", help: "drops their packets; new ones work", build: onRole(fault.Silence)},
	}
}

func operatorFaults() []faultKind {
	run, status := required("run", text("COMMAND")), required("exit-status", number("3"))
	pause := func(_ fault.Role, v faultValue) fault.Fault { return fault.PauseOperator(v.duration) }
	second := func(_ fault.Role, v faultValue) fault.Fault {
		return fault.Second(CommandWords(v.options["run"].word), v.options["output"].word, v.options["exit-status"].number)
	}
	overtake := func(_ fault.Role, v faultValue) fault.Fault {
		return fault.Overtaken(v.duration, CommandWords(v.options["run"].word), v.options["exit-status"].number)
	}
	all := []faultKind{
		{name: "kill-operator", help: "SIGKILL to etcdrill, or to the script", build: alone(fault.KillOperator)},
		{name: "interrupt", help: "asks it to stop, as Ctrl-C does", build: alone(fault.InterruptOperator)},
		{name: "lose-reply", help: "loses etcd's reply to a step's change", at: journal.Recorded, build: alone(fault.LoseReply)},
		{name: "suspend", help: "SIGSTOP to it, for that long", value: duration("12s"), build: pause},
		{name: "second-run", help: "runs another etcdrill meanwhile", options: []parameter{run, optional("output", text("TEXT")), status}, build: second},
		{name: "overtake", help: "suspend, with a second run at its end", value: duration("12s"), options: []parameter{run, status}, build: overtake},
	}
	for i := range all {
		all[i].hits = hitsProcess
		all[i].momentary = true
	}
	return all
}

func diskFaults() []faultKind {
	file := choice("FILE", "wal", "db")
	quota := func(who fault.Role, v faultValue) fault.Fault { return fault.SmallQuota(who, int64(v.number)) }
	rewind := func(_ fault.Role, v faultValue) fault.Fault { return fault.Rewind(v.number) }
	return []faultKind{
		{name: "disk-full", help: "fills the data disk", build: onRole(fault.DiskFull)},
		{name: "slow-disk", help: "delays every fsync", value: duration("300ms"), build: withDuration(fault.SlowSync)},
		{name: "fill-quota", help: "writes until the NOSPACE alarm", hits: hitsSite, build: alone(fault.FillQuota)},
		{name: "quota", help: "restarts etcd with that quota", value: size("64KiB"), build: quota},
		{name: "truncate", help: "kills etcd, and truncates FILE", value: file, momentary: true, build: onFile(fault.Truncate)},
		{name: "flip", help: "kills etcd, inverts a byte of FILE", value: file, momentary: true, build: onFile(fault.Flip)},
		{name: "corrupt", help: "changes a value in its database", momentary: true, build: onRole(fault.Corrupt)},
		{name: "lose-data", help: "deletes the data of a crashed member", momentary: true, build: onRole(fault.LoseData)},
		{name: "copy-data", help: "gives it a copy of ROLE's data", value: role(), momentary: true, build: withWord(fault.Stale)},
		{name: "revive-data", help: "puts back data that was set aside", momentary: true, build: onRole(fault.Revive)},
		{name: "restore-image", help: "boots the host from its take-image", momentary: true, build: onRole(fault.RestoreImage)},
		{name: "rewind", help: "a restore that goes back N revisions", value: number("1000"), hits: hitsSite, momentary: true, build: rewind},
		{name: "foreign-etcd", help: "starts an unrelated etcd on the host", momentary: true, build: onRole(fault.Foreign)},
		{name: "late-commits", help: "its database falls behind its WAL", momentary: true, build: onRole(fault.Unwritten)},
		{name: "stray-file", help: "adds a new file to its data directory", momentary: true, build: onRole(fault.Leave)},
	}
}

func damageFaults() (all []faultKind) {
	for _, k := range fault.DamageKinds() {
		build := func(who fault.Role, _ faultValue) fault.Fault { return fault.Damage(k, who) }
		all = append(all, faultKind{name: string(k), help: k.Help(), momentary: true, build: build})
	}
	return all
}

func trustFaults() []faultKind {
	revoke := func(_ fault.Role, v faultValue) fault.Fault { return fault.Demote(v.word) }
	return []faultKind{
		{name: "expired-cert", help: "installs an expired certificate", build: onRole(fault.Expired)},
		{name: "lapsed-cert", help: "likewise, and the lab does not undo it", momentary: true, build: onRole(mistake.LetCertificateLapse)},
		{name: "wrong-ca", help: "trusts another CA from its next start", build: onRole(fault.WrongCA)},
		{name: "clock-skew", help: "shifts the time that the host reports", value: duration("5s"), build: withDuration(fault.ClockOff)},
		{name: "enable-auth", help: "enables authentication, with etcdctl", hits: hitsSite, build: alone(fault.EnableAuth)},
		{name: "change-password", help: "changes the password of etcd's root", hits: hitsSite, build: alone(fault.ChangePassword)},
		{name: "revoke-root", help: "takes the role root from USER", value: identifier("USER"), hits: hitsSite, build: revoke},
	}
}

func replacement() []parameter {
	return []parameter{required("old", text("TEXT")), optional("new", text("TEXT"))}
}

func manualFaults() []faultKind {
	stage := choice("STAGE", string(mistake.Runs), string(mistake.Serves), string(mistake.Exits))
	edit := func(who fault.Role, v faultValue) fault.Fault {
		return fault.Edit(who, v.word, v.options["old"].word, v.options["new"].word)
	}
	files := []parameter{required("files", text("PATHS"))}
	copyFiles := func(who fault.Role, v faultValue) fault.Fault {
		return mistake.CopyFiles(who, v.role(), strings.Fields(v.options["files"].word))
	}
	return []faultKind{
		{name: "edit", help: "replaces text in a file", value: filePath(), options: replacement(), momentary: true, build: edit},
		{name: "delete", help: "deletes a file", value: filePath(), momentary: true, build: withWord(mistake.DeleteFile)},
		{name: "make-dir", help: "replaces a file by a directory", value: filePath(), momentary: true, build: withWord(mistake.ReplaceByDirectory)},
		{name: "copy-files", help: "overwrites files with those of ROLE", value: role(), options: files, momentary: true, build: copyFiles},
		{name: "start", help: "starts etcd, and waits for STAGE", value: stage, momentary: true, build: withWord(mistake.Start)},
		{name: "start-later", help: "starts etcd when the fault is removed", build: onRole(mistake.StartOnRemoval)},
		{name: "bootstrap-alone", help: "starts a wiped member as a new cluster", momentary: true, build: onRole(mistake.BootstrapAlone)},
		{name: "etcdctl-add", help: "adds a member that never starts", value: choice("KIND", "learner", "voter"), momentary: true, build: withWord(mistake.AddMember)},
		{name: "etcdctl-remove", help: "removes it, and waits for etcd's exit", momentary: true, build: onRole(mistake.RemoveMember)},
		{name: "move-peer-url", help: "changes its port in the member list", build: onRole(fault.MovePeer)},
		{name: "fill-history", help: "overwrites a key until NOSPACE", momentary: true, build: onRole(mistake.FillWithHistory)},
	}
}

func adminHostFaults() []faultKind {
	edit := func(_ fault.Role, v faultValue) fault.Fault {
		return fault.EditInventory(v.options["old"].word, v.options["new"].word)
	}
	otherID := func(_ fault.Role, v faultValue) fault.Fault { return fault.RememberOther(v.word) }
	return []faultKind{
		{name: "edit-inventory", help: "replaces text in the lab's inventory", options: replacement(), hits: hitsSite, build: edit},
		{name: "other-id", help: "records another cluster's ID for GROUP", value: identifier("GROUP"), hits: hitsSite, build: otherID},
		{name: "lose-ca", help: "deletes the lab's CA and keys", hits: hitsSite, build: alone(fault.LoseCA)},
		{name: "lose-journal", help: "deletes the lab's state directory", hits: hitsSite, momentary: true, build: alone(fault.ForgetJournal)},
		{name: "tear-journal", help: "truncates the journal's last line", hits: hitsSite, momentary: true, build: alone(fault.TearJournal)},
		{name: "block-journal", help: "makes the journal unwritable", hits: hitsSite, build: alone(fault.BlockJournal)},
	}
}

func preparations() []faultKind {
	write := func(_ fault.Role, v faultValue) fault.Fault { return fault.Write(v.number) }
	rest := func(_ fault.Role, v faultValue) fault.Fault { return fault.Rest(v.duration) }
	all := []faultKind{
		{name: "lead", help: "makes it the leader", build: onRole(fault.Lead)},
		{name: "move-leader", help: "makes another voter the leader", hits: hitsSite, build: alone(fault.Unseat)},
		{name: "write", help: "writes that many keys", value: number("10"), hits: hitsSite, build: write},
		{name: "wait", help: "waits for that long", value: duration("1s"), hits: hitsSite, build: rest},
		{name: "compact", help: "compacts the key history", hits: hitsSite, build: alone(fault.Compact)},
		{name: "take-image", help: "saves an image of the host's disk", build: onRole(fault.TakeImage)},
		{name: "short-log", help: "restarts etcd to keep few raft entries", build: onRole(fault.ShortLog)},
		{name: "await-snapshot", help: "waits until it receives a snapshot", build: onRole(fault.AwaitSnapshot)},
		{name: "await-alarm", help: "waits for the NOSPACE alarm", hits: hitsSite, build: alone(fault.AwaitAlarm)},
		{name: "empty-quota", help: "frees the space that fill-quota took", hits: hitsSite, build: alone(fault.EmptyQuota)},
		{name: "restart-clients", help: "gives stale clients the new endpoints", hits: hitsSite, build: alone(fault.RestartClients)},
	}
	for i := range all {
		all[i].momentary = true
	}
	return all
}

// IsPreparation reports whether a fault spec names something that harms nothing.
func IsPreparation(spec FaultSpec) bool {
	m := faultSpec.FindStringSubmatch(spec.Text)
	return m != nil && slices.ContainsFunc(preparations(), func(k faultKind) bool { return k.name == m[1] })
}

// example returns a fault of this kind, to find out which labs support it.
func (k faultKind) example() fault.Fault {
	v, _ := k.value.parse(k.name, cmp.Or(k.value.choices...)) // a path or a text may stay empty here
	return k.build(fault.Leader, v)
}
