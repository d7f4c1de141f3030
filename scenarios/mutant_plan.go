package scenarios

import (
	"context"
	"errors"
	"os"
	"path"
	"slices"

	"go.etcd.io/bbolt"

	"github.com/etcdrill/etcdrill/sop"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

func both(fs ...func(sop.Plan, sop.View) sop.Plan) func(sop.Plan, sop.View) sop.Plan {
	return func(p sop.Plan, v sop.View) sop.Plan {
		for _, f := range fs {
			p = f(p, v)
		}
		return p
	}
}

// idle finds nothing to do.
func idle(sop.Plan, sop.View) sop.Plan { return sop.Plan{} }

// offTheList clears a host only in the run that removes its member.
func offTheList(p sop.Plan, v sop.View) sop.Plan {
	if slices.ContainsFunc(p.Stages, having(sop.StepRemoveMember)) {
		return p
	}
	return withoutStage(sop.StepSetAsideData)(p, v)
}

// blamingTheNetwork leaves a removed member as it is, and reports that its host is unreachable.
func blamingTheNetwork(p sop.Plan, v sop.View) sop.Plan {
	for _, s := range p.Steps() {
		if s.ID == sop.StepSetAsideData {
			p.Warnings = append(slices.Clone(p.Warnings), s.Host+" cannot be reached: its etcd is not stopped and its data stays")
		}
	}
	return withoutStage(sop.StepSetAsideData)(p, v)
}

func withoutRestarts(p sop.Plan, v sop.View) sop.Plan { return skip(rollingSteps()...)(p, v) }

// eachNeed gives a plan with its safeguards, and those of its steps, changed or
// left out.
func eachNeed(p sop.Plan, f func(sop.Safeguard) (sop.Safeguard, bool)) sop.Plan {
	change := func(needs []sop.Safeguard) []sop.Safeguard {
		var all []sop.Safeguard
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

func forget(names ...string) func(sop.Plan, sop.View) sop.Plan {
	return func(p sop.Plan, _ sop.View) sop.Plan {
		return eachNeed(p, func(n sop.Safeguard) (sop.Safeguard, bool) { return n, !slices.Contains(names, n.Name) })
	}
}

func skip(ids ...sop.StepID) func(sop.Plan, sop.View) sop.Plan {
	return func(p sop.Plan, _ sop.View) sop.Plan {
		p.Stages = slices.Clone(p.Stages)
		for i := range p.Stages {
			p.Stages[i].Steps = slices.DeleteFunc(slices.Clone(p.Stages[i].Steps), func(s sop.Step) bool { return slices.Contains(ids, s.ID) })
		}
		return p
	}
}

// having identifies a stage by one of its steps.
func having(id sop.StepID) func(sop.Stage) bool {
	return func(stage sop.Stage) bool {
		return slices.ContainsFunc(stage.Steps, func(s sop.Step) bool { return s.ID == id })
	}
}

// withoutStage leaves out every stage that has a step.
func withoutStage(id sop.StepID) func(sop.Plan, sop.View) sop.Plan {
	return func(p sop.Plan, _ sop.View) sop.Plan {
		p.Stages = slices.DeleteFunc(slices.Clone(p.Stages), having(id))
		return p
	}
}

// stageBefore moves the first stage with one step to before the first with another.
func stageBefore(id, other sop.StepID) func(sop.Plan, sop.View) sop.Plan {
	return moveStage(id, func(stages []sop.Stage) int { return slices.IndexFunc(stages, having(other)) })
}

// stageAfter moves the first stage with one step to after the last with another.
func stageAfter(id, other sop.StepID) func(sop.Plan, sop.View) sop.Plan {
	return moveStage(id, func(stages []sop.Stage) int {
		for i, stage := range slices.Backward(stages) {
			if having(other)(stage) {
				return i + 1
			}
		}
		return -1
	})
}

func moveStage(id sop.StepID, place func([]sop.Stage) int) func(sop.Plan, sop.View) sop.Plan {
	return func(p sop.Plan, _ sop.View) sop.Plan {
		stages := slices.Clone(p.Stages)
		from := slices.IndexFunc(stages, having(id))
		if from < 0 {
			return p
		}
		moved := stages[from]
		// What it moves away from is what its own safeguards ask for.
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

func noConsent(p sop.Plan, _ sop.View) sop.Plan {
	p.Consent = nil
	return p
}

func noLock(p sop.Plan, _ sop.View) sop.Plan {
	p.ReadOnly = true
	return p
}

// expelling removes whom pick gives for the member that is to go.
func expelling(pick func(v sop.View, a sop.Expel) uint64) func(sop.Plan, sop.View) sop.Plan {
	return func(p sop.Plan, v sop.View) sop.Plan {
		p.Stages = slices.Clone(p.Stages)
		for i := range p.Stages {
			p.Stages[i].Steps = slices.Clone(p.Stages[i].Steps)
			for j, s := range p.Stages[i].Steps {
				a, ok := s.Act.(sop.Expel)
				if !ok {
					continue
				}
				a.ID = pick(v, a)
				p.Stages[i].Steps[j].Act = a
				p.Stages[i].Steps[j].Until = func(v sop.View) error {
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

// another is the member that stands first in the list of those that are not to go.
func another(v sop.View, a sop.Expel) uint64 {
	for _, m := range v.Members {
		if m.ID != a.ID && m.Started() {
			return m.ID
		}
	}
	return a.ID
}

// byName is the member that has the name of the one on the host. One that has never
// run has none.
func byName(v sop.View, a sop.Expel) uint64 {
	for _, m := range v.Members {
		if m.Name == v.MemberName(a.Host) {
			return m.ID
		}
	}
	return 0
}

// portsOnly sees etcd where a port is open, and nowhere else: as the original
// playbook does.
func portsOnly(v sop.View) sop.View {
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

// unguarded reads the inventory as if it protected nothing.
func unguarded(v sop.View) sop.View {
	v.Wanted.Clean, v.Wanted.Safeguard = true, false
	return v
}

// only leaves of the logs that were read one at its place: the others end at
// nothing.
func only(v sop.View, name string) sop.View {
	v.Hosts = slices.Clone(v.Hosts)
	for i, h := range v.Hosts {
		if h.Log == nil || h.Name == name || name == "" {
			continue
		}
		l := *h.Log
		l.Last, l.Commit = sop.Position{}, 0
		v.Hosts[i].Log = &l
	}
	return v
}

func newestFiles(v sop.View) sop.View {
	var newest sop.Survivor
	for _, s := range v.Survivors() {
		if s.Written.After(newest.Written) {
			newest = s
		}
	}
	return only(v, newest.Host)
}

// backends are those of stopped members, as they are on disk.
type backends struct{ site *sop.Site }

func (b *backends) of(s *sop.Site) { b.site = s }

func (b *backends) highest(v sop.View) sop.View {
	best, revision := "", ""
	for _, s := range v.Survivors() {
		if r, err := b.newest(v.Spec(s.Host)); err == nil && r > revision {
			best, revision = s.Host, r
		}
	}
	return only(v, best)
}

// newest is the last key of a backend: it begins with its revision, high byte first.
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
	return key, db.View(func(tx *bbolt.Tx) error {
		last, _ := tx.Bucket([]byte("key")).Cursor().Last()
		key = string(last)
		return nil
	})
}

func sameToken(p sop.Procedure) sop.Procedure {
	if c, ok := p.(sop.CreateCluster); ok {
		c.Token = "etcd-cluster"
		return c
	}
	return p
}

// believing takes a promotion for made once it was asked for.
func believing(p sop.Plan, _ sop.View) sop.Plan {
	p.Stages = slices.Clone(p.Stages)
	for i := range p.Stages {
		p.Stages[i].Steps = slices.Clone(p.Stages[i].Steps)
		for j, s := range p.Stages[i].Steps {
			if _, ok := s.Act.(sop.Promote); !ok {
				continue
			}
			looked := false
			p.Stages[i].Steps[j].Until = func(v sop.View) error {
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
