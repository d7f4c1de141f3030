package diagnose

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/health/census"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A client's file says what it will use, not what it uses. vip-manager reads its settings only at its start.
// A reload of Patroni applies only the user and the password, and only once Patroni has reached etcd.

// A siteClient is a Patroni or a vip-manager on its host.
type siteClient struct {
	clients.Client
	edits   view.ClientRecord
	host    view.HostView
	row     census.Instance // zero for vip-manager
	results clientResults
}

// siteClients finds the clients of a View, and how to make them load their files.
type siteClients struct {
	view     view.View
	rows     []census.Instance
	byFile   map[clientFile]census.Instance
	byPrefix map[string][]census.Instance
	results  func() map[clientFile]clientResults
}

func clientsOf(v view.View) siteClients {
	results := sync.OnceValue(func() map[clientFile]clientResults {
		byFile := map[clientFile]clientResults{}
		for _, r := range probesByClient(v) {
			byFile[fileOf(r[0])] = r
		}
		return byFile
	})
	s := siteClients{view: v, rows: census.Instances(v), results: results}
	s.byFile = map[clientFile]census.Instance{}
	s.byPrefix = map[string][]census.Instance{}
	for _, r := range s.rows {
		file := clientFile{r.Host, r.Config.Path}
		if _, isKnown := s.byFile[file]; !isKnown {
			s.byFile[file] = r
		}
		s.byPrefix[r.Config.Prefix] = append(s.byPrefix[r.Config.Prefix], r)
	}
	return s
}

// withFile returns the client that reads a file on a host.
func (s siteClients) withFile(name, file string) siteClient {
	c := siteClient{edits: s.view.Admin.Clients, host: s.view.HostOrZero(name), results: s.results()[clientFile{name, file}]}
	for _, found := range slices.Concat(c.host.FoundClients, startedClients(c.host)) {
		if found.Path == file && c.Path == "" {
			c.Client = found
		}
	}
	c.row = s.byFile[clientFile{name, file}]
	return c
}

func (c siteClient) subject() advice.Client { return advice.Client{Name: c.Kind.Title(), File: c.Path} }

// changedFile returns the source of the client's settings that has changed last, if that was after its start.
func (c siteClient) changedFile() (file string, at time.Time) {
	facts := c.host.Facts
	unit := facts.Units[c.Unit]
	for _, name := range slices.Concat(c.Files(facts), unit.EnvFiles, []string{unit.Path}, unit.DropIns) {
		changed := c.edits.SettingsChangedAt(c.host, name)
		if !unit.Since.IsZero() && changed.After(unit.Since) && changed.After(at) {
			file, at = name, changed
		}
	}
	if tls := c.unloadedTLSFile(); tls.ChangedAt.After(at) {
		return tls.Newest, tls.ChangedAt
	}
	return file, at
}

// usesEtcd reports whether a Patroni's process works, whatever its file says.
func (c siteClient) usesEtcd() bool {
	return c.row.Answer.IsPresent() && confirmsAccess(c.host, c.row.Status) && !c.isInFailsafeMode()
}

// learnsOfPause is false for a Patroni that works with other keys than those that its file names.
func (c siteClient) learnsOfPause() bool { return c.usesEtcd() && !c.row.Key.IsAbsent() }

func (c siteClient) isInFailsafeMode() bool { return c.isPrimary() && c.row.Status.Failsafe }

func (c siteClient) isPrimary() bool { return c.row.State.LeadsUnderPatroni() }

// mayReload reports whether a reload makes a Patroni use the login in its file, and cannot promote it too early.
func (s siteClients) mayReload(c siteClient) bool {
	appliesLogin := c.row.Answer.IsPresent() && !c.row.Config.HasOldLoginVariables(c.host.Facts)
	return appliesLogin && !s.needsPause(c)
}

func (c siteClient) systemctl(verb string) advice.Command {
	command := advice.RunOnHost(c.host.Name, shell.Join("systemctl", verb, c.Unit))
	if c.Kind == clients.Patroni && verb != "reload" {
		return command.Interrupting(c.Path)
	}
	return command
}

// startCommand starts or restarts a client.
func (s siteClients) startCommand(c siteClient, verb host.Verb) advice.Command {
	if c.Kind != clients.Patroni {
		return c.systemctl(string(verb))
	}
	return recovery.StartPatroni(s.view, recovery.ReadInstance(s.view, c.host, c.Patroni(c.host.Facts)), verb)
}

// editFile is the command for a repair that is only an edit.
func editFile(host, file string) advice.Command {
	return advice.RunOnHost(host, shell.Join("vi", file))
}

// reload sends the signal itself if the unit is known to have no command for that.
func (c siteClient) reload() advice.Command {
	facts := c.host.Facts
	if c.MayReload(facts) {
		return c.systemctl("reload")
	}
	return advice.RunOnHost(c.host.Name, fmt.Sprint("kill -HUP ", c.MainPID(facts)))
}

// unitStopsPostgres reports whether systemd is known to stop PostgreSQL together with Patroni, even during a pause.
func (c siteClient) unitStopsPostgres() bool {
	return slices.Contains([]string{"control-group", "mixed"}, c.host.Facts.Units[c.Unit].KillMode)
}

const mayPromote = "no other instance has newer data than the first, since that one may be promoted"

// A restart makes a client load all its settings.
type restart struct {
	commands  []advice.Command // empty if it has no unit
	note      string
	condition string // what has to be true first; empty if the restart stops no writes
}

