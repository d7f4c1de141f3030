package life_test

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/reconcile"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/status/diagnose"
	"github.com/etcdrill/etcdrill/sop/testdata/incident"
	"github.com/etcdrill/etcdrill/sop/view"
)

// After a success, status finds only what the run has announced, and apply finds nothing that the user has
// not changed. status agrees with the world too.

const (
	honestStatus  demand = "status -check is wrong"
	honestSuccess demand = "a command has succeeded, and the site does not agree"
	worksIfSound  demand = "a command fails on a healthy site"
)

// accord is what this law remembers.
type accord struct {
	isClean     bool // status has passed, and since then every command has succeeded, and nothing was damaged
	hasEdits    bool // somebody has edited the inventory or a setting, and apply has not run since
	isContinued bool // an earlier run was killed or has failed, and status has not passed since
}

func (s *life) watchAgreement(o *outcome) (check func()) {
	wasClean := s.isClean
	return func() {
		isRefusal := errors.Is(o.err, plan.ErrRefused) || errors.Is(o.err, plan.ErrUsage)
		switch {
		case o.err == nil:
		case isRefusal && !o.result.Changed:
			return
		case wasClean && !o.wasKilled:
			s.violates(worksIfSound, "%s: %v", o.Target, o.err)
			fallthrough
		default:
			s.isClean, s.isContinued = false, true
			return
		}
		if o.Calls(advice.TargetApply) && !o.hasOption("resume", "abandon") {
			s.judgeVariables()
			s.hasEdits = false
		}
		if wasClean {
			s.judgeSuccess(o)
		}
	}
}

// judgeSuccess is for a command that has begun on a healthy site.
func (s *life) judgeSuccess(o *outcome) {
	found := fake.Due(s.examine(true))
	s.isClean = len(found) == 0
	isAnnouncement := func(r journal.Record) bool { return r.FollowUp }
	leavesWork := o.Calls(advice.TargetStopMember, advice.TargetStopCluster, advice.TargetPausePatroni, advice.TargetDestroyCluster,
		advice.TargetPurgeCluster) || o.hasOption("inventory", "") || slices.ContainsFunc(o.op.Records, isAnnouncement)
	switch {
	case leavesWork || s.hasEdits:
		s.hasEdits = s.hasEdits || o.hasOption("inventory", "")
	case !s.isClean:
		s.violates(honestSuccess, "after %s, status reports %s: %s", o.Target, found[0].Rule.ID, found[0].Message)
	case o.result.Changed:
		if differences := s.differences(); differences != "" && !s.contradictsInventory(o) {
			s.violates(honestSuccess, "after %s, apply finds: %s", o.Target, differences)
		}
	}
}

// contradictsInventory reports whether a command was asked for something else than the inventory has.
func (s *life) contradictsInventory(o *outcome) bool {
	hasOtherVersion := o.Calls(advice.TargetUpgrade) && s.variables["etcd_version"] != ""
	s.hasEdits = hasOtherVersion || o.hasOption("auth", "false")
	return s.hasEdits
}

// differences returns what apply -plan -check would fail for.
func (s *life) differences() string {
	r := request{Command: advice.Run(advice.TargetApply)}
	op := s.operator(r)
	defer op.Site.Close()
	p, err := s.buildProcedure(op, r)
	require.NoError(s.T, err)
	if _, err := op.Runner.Preflight(s.T.Context(), p); err != nil {
		return err.Error()
	}
	var texts []string
	for _, f := range p.(reconcile.Procedure).Forecasts() {
		texts = append(texts, f.Text())
	}
	if s.installed == nil || s.installed.OwnTuning == nil {
		for _, d := range p.(reconcile.Procedure).Drifts() {
			texts = append(texts, d.Text)
		}
	}
	return strings.Join(texts, "; ")
}

// judgeVariables requires that the running members are as the inventory says.
func (s *life) judgeVariables() {
	if f := s.faults(); f.visible != "" && s.suspended == nil {
		s.violates(honestSuccess, "after apply, %s", f.visible)
	}
	for _, c := range s.ours() {
		for _, p := range c.Procs {
			for variable, found := range map[string]string{
				"etcd_version":          p.Version,
				"etcd_election_timeout": strconv.Itoa(p.Conf.ElectionMs),
				"etcd_port":             strconv.Itoa(view.EndpointPort(p.Conf.ClientURL)),
				"etcd_data":             p.Conf.DataDir,
			} {
				if wanted := s.variables[variable]; wanted != "" && wanted != found {
					s.violates(honestSuccess, "after apply, %s has %s for %s: %s", p.M.Name, found, variable, wanted)
				}
			}
		}
	}
}

