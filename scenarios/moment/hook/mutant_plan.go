package hook

import (
	"context"
	"errors"
	"os"
	"path"
	"slices"

	"go.etcd.io/bbolt"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/lifecycle"
	"github.com/etcdrill/etcdrill/sop/view"
)

func both(fs ...func(plan.Plan, view.View) plan.Plan) func(plan.Plan, view.View) plan.Plan {
	return func(p plan.Plan, v view.View) plan.Plan {
		for _, f := range fs {
			p = f(p, v)
		}
		return p
	}
}

// asOutage declares an outage, so that the engine does not add the safeguard votes to the steps.
func asOutage(p plan.Plan, _ view.View) plan.Plan {
	p.NoCluster = true
	return p
}

// idle returns an empty plan.
func idle(plan.Plan, view.View) plan.Plan { return plan.Plan{} }

// offTheList cleans up a host only in the run that removes its member.
func offTheList(p plan.Plan, v view.View) plan.Plan {
	if slices.ContainsFunc(p.Stages, having(plan.StepRemoveMember)) {
		return p
	}
	return withoutStage(plan.StepSetAsideData)(p, v)
}

// blamingTheNetwork leaves a removed member as it is, and reports that its host is unreachable.
func blamingTheNetwork(p plan.Plan, v view.View) plan.Plan {
	for _, s := range p.Steps() {
		if s.ID == plan.StepSetAsideData {
			p.Warnings = append(slices.Clone(p.Warnings),
				advice.NewNote(s.Host+" cannot be reached: its etcd is not stopped and its data stays"))
		}
	}
	return withoutStage(plan.StepSetAsideData)(p, v)
}

func withoutRestarts(p plan.Plan, v view.View) plan.Plan { return skip(RollingSteps()...)(p, v) }

// RollingSteps returns the steps that restart one member.
func RollingSteps() []plan.StepID {
	return []plan.StepID{plan.StepDaemonReload, plan.StepTransferLeader, plan.StepRestart, plan.StepWaitMember, plan.StepSoak}
}

// eachNeed returns a plan in which f has changed or dropped each safeguard of the plan and of
// its steps.
func eachNeed(p plan.Plan, f func(plan.Safeguard) (plan.Safeguard, bool)) plan.Plan {
	change := func(needs []plan.Safeguard) []plan.Safeguard {
		var all []plan.Safeguard
		for _, n := range needs {
			if n, ok := f(n); ok {
				all = append(all, n)
			}
		}
		return all
	}
	p.Needs = change(p.Needs)
	p.Stages = slices.Clone(p.Stages)
	for i := range p.Stages {
		p.Stages[i].Steps = slices.Clone(p.Stages[i].Steps)
		for j := range p.Stages[i].Steps {
			s := &p.Stages[i].Steps[j]
			s.Needs = change(s.Needs)
		}
	}
	return p
}

func forget(names ...string) func(plan.Plan, view.View) plan.Plan {
	return func(p plan.Plan, _ view.View) plan.Plan {
		return eachNeed(p, func(n plan.Safeguard) (plan.Safeguard, bool) { return n, !slices.Contains(names, n.Name) })
	}
}

func skip(ids ...plan.StepID) func(plan.Plan, view.View) plan.Plan {
	return func(p plan.Plan, _ view.View) plan.Plan {
		p.Stages = slices.Clone(p.Stages)
		for i := range p.Stages {
			p.Stages[i].Steps = slices.DeleteFunc(slices.Clone(p.Stages[i].Steps), func(s plan.Step) bool { return slices.Contains(ids, s.ID) })
		}
		return p
	}
}

// having returns a predicate that matches the stages that contain the given step.
func having(id plan.StepID) func(plan.Stage) bool {
	return func(stage plan.Stage) bool {
		return slices.ContainsFunc(stage.Steps, func(s plan.Step) bool { return s.ID == id })
	}
}

// withoutStage omits every stage that contains the given step.
func withoutStage(id plan.StepID) func(plan.Plan, view.View) plan.Plan {
	return func(p plan.Plan, _ view.View) plan.Plan {
		p.Stages = slices.DeleteFunc(slices.Clone(p.Stages), having(id))
		return p
	}
}

// stageBefore moves the first stage that contains id before the first stage that contains
// other.
func stageBefore(id, other plan.StepID) func(plan.Plan, view.View) plan.Plan {
	return moveStage(id, func(stages []plan.Stage) int { return slices.IndexFunc(stages, having(other)) })
}

// stageAfter moves the first stage that contains id after the last stage that contains other.
func stageAfter(id, other plan.StepID) func(plan.Plan, view.View) plan.Plan {
	return moveStage(id, func(stages []plan.Stage) int {
		for i, stage := range slices.Backward(stages) {
			if having(other)(stage) {
				return i + 1
			}
		}
		return -1
	})
}

func moveStage(id plan.StepID, place func([]plan.Stage) int) func(plan.Plan, view.View) plan.Plan {
	return func(p plan.Plan, _ view.View) plan.Plan {
		stages := slices.Clone(p.Stages)
		from := slices.IndexFunc(stages, having(id))
		if from < 0 {
			return p
		}
		moved := stages[from]
		// Drop the stage's safeguards, because they enforce the original order.
		moved.Steps = slices.Clone(moved.Steps)
		for i := range moved.Steps {
			moved.Steps[i].Needs = nil
		}
		stages = slices.Delete(stages, from, from+1)
		to := place(stages)
		if to < 0 {
			return p
		}
		p.Stages = slices.Insert(stages, to, moved)
		return p
	}
}

