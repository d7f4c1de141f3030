package rehearse

import (
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/sop/capture"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/target"
)

// A planComparison compares the changes of production's plan with those of the twin's. Hosts have
// production's names.
type planComparison struct {
	hosts []capture.Host // production's
	inLab func(string) string
	// databases are the hosts whose client files the lab leaves to its own PostgreSQL.
	databases    []string
	postgresRuns bool
	// isList is set for a runbook. Its twin has a history of its own, so either side may have nothing to compact.
	isList bool
	// notCaptured is Capture.Unknown, and lackedDiagnoses names the diagnoses that only production has.
	notCaptured, lackedDiagnoses []string
}

// A planDifference is the result of a planComparison.
type planDifference struct {
	onlyProduction, onlyTwin []change
	// These are the known limits of the lab: production's steps that it cannot run, the backups of
	// files that the twin does not need, and the settings that a new member would inherit, and that the
	// capture does not have.
	stepsLeftOut    []plan.StepRecord
	backupsLeftOut  []plan.StepRecord
	settingsLeftOut []string
}

func (c planComparison) compare(production, twin plan.PlanRecord) (d planDifference) {
	var wanted, planned, backups []change
	for _, s := range openSteps(twin) {
		h := c.host(s.Host)
		needsPatroni := actsOnRunningClient(s) && !c.postgresRuns
		switch {
		case result.BacksUpFile(s.ID):
			backups = append(backups, changesOf(s, strings.Clone)...)
		case needsPatroni, c.isList && compacts(s), followsPrimary(s), stopsByChance(s, h), c.onlyLabHasClient(s, h), c.hasDirectory(production, s):
		default:
			planned = append(planned, changesOf(s, strings.Clone)...)
		}
	}
	for _, s := range openSteps(production) {
		switch {
		case stopsByChance(s, c.host(c.inLab(s.Host))), followsPrimary(s) && (c.canRun(s) || !c.hasPatroni(s.Host)):
		case c.isList && compacts(s):
			if !slices.ContainsFunc(openSteps(twin), compacts) {
				d.stepsLeftOut = append(d.stepsLeftOut, s)
			}
		case result.BacksUpFile(s.ID):
			if len(changesWithout(changesOf(s, c.inLab), backups)) > 0 {
				d.backupsLeftOut = append(d.backupsLeftOut, s)
			}
		case c.canRun(s):
			wanted = append(wanted, changesOf(s, c.inLab)...)
		default:
			d.stepsLeftOut = append(d.stepsLeftOut, s)
		}
	}
	d.onlyTwin = changesWithout(planned, wanted)
	for _, missing := range changesWithout(wanted, planned) {
		switch {
		case !c.isInherited(missing):
			d.onlyProduction = append(d.onlyProduction, missing)
		case !slices.Contains(d.settingsLeftOut, missing.setting):
			d.settingsLeftOut = append(d.settingsLeftOut, missing.setting)
		}
	}
	return d
}

// isInherited reports whether a new member gets a setting that the other members have, and the capture does not.
func (c planComparison) isInherited(missing change) bool {
	return missing.role == plan.StepWriteConfig && slices.Contains(c.notCaptured, capture.LeftOut("the setting "+missing.setting))
}

// actsOnRunningClient reports whether a step needs a running Patroni or vip-manager.
func actsOnRunningClient(s plan.StepRecord) bool {
	step, isOnClient := result.ClientStepOf(s.ID)
	return !step.EditsFile && (isOnClient || s.ForClient != "" || s.PostgresCluster != "")
}

// canRun reports whether the lab has what a step of production acts on.
func (c planComparison) canRun(s plan.StepRecord) bool {
	step, _ := result.ClientStepOf(s.ID)
	switch {
	case slices.Contains(c.databases, s.Host) && step.Client == "patronictl":
		return false
	case slices.Contains(c.databases, s.Host) && step.EditsFile:
		return c.postgresRuns
	case !actsOnRunningClient(s):
		return true
	}
	isOfLabsCluster := s.Host == "" || s.ForClient != "" || slices.Contains(c.databases, s.Host)
	return c.postgresRuns && isOfLabsCluster
}

// hasDirectory reports whether a step of the twin creates a directory that production's plan finds in
// place. A capture does not record empty directories, such as those that a package brings.
func (c planComparison) hasDirectory(production plan.PlanRecord, s plan.StepRecord) bool {
	return s.ID == plan.StepMakeDir && slices.ContainsFunc(production.Steps, func(p plan.StepRecord) bool {
		return p.Holds && p.Title == s.Title && c.inLab(p.Host) == s.Host
	})
}

// host returns production's host for a host of the lab, or the zero value.
func (c planComparison) host(inLab string) capture.Host {
	if i := slices.IndexFunc(c.hosts, func(h capture.Host) bool { return c.inLab(h.Name) == inLab }); i >= 0 {
		return c.hosts[i]
	}
	return capture.Host{}
}

// onlyLabHasClient reports whether a step of the twin acts on a client that comes with the lab's
// PostgreSQL, and that production's host does not have or does not run.
func (c planComparison) onlyLabHasClient(s plan.StepRecord, h capture.Host) bool {
	step, ok := result.ClientStepOf(s.ID)
	return ok && slices.Contains(c.databases, h.Name) && !slices.ContainsFunc(h.Clients, func(client capture.Client) bool {
		return client.Kind == step.Client && (client.Runs || step.EditsFile)
	})
}

func compacts(s plan.StepRecord) bool {
	return s.ID == plan.StepCompact || s.ID == plan.StepCompactAgain
}

// followsPrimary reports whether a step is needed only where a primary runs. The lab starts its primary on the host
// that the inventory names, and production's may have moved.
func followsPrimary(s plan.StepRecord) bool { return s.ID == target.SwitchOverStep }

// hasPatroni reports whether a host of production has a Patroni.
func (c planComparison) hasPatroni(name string) bool {
	isPatroni := func(client capture.Client) bool { return client.Kind == "patroni" }
	return slices.ContainsFunc(c.host(c.inLab(name)).Clients, isPatroni)
}

// stopsByChance reports whether a step stops a member that keeps crashing. That is needed only if
// the member happens to run.
func stopsByChance(s plan.StepRecord, h capture.Host) bool {
	return s.ID == plan.StepStop && (h.Service == capture.Failing || h.Service == capture.Starting)
}

// openSteps returns the steps that a plan has yet to take. Whether a backup is taken first is left
// out: it depends on the age of the last one, and changes no host. So is the removal of the record of
// a planned stop, which a twin does not have, and a restart of a member that an earlier step starts.
func openSteps(pl plan.PlanRecord) (open []plan.StepRecord) {
	for _, s := range pl.Steps {
		isBackup := s.ID == plan.StepSnapshot && !strings.HasPrefix(pl.Procedure, "snapshot ")
		startsIt := func(earlier plan.StepRecord) bool { return earlier.ID == plan.StepStart && earlier.Host == s.Host }
		isDecidedLater := s.ID == plan.StepRestart && slices.ContainsFunc(open, startsIt)
		if !s.Holds && !isBackup && !isDecidedLater && s.ID != plan.StepRecordStart {
			open = append(open, s)
		}
	}
	return open
}
