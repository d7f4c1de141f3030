package clientadvice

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

// A SiteClient is a Patroni or a vip-manager on its host.
type SiteClient struct {
	clients.Client
	edits   view.ClientRecord
	Host    view.HostView
	Row     census.Instance // zero for vip-manager
	Results ClientResults
}

// SiteClients finds the clients of a View, and how to make them load their files.
type SiteClients struct {
	view     view.View
	Rows     []census.Instance
	byFile   map[ClientFile]census.Instance
	byPrefix map[string][]census.Instance
	results  func() map[ClientFile]ClientResults
}

// ClientsOf returns the clients of a site. It reads each of them only when that is needed.
func ClientsOf(v view.View) SiteClients {
	results := sync.OnceValue(func() map[ClientFile]ClientResults {
		byFile := map[ClientFile]ClientResults{}
		for _, r := range ProbesByClient(v) {
			byFile[FileOf(r[0])] = r
		}
		return byFile
	})
	s := SiteClients{view: v, Rows: census.Instances(v), results: results}
	s.byFile = map[ClientFile]census.Instance{}
	s.byPrefix = map[string][]census.Instance{}
	for _, r := range s.Rows {
		file := ClientFile{r.Host, r.Config.Path}
		if _, isKnown := s.byFile[file]; !isKnown {
			s.byFile[file] = r
		}
		s.byPrefix[r.Config.Prefix] = append(s.byPrefix[r.Config.Prefix], r)
	}
	return s
}

// WithFile returns the client that reads a file on a host.
func (s SiteClients) WithFile(name, file string) SiteClient {
	c := SiteClient{edits: s.view.Admin.Clients, Host: s.view.HostOrZero(name), Results: s.results()[ClientFile{name, file}]}
	for _, found := range slices.Concat(c.Host.FoundClients, StartedClients(c.Host)) {
		if found.Path == file && c.Path == "" {
			c.Client = found
		}
	}
	c.Row = s.byFile[ClientFile{name, file}]
	return c
}

// Subject names the client in a finding.
func (c SiteClient) Subject() advice.Client { return advice.Client{Name: c.Kind.Title(), File: c.Path} }