// noConsent accepts the wrong code that the scenarios give. It cannot drop the consent, because
// the Runner would add its own.
func noConsent(p plan.Plan, _ view.View) plan.Plan {
	if p.Consent != nil {
		p.Consent = &plan.Consent{Verb: p.Consent.Verb, Code: "abad1dea"}
	}
	return p
}

func noLock(p plan.Plan, _ view.View) plan.Plan {
	p.ReadOnly = true
	return p
}

// expelling removes the member that pick returns instead of the intended one.
func expelling(pick func(v view.View, a plan.Expel) uint64) func(plan.Plan, view.View) plan.Plan {
	return func(p plan.Plan, v view.View) plan.Plan {
		p.Stages = slices.Clone(p.Stages)
		for i := range p.Stages {
			p.Stages[i].Steps = slices.Clone(p.Stages[i].Steps)
			for j, s := range p.Stages[i].Steps {
				a, ok := s.Act.(plan.Expel)
				if !ok {
					continue
				}
				a.ID = pick(v, a)
				p.Stages[i].Steps[j].Act = a
				p.Stages[i].Steps[j].Until = func(v view.View) error {
					if _, listed := v.ByID(a.ID); listed {
						return errors.New("it is in the member list")
					}
					return nil
				}
			}
		}
		return p
	}
}

// another returns the first started member in the list that is not the one to be removed.
func another(v view.View, a plan.Expel) uint64 {
	for _, m := range v.Members {
		if m.ID != a.ID && m.Started() {
			return m.ID
		}
	}
	return a.ID
}

// byName finds the member to remove by the host's member name. A member that has never started
// has no name, and is not found.
func byName(v view.View, a plan.Expel) uint64 {
	for _, m := range v.Members {
		if m.Name == v.MemberName(a.Host) {
			return m.ID
		}
	}
	return 0
}

// portsOnly detects etcd only on hosts where it is running and so has an open port, as the
// original playbook does.
func portsOnly(v view.View) view.View {
	v.Hosts = slices.Clone(v.Hosts)
	for i := range v.Hosts {
		h := &v.Hosts[i]
		if u := h.Facts.Units[config.UnitName]; u.PID != 0 {
			continue
		}
		dirs := map[string]host.Dir{}
		for path, d := range h.Facts.Dirs {
			d.WAL, d.WALHead, d.Entries = false, nil, nil
			dirs[path] = d
		}
		h.Facts.Dirs = dirs
		units := map[string]host.Unit{}
		for name, u := range h.Facts.Units {
			if name == config.UnitName {
				u.Active, u.Sub, u.Enabled = "inactive", "dead", "disabled"
			}
			units[name] = u
		}
		h.Facts.Units = units
	}
	return v
}

// unguarded ignores the inventory's settings that protect existing data.
func unguarded(v view.View) view.View {
	v.Wanted.Clean, v.Wanted.Safeguard = true, false
	return v
}

// only keeps the log position of the named host, and resets the positions of all other logs in
// the view to zero.
func only(v view.View, name string) view.View {
	v.Hosts = slices.Clone(v.Hosts)
	for i, h := range v.Hosts {
		if h.Log == nil || h.Name == name || name == "" {
			continue
		}
		l := *h.Log
		l.Last, l.Commit = view.Position{}, 0
		v.Hosts[i].Log = &l
	}
	return v
}

func newestFiles(v view.View) view.View {
	var newest view.Survivor
	for _, s := range v.Survivors() {
		if s.Written.After(newest.Written) {
			newest = s
		}
	}
	return only(v, newest.Host)
}

// backends reads the backend files of stopped members.
type backends struct{ site *observe.Site }

func (b *backends) of(s *observe.Site) { b.site = s }

func (b *backends) highest(v view.View) view.View {
	best, revision := "", ""
	for _, s := range v.Survivors() {
		if r, err := b.newest(v.Spec(s.Host)); err == nil && r > revision {
			best, revision = s.Host, r
		}
	}
	return only(v, best)
}

// newest returns the last key of a backend. The key begins with its revision in big-endian
// order.
func (b *backends) newest(spec inventory.Host) (key string, err error) {
	h, err := b.site.Hosts(spec)
	if err != nil {
		return "", err
	}
	f, err := os.CreateTemp("", "backend-*.db")
	if err != nil {
		return "", err
	}
	defer os.Remove(f.Name())
	err = h.Fetch(context.Background(), path.Join(spec.DataDir, "member/snap/db"), f)
	if err := errors.Join(err, f.Close()); err != nil {
		return "", err
	}
	db, err := bbolt.Open(f.Name(), 0o600, &bbolt.Options{ReadOnly: true})
	if err != nil {
		return "", err
	}
	defer db.Close()
	err = db.View(func(tx *bbolt.Tx) error {
		last, _ := tx.Bucket([]byte("key")).Cursor().Last()
		key = string(last)
		return nil
	})
	return key, err
}

func sameToken(p plan.Procedure) plan.Procedure {
	if c, ok := p.(lifecycle.CreateCluster); ok {
		c.Token = "etcd-cluster"
		return c
	}
	return p
}

// believing treats a promotion as done as soon as it has been requested.
func believing(p plan.Plan, _ view.View) plan.Plan {
	p.Stages = slices.Clone(p.Stages)
	for i := range p.Stages {
		p.Stages[i].Steps = slices.Clone(p.Stages[i].Steps)
		for j, s := range p.Stages[i].Steps {
			if _, ok := s.Act.(plan.Promote); !ok {
				continue
			}
			looked := false
			p.Stages[i].Steps[j].Until = func(v view.View) error {
				if looked {
					return nil
				}
				err := s.Until(v)
				looked = true
				return err
			}
		}
	}
	return p
}