// restartOf pauses a Patroni that can learn of a pause, so that its PostgreSQL keeps running.
func (s siteClients) restartOf(c siteClient) (r restart) {
	if s.restartMustWait(c) {
		return restart{note: "Do not restart " + c.Kind.Title() + " yet: status advises that once the members accept its files."}
	}
	if c.Unit == "" {
		return restart{note: "Restart it in the way in which it was started."}
	}
	needsPause := s.needsPause(c)
	if c.isHeld() || (needsPause && !s.restartMayStopWrites(c)) { // see pauseDuringRepairs
		return restart{commands: []advice.Command{startCluster()}}
	}
	if c.host.Facts.Units[c.Unit].Stale {
		r.commands = []advice.Command{advice.RunOnHost(c.host.Name, "systemctl daemon-reload")}
	}
	r.commands = append(r.commands, s.startCommand(c, host.Restart))
	switch primary := s.primaryWithoutEtcd(c); {
	case c.Kind != clients.Patroni:
	case primary != "":
		r.condition = "the Patroni of the primary on " + primary + " uses this etcd again"
		r.note = "Until the primary's Patroni uses this etcd, a restart of another one can demote it, or make a second primary."
	case c.isPrimary() && c.unitStopsPostgres():
		r.condition = "the primary may stop, and a replica may take over"
		r.note = c.Unit + " lacks KillMode=process, so its restart stops PostgreSQL even during a pause."
	case c.row.Status.Paused:
	case needsPause:
		r.condition = "writes may stop while PostgreSQL restarts"
	case s.mayBePromotedUnchecked(c):
		r.condition = mayPromote
		if i := s.instanceOf(c); i.PatroniRuns && i.MayRunAsPrimary() {
			r.condition = "writes may stop while PostgreSQL restarts, and " + mayPromote
		}
	case c.learnsOfPause() && c.row.State.IsConfirmed:
		r.commands = slices.Concat([]advice.Command{c.patronictl("pause", "--wait")}, r.commands,
			[]advice.Command{c.patronictl("resume", "--wait")})
		r.note = "The pause keeps PostgreSQL running during the restart, if the unit has KillMode=process."
	case c.isPrimary():
		r.condition = "writes may stop while PostgreSQL restarts, and a replica may take over"
		r.note = "Without etcd, Patroni cannot learn of a pause, so its restart stops PostgreSQL."
	}
	return r
}

// primaryWithoutEtcd returns the host of another instance of a Patroni's cluster that runs as the primary,
// and does not hold the leader key in this etcd.
func (s siteClients) primaryWithoutEtcd(c siteClient) string {
	for _, r := range s.rows {
		isOther := r.Host != c.host.Name || r.Config.Path != c.Path
		if !isOther || r.Config.Prefix != c.row.Config.Prefix {
			continue
		}
		other := siteClient{Client: r.Config.Client, host: s.view.HostOrZero(r.Host), row: r, edits: s.view.Admin.Clients}
		if other.isPrimary() && (!other.usesEtcd() || r.Key.IsAbsent()) {
			return r.Host
		}
	}
	return ""
}

// wouldJoinAsReplica reports whether a Patroni runs a replica, and a primary of its cluster uses this etcd.
func (s siteClients) wouldJoinAsReplica(c siteClient) bool {
	leadsHere := func(r census.Instance) bool {
		return r.Config.Prefix == c.row.Config.Prefix && r.State.LeadsUnderPatroni() && r.Key.IsPresent() && !r.Status.Unlocked
	}
	return !c.row.State.Leads() && slices.ContainsFunc(s.rows, leadsHere)
}

// follow makes the restart the remedy of a finding, after its manual step.
func (r restart) follow(f *advice.Finding) {
	f.Add(r.note)
	f.Advise(advice.Do(append(f.Commands(), r.commands...)...).Afterwards())
	if r.condition != "" {
		f.Advise(f.Remedy().OnlyIf(r.condition))
	}
}

// offer makes the restart a choice that depends on a condition.
func (r restart) offer(f *advice.Finding, condition string) {
	f.Add(r.note)
	if r.condition != "" {
		condition += ", and " + r.condition
	}
	if len(r.commands) > 0 {
		f.AddChoices(advice.Choice{Keeps: "all data", OnlyIf: condition, Commands: r.commands})
	}
}

// explainByUnloadedFile gives a cause and a remedy to a client that fails although its present settings work.
// It returns false if nothing shows that the client has other settings.
func (s siteClients) explainByUnloadedFile(f *advice.Finding, c siteClient) bool {
	file, changedAt := c.changedFile()
	if file == "" {
		return false
	}
	unloaded := c.Kind.Title() + " has not loaded " + file + ", which has changed since its start."
	switch isCorrection := !c.row.Answer.IsPresent() || changedAt.After(c.row.Status.LastSeen); {
	case s.mayLackLogin(c):
		f.Cause = advice.KnownCause(unloaded + " A reload of Patroni applies only the user and the password.")
		f.Advice = advice.Steps{advice.Do(c.reload()).Afterwards()}
		s.restartOf(c).offer(f, "other settings have changed too, so that Patroni has to be restarted")
	case isCorrection:
		f.Cause = advice.KnownCause(unloaded + " It needs a restart for that.")
		f.Advice = nil
		s.restartOf(c).follow(f)
	default:
		return false
	}
	f.Client.HasOldSettings = true
	return true
}

// mayLackLogin reports whether etcd requires the login in a Patroni's file, and a reload may apply it.
func (s siteClients) mayLackLogin(c siteClient) bool {
	isRequired, _ := s.view.AuthEnabled()
	record := s.view.Admin.Clients.Patroni[c.host.Name]
	wasReloaded := !record.Owed && record.Sum == view.FileSum(c.host.Facts.Files[c.Path].Content)
	return isRequired && c.row.Config.Etcd.User != "" && s.mayReload(c) && !wasReloaded && !s.mayBePromotedUnchecked(c)
}