// ChangedFile returns the source of the client's settings that has changed last, if that was after its start.
func (c SiteClient) ChangedFile() (file string, at time.Time) {
	facts := c.Host.Facts
	unit := facts.Units[c.Unit]
	for _, name := range slices.Concat(c.Files(facts), unit.EnvFiles, []string{unit.Path}, unit.DropIns) {
		changed := c.edits.SettingsChangedAt(c.Host, name)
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
func (c SiteClient) usesEtcd() bool {
	return c.Row.Answer.IsPresent() && ConfirmsAccess(c.Host, c.Row.Status) && !c.isInFailsafeMode()
}

// learnsOfPause is false for a Patroni that works with other keys than those that its file names.
func (c SiteClient) learnsOfPause() bool { return c.usesEtcd() && !c.Row.Key.IsAbsent() }

func (c SiteClient) isInFailsafeMode() bool { return c.isPrimary() && c.Row.Status.Failsafe }

func (c SiteClient) isPrimary() bool { return c.Row.State.LeadsUnderPatroni() }

// mayReload reports whether a reload makes a Patroni use the login in its file, and cannot promote it too early.
func (s SiteClients) mayReload(c SiteClient) bool {
	appliesLogin := c.Row.Answer.IsPresent() && !c.Row.Config.HasOldLoginVariables(c.Host.Facts)
	return appliesLogin && !s.needsPause(c)
}

// Systemctl returns the command that applies a verb to the client's unit.
func (c SiteClient) Systemctl(verb string) advice.Command {
	command := advice.RunOnHost(c.Host.Name, shell.Join("systemctl", verb, c.Unit))
	if c.Kind == clients.Patroni && verb != "reload" {
		return command.Interrupting(c.Path)
	}
	return command
}

// StartCommand starts or restarts a client.
func (s SiteClients) StartCommand(c SiteClient, verb host.Verb) advice.Command {
	if c.Kind != clients.Patroni {
		return c.Systemctl(string(verb))
	}
	return recovery.StartPatroni(s.view, recovery.ReadInstance(s.view, c.Host, c.Patroni(c.Host.Facts)), verb)
}

// EditFile is the command for a repair that is only an edit.
func EditFile(host, file string) advice.Command {
	return advice.RunOnHost(host, shell.Join("vi", file))
}

// Reload sends the signal itself if the unit is known to have no command for that.
func (c SiteClient) Reload() advice.Command {
	facts := c.Host.Facts
	if c.MayReload(facts) {
		return c.Systemctl("reload")
	}
	return advice.RunOnHost(c.Host.Name, fmt.Sprint("kill -HUP ", c.MainPID(facts)))
}

// unitStopsPostgres reports whether systemd is known to stop PostgreSQL together with Patroni, even during a pause.
func (c SiteClient) unitStopsPostgres() bool {
	return slices.Contains([]string{"control-group", "mixed"}, c.Host.Facts.Units[c.Unit].KillMode)
}

const mayPromote = "no other instance has newer data than the first, since that one may be promoted"

// A restart makes a client load all its settings.
type restart struct {
	commands  []advice.Command // empty if it has no unit
	Note      string
	condition string // what has to be true first; empty if the restart stops no writes
}

// RestartOf pauses a Patroni that can learn of a pause, so that its PostgreSQL keeps running.
func (s SiteClients) RestartOf(c SiteClient) (r restart) {
	if s.restartMustWait(c) {
		return restart{Note: "Do not restart " + c.Kind.Title() + " yet: status advises that once the members accept its files."}
	}
	if c.Unit == "" {
		return restart{Note: "Restart it in the way in which it was started."}
	}
	needsPause := s.needsPause(c)
	if c.IsHeld() || (needsPause && !s.restartMayStopWrites(c)) { // see pauseDuringRepairs
		return restart{commands: []advice.Command{StartCluster()}}
	}
	if c.Host.Facts.Units[c.Unit].Stale {
		r.commands = []advice.Command{advice.RunOnHost(c.Host.Name, "systemctl daemon-reload")}
	}
	r.commands = append(r.commands, s.StartCommand(c, host.Restart))
	switch primary := s.primaryWithoutEtcd(c); {
	case c.Kind != clients.Patroni:
	case primary != "":
		r.condition = "the Patroni of the primary on " + primary + " uses this etcd again"
		r.Note = "Until the primary's Patroni uses this etcd, a restart of another one can demote it, or make a second primary."
	case c.isPrimary() && c.unitStopsPostgres():
		r.condition = "the primary may stop, and a replica may take over"
		r.Note = c.Unit + " lacks KillMode=process, so its restart stops PostgreSQL even during a pause."
	case c.Row.Status.Paused:
	case needsPause:
		r.condition = "writes may stop while PostgreSQL restarts"
	case s.mayBePromotedUnchecked(c):
		r.condition = mayPromote
		if i := s.instanceOf(c); i.PatroniRuns && i.MayRunAsPrimary() {
			r.condition = "writes may stop while PostgreSQL restarts, and " + mayPromote
		}
	case c.learnsOfPause() && c.Row.State.IsConfirmed:
		r.commands = slices.Concat([]advice.Command{c.patronictl("pause", "--wait")}, r.commands,
			[]advice.Command{c.patronictl("resume", "--wait")})
		r.Note = "The pause keeps PostgreSQL running during the restart, if the unit has KillMode=process."
	case c.isPrimary():
		r.condition = "writes may stop while PostgreSQL restarts, and a replica may take over"
		r.Note = "Without etcd, Patroni cannot learn of a pause, so its restart stops PostgreSQL."
	}
	return r
}

// primaryWithoutEtcd returns the host of another instance of a Patroni's cluster that runs as the primary,
// and does not hold the leader key in this etcd.
func (s SiteClients) primaryWithoutEtcd(c SiteClient) string {
	for _, r := range s.Rows {
		isOther := r.Host != c.Host.Name || r.Config.Path != c.Path
		if !isOther || r.Config.Prefix != c.Row.Config.Prefix {
			continue
		}
		other := SiteClient{Client: r.Config.Client, Host: s.view.HostOrZero(r.Host), Row: r, edits: s.view.Admin.Clients}
		if other.isPrimary() && (!other.usesEtcd() || r.Key.IsAbsent()) {
			return r.Host
		}
	}
	return ""
}

// wouldJoinAsReplica reports whether a Patroni runs a replica, and a primary of its cluster uses this etcd.
func (s SiteClients) wouldJoinAsReplica(c SiteClient) bool {
	leadsHere := func(r census.Instance) bool {
		return r.Config.Prefix == c.Row.Config.Prefix && r.State.LeadsUnderPatroni() && r.Key.IsPresent() && !r.Status.Unlocked
	}
	return !c.Row.State.Leads() && slices.ContainsFunc(s.Rows, leadsHere)
}

// follow makes the restart the remedy of a finding, after its manual step.
func (r restart) follow(f *advice.Finding) {
	f.Add(r.Note)
	f.Advise(advice.Do(append(f.Commands(), r.commands...)...).Afterwards())
	if r.condition != "" {
		f.Advise(f.Remedy().OnlyIf(r.condition))
	}
}

// Offer makes the restart a choice that depends on a condition.
func (r restart) Offer(f *advice.Finding, condition string) {
	f.Add(r.Note)
	if r.condition != "" {
		condition += ", and " + r.condition
	}
	if len(r.commands) > 0 {
		f.AddChoices(advice.Choice{Keeps: "all data", OnlyIf: condition, Commands: r.commands})
	}
}

// explainByUnloadedFile gives a cause and a remedy to a client that fails although its present settings work.
// It returns false if nothing shows that the client has other settings.
func (s SiteClients) explainByUnloadedFile(f *advice.Finding, c SiteClient) bool {
	file, changedAt := c.ChangedFile()
	if file == "" {
		return false
	}
	unloaded := c.Kind.Title() + " has not loaded " + file + ", which has changed since its start."
	switch isCorrection := !c.Row.Answer.IsPresent() || changedAt.After(c.Row.Status.LastSeen); {
	case s.mayLackLogin(c):
		f.Cause = advice.KnownCause(unloaded + " A reload of Patroni applies only the user and the password.")
		f.Advice = advice.Steps{advice.Do(c.Reload()).Afterwards()}
		s.RestartOf(c).Offer(f, "other settings have changed too, so that Patroni has to be restarted")
	case isCorrection:
		f.Cause = advice.KnownCause(unloaded + " It needs a restart for that.")
		f.Advice = nil
		s.RestartOf(c).follow(f)
	default:
		return false
	}
	f.Client.HasOldSettings = true
	return true
}

// mayLackLogin reports whether etcd requires the login in a Patroni's file, and a reload may apply it.
func (s SiteClients) mayLackLogin(c SiteClient) bool {
	isRequired, _ := s.view.AuthEnabled()
	record := s.view.Admin.Clients.Patroni[c.Host.Name]
	wasReloaded := !record.Owed && record.Sum == view.FileSum(c.Host.Facts.Files[c.Path].Content)
	return isRequired && c.Row.Config.Etcd.User != "" && s.mayReload(c) && !wasReloaded && !s.mayBePromotedUnchecked(c)
}