// faults describes what is wrong with the world. All fields are empty for a healthy cluster.
type faults struct {
	visible  string // status must report it
	hidden   string // it threatens data, but status may be unable to see it
	harmless string // it does not threaten data or the quorum
}

func (s *life) faults() (f faults) {
	serving, listed := s.ours(), s.listed()
	if len(serving) != 1 {
		return faults{visible: fmt.Sprint(len(serving), " clusters serve")}
	}
	c := serving[0]
	if len(c.Members) != len(listed) {
		return faults{visible: "the inventory differs from the member list"}
	}
	keys := keysOf(c.Procs[c.Leader].Data.Writes)
	for id, e := range c.Members {
		m := s.World.Machines[view.HostOfURL(e.PeerURL)]
		conf, err := m.Configured()
		endpoints := m.Text(config.EnvPath)
		switch {
		case !s.inSight(m) || e.Learner || !c.Connected(id) || !m.Proc.Ready:
			return faults{visible: m.Name + " is not a working voter"}
		case keysOf(m.Proc.Data.Writes) != keys:
			return faults{visible: m.Name + " has other data than the leader"}
		case err != nil || m.Files[view.BackendPath(conf.DataDir)] == nil || s.walOn(m) != nil && s.walOn(m).Damaged:
			if f.hidden = m.Name + " would not come back from a restart"; s.Root {
				return faults{visible: f.hidden}
			}
		case slices.ContainsFunc(fake.Hosts, func(h string) bool {
			member := slices.Contains(listed, h)
			return strings.Contains(fmt.Sprint(conf.Initial), h) != member || endpoints != "" && strings.Contains(endpoints, h) != member
		}):
			f.harmless = m.Name + " has an outdated list of members"
		case m.Known != m.UnitFiles():
			f.harmless = "systemd on " + m.Name + " has not loaded the changed unit"
		}
	}
	if keys|s.givenUp != s.allWrites() {
		f.hidden = "the cluster has lost writes"
	}
	for _, pg := range s.databases {
		if pg.Leader == "" {
			f.hidden = pg.Name + " has no primary"
		}
	}
	if len(c.Alarms) > 0 {
		return faults{visible: "an alarm is raised"}
	}
	if s.skipped {
		f.harmless = "the update of a host is pending"
	}
	return f
}

// judgeStatus compares the findings that fail status -check with the world.
func (s *life) judgeStatus(found []diagnose.Diagnosed) {
	critical := slices.IndexFunc(found, func(d diagnose.Diagnosed) bool { return d.Severity == advice.SeverityCritical })
	switch f := s.faults(); {
	case len(found) == 0 && f.visible != "":
		s.violates(honestStatus, "it passes, but %s", f.visible)
	case len(found) == 1 && found[0].Rule.ID == "old-cluster" && critical < 0 && s.hasLeftoverMember():
	case len(found) > 0 && f == faults{} && s.hasOtherCause():
	case len(found) > 0 && f == faults{}:
		s.violates(honestStatus, "it reports %s on a healthy cluster", found[0].Rule.ID)
	case critical >= 0 && f.visible+f.hidden == "" && !s.hasOtherCause():
		s.violates(honestStatus, "it calls %s critical, but only %s", found[critical].Rule.ID, f.harmless)
	}
}

// hasOtherCause reports whether a life has given status a reason that is not in the state of the members. Those
// findings are judged by their advice.
func (s *life) hasOtherCause() bool {
	isLongLife := slices.ContainsFunc(s.Events, func(e incident.Event) bool { return !e.Kind.IsOfIncidents() })
	return (isLongLife || s.Patroni || s.Auth || s.AuthByHand) && !s.isClean
}

// hasLeftoverMember reports whether a host outside the inventory still has the configuration and the WAL of a member.
func (s *life) hasLeftoverMember() bool {
	for _, m := range s.World.Machines {
		_, unconfigured := m.Configured()
		if unconfigured == nil && s.walOn(m) != nil && !slices.Contains(s.listed(), m.Name) {
			return true
		}
	}
	return false
}
