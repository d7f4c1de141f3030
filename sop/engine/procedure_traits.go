package engine

import (
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// These functions are all that the engine uses of package procedure. It never asks which procedure it runs.

func traitsOf(p plan.Procedure) plan.ProcedureTraits { return procedure.TraitsOf(p) }

func subjectsOf(p plan.Procedure) []string { return procedure.SubjectsOf(p) }

func fullPlan(p plan.Procedure, v view.View) (plan.Plan, error) { return procedure.FullPlan(p, v) }

func needsPostgresData(p plan.Procedure, v view.View) bool { return procedure.NeedsPostgresData(p, v) }
