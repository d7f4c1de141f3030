package plan

import (
	"strings"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A mark says in the text of a plan whether a step will run.
type mark string

const (
	markPending mark = "-"
	markDone    mark = "="
	markUnknown mark = "?" // only root can check it
)

// A markedStep is a step with its mark.
type markedStep struct {
	Step
	mark mark
}

// markSteps returns the steps of each stage with their marks. A step that is satisfied now still
// counts as pending if an earlier pending step undoes it, as writing a file undoes its removal.
func markSteps(p Plan, v view.View) [][]markedStep {
	stages := make([][]markedStep, len(p.Stages))
	changed := hostStates{}
	for i, stage := range p.Stages {
		for _, s := range stage.Steps {
			m := markNow(s, v)
			switch {
			case m == markDone && changed.undo(s, v):
				m = markPending
			case changed.createdDirectoryOf(s, v):
				m = markDone
			}
			if m == markPending {
				changed.apply(s.Act, v)
			}
			stages[i] = append(stages[i], markedStep{s, m})
		}
	}
	return stages
}

// manualCommands returns what to type instead of the step. Unless the step has to create or correct
// a directory, its command leaves the owner and the mode of an existing one alone, as a run does.
func (s markedStep) manualCommands(v view.View) []string {
	if s.Act == nil {
		return nil
	}
	on, _ := s.Act.(On)
	if dir, ok := on.Act.(host.MakeDir); ok && s.mark != markPending {
		return []string{CommandOnHost(v, on.Host, shell.Sprintf("test -d %s || ", dir.Path)+shell.And(dir.Commands()...))}
	}
	return s.Act.ByHand(v)
}

func markNow(s Step, v view.View) mark {
	switch err := s.Until(v); {
	case err == nil:
		return markDone
	case IsHiddenError(err):
		return markUnknown
	}
	return markPending
}

// A hostProperty is something on a host that actions turn on or off.
type hostProperty struct {
	host string
	kind propertyKind
	name string // a path or a unit
}

type propertyKind int

const (
	fileExists propertyKind = iota
	directoryExists
	etcdRuns
	unitIsEnabled
	unitIsMasked
	unitFilesAreLoaded
	clusterIsNew // of no host
)

// hostStates are the properties that the pending steps so far have set.
type hostStates map[hostProperty]bool

// undo reports whether the earlier steps leave a step something to do.
func (h hostStates) undo(s Step, v view.View) bool {
	if s.Act == nil { // a wait applies to the member that has started since
		return h[hostProperty{host: s.Host, kind: etcdRuns}]
	}
	if s.ID == StepRestartVIPManager { // it still watches the old cluster
		return h[hostProperty{kind: clusterIsNew}]
	}
	property, wanted, known := propertySetBy(s.Act, v)
	state, changed := h[property]
	return known && changed && state != wanted
}

// createdDirectoryOf reports whether an earlier step creates the directory that a step would create.
func (h hostStates) createdDirectoryOf(s Step, v view.View) bool {
	dir, makes := EffectOf[MakesDir](s.Act, v)
	return makes && h[hostProperty{dir.Host, directoryExists, dir.Path}]
}

func (h hostStates) apply(a Act, v view.View) {
	if TraitsOfAction(a).CreatesCluster {
		h[hostProperty{kind: clusterIsNew}] = true
	}
	property, state, known := propertySetBy(a, v)
	if !known {
		return
	}
	h[property] = state
	if property.kind == fileExists && strings.Contains(property.name, "/systemd/") {
		h[hostProperty{host: property.host, kind: unitFilesAreLoaded}] = false
	}
}

// propertySetBy returns the property that an action sets, and its state afterwards.
func propertySetBy(a Act, v view.View) (property hostProperty, state, known bool) {
	if a == nil || HasEffect[Opaque](a, v) {
		return hostProperty{}, false, false
	}
	for _, effect := range a.Effects(v) {
		switch e := effect.(type) {
		case WritesFile:
			if editsOnly := e.Role == EndpointFile || e.Role == LoginFile || e.Role == RecordFile; !editsOnly {
				return hostProperty{e.Host, fileExists, e.Path}, true, true
			}
		case RemovesFile:
			return hostProperty{e.Host, fileExists, e.Path}, false, true
		case MakesDir:
			return hostProperty{e.Host, directoryExists, e.Path}, true, true
		case ChangesUnit:
			return propertyOfUnit(e)
		}
	}
	return hostProperty{}, false, false
}

func propertyOfUnit(e ChangesUnit) (property hostProperty, state, known bool) {
	switch e.Verb {
	case host.Start, host.Restart, host.Stop:
		return hostProperty{host: e.Host, kind: etcdRuns}, e.Starts(), e.IsEtcd
	case host.Enable, host.Disable:
		return hostProperty{e.Host, unitIsEnabled, e.Unit}, e.Verb == host.Enable, true
	case host.Mask, host.Unmask:
		return hostProperty{e.Host, unitIsMasked, e.Unit}, e.Verb == host.Mask, true
	case host.DaemonReload:
		return hostProperty{host: e.Host, kind: unitFilesAreLoaded}, true, true
	}
	return hostProperty{}, false, false
}
