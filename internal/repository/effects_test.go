package repository

import (
	"go/ast"
	"slices"
	"strings"
	"testing"
)

// testsOfActionTypes are the functions that may ask for the type of an action, with the reason. Do not add a rule here.
func testsOfActionTypes() exceptions {
	all := exceptions{}
	for reason, names := range map[string]string{
		"it executes the action, or makes what the action writes": "Execute callVoter ResolveHostAction RenderOwnFile " +
			"keepsAccess PrepareTLSWrite writtenSettingsFile recordChange runFinalStep withOutputs",
		"it checks, stores or replaces the action's own fields": "checkOpaqueActions withoutEstimates resolvedValues Record " +
			"manualCommands Plan expelling believing RenewCerts RepairTLS SkipReason",
		"it is a rule that needs a detail which no effect has yet": "activationBy ownEditsOf nextCert whyCertsStay " +
			"CertSafeguards sourceAgrees possibleSources lapseOf ClusterToken snapshotToPrefetch UnlessDone openSteps " +
			"startAfter changedSettings grantsAccess droppedSettingsWarnings findOutdatedFiles",
	} {
		for name := range strings.FieldsSeq(names) {
			all[name] = reason
		}
	}
	return all
}

func TestRulesAskForEffects(t *testing.T) {
	actions := actionTypes(t)
	allowed := testsOfActionTypes()
	var found violations
	for _, f := range sources(t) {
		if f.test || strings.HasPrefix(f.dir, fakes) {
			continue
		}
		isAction := func(x ast.Expr) bool {
			name, isQualified := strings.CutPrefix(selector(x), "plan.")
			if ident, isPlain := x.(*ast.Ident); isPlain && f.dir == "sop/plan" {
				return actions[ident.Name]
			}
			return isQualified && actions[name]
		}
		for _, decl := range f.ast.Decls {
			fn, isFunc := decl.(*ast.FuncDecl)
			if isFunc && assertsType(fn, isAction) && !allowed.use(fn.Name.Name) {
				found.add(f, fn, "%s tests the type of an action, so a new action escapes it: use plan.EffectOf", fn.Name.Name)
			}
		}
	}
	found.report(t)
	allowed.allUsed(t)
}

// actionTypes returns the types of package plan that declare the traits of an action.
func actionTypes(t *testing.T) map[string]bool {
	all := map[string]bool{}
	for _, f := range packages(t)["sop/plan"] {
		for _, decl := range f.ast.Decls {
			if fn, isFunc := decl.(*ast.FuncDecl); isFunc && fn.Recv != nil && fn.Name.Name == "traits" {
				all[unqualified(fn.Recv.List[0].Type)] = true
			}
		}
	}
	return all
}

func assertsType(fn *ast.FuncDecl, matches func(ast.Expr) bool) bool {
	return containsNode(fn, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.TypeAssertExpr:
			return n.Type != nil && matches(n.Type)
		case *ast.CaseClause:
			return slices.ContainsFunc(n.List, matches)
		}
		return false
	})
}
