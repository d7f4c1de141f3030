package rules

import (
	"cmp"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A planRule adds safeguards, warnings or steps to the plan of any procedure.
type planRule struct {
	Name  string
	apply planEdit
	After []string // the rules whose result it reads
	// A rollback has no plan. Either inRollback checks its actions before the first of them, or
	// NotInRollback says why that is not needed.
	InRollback    RollbackCheck
	NotInRollback string
}

// A RollbackCheck is the form in which the engine applies a rule to the actions of a rollback.
type RollbackCheck int

// The checks of a rollback. The zero value is none.
const (
	SafeToStart RollbackCheck = iota + 1
	CertsMayChange
	NoWritesLost
)

type planEdit func(p plan.Procedure, pl plan.Plan, v view.View) plan.Plan

// PlanRules are applied in this order, which is also that of their warnings and refusals. They are pure
// functions of a View, and are applied again whenever a run plans again. These rules cannot be rows:
//
//   - InitialPlan checks the inventory's unknown values and the procedure's own precheck first, because no plan
//     can be made without them. Its last two calls read the finished plan: SummarizeRoutine needs every warning,
//     and checkOpaqueActions reports a mistake in a user's code, which is an error and no refusal.
//   - makePlan adds the test of new ports and the warnings about rollbacks. They read what only a run has: the
//     result of that test, and the records on the admin host.
//   - checkReviewed compares the digest of the finished plan with -expect. It applies once, and not when a run
//     plans again.
func PlanRules() []planRule {
	const onlyWarns = "it only warns of what a plan leaves behind, and a rollback returns to what was there"
	return []planRule{{
		Name:          "commands and functions",
		apply:         forAnyProcedure(withOpaqueActions),
		NotInRollback: "a rollback runs no code of a user",
	}, {
		Name:          "quorum for commands",
		apply:         forAnyProcedure(withQuorumForCommands),
		NotInRollback: "a rollback only waits for a command, and may be what brings the quorum back",
	}, {
		Name:          "transfers before peer URLs",
		apply:         forAnyProcedure(withTransfersBeforePeerURLs),
		NotInRollback: "prepareRestart transfers the leadership before the first action",
	}, {
		Name:          "quorum",
		apply:         forAnyProcedure(withQuorumRule),
		NotInRollback: "prepareRestart checks the quorum before the first action, and the restart has the safeguard",
	}, {
		Name:          "dependent units",
		apply:         forAnyProcedure(withDependentUnits),
		NotInRollback: "the gate checks each action; the earlier files are right for the next start even if it refuses",
	}, {
		Name:          "busy Patronis",
		apply:         forAnyProcedure(withBusyPatronis),
		NotInRollback: "the gate checks each action",
	}, {
		Name:          "VIPs in a defragmentation",
		apply:         forAnyProcedure(withVIPsKept),
		NotInRollback: "a rollback defragments nothing",
	}, {
		Name:          "VIPs in an outage",
		apply:         forAnyProcedure(withVIPWarning),
		NotInRollback: "the plan has warned of the same restart",
	}, {
		Name:          "shared certificates",
		apply:         forAnyProcedure(withSharedCerts),
		NotInRollback: "a rollback adds no member",
	}, {
		Name:          "binaries that an installer replaces",
		apply:         withBinaryWarnings,
		NotInRollback: onlyWarns,
	}, {
		Name:          "clients of a member that leaves or stays down",
		apply:         forAnyProcedure(withClientsKept),
		NotInRollback: "a rollback removes no member, and starts each one that it stops",
	}, {
		Name:          "kube-apiserver",
		apply:         withAPIServerWarning,
		NotInRollback: onlyWarns,
	}, {
		Name:          "proxies",
		apply:         withProxyWarnings,
		NotInRollback: onlyWarns,
	}, {
		Name:          "disabled units",
		apply:         forAnyProcedure(WithDisabledUnitWarning),
		NotInRollback: onlyWarns,
	}, {
		Name:          "strict certificates",
		apply:         forAnyProcedure(withStrictCertWarning),
		After:         []string{"shared certificates"},
		NotInRollback: onlyWarns,
	}, {
		Name:          "other users of a certificate",
		apply:         forAnyProcedure(withCertUserWarnings),
		After:         []string{"shared certificates"},
		NotInRollback: onlyWarns,
	}, {
		Name:          "protections in the inventory",
		apply:         forAnyProcedure(withProtectionsKept),
		NotInRollback: "a rollback does not edit the inventory",
	}, {
		Name:          "damaged journals",
		apply:         forAnyProcedure(withJournalDamage),
		NotInRollback: "a rollback reads the record of the change, and no journal",
	}, {
		Name:          "known lockouts",
		apply:         WithKnownLockouts,
		NotInRollback: "the clients worked with what a rollback puts back, and it probes them afterwards",
	}, {
		Name:       "settings of a start",
		apply:      forAnyProcedure(guard.WithStartSafeguards),
		After:      []string{"shared certificates"},
		InRollback: SafeToStart,
	}, {
		Name:          "endpoints in use",
		apply:         forAnyProcedure(withEndpointsKept),
		NotInRollback: "clients get a new endpoint only after the change that opens it has passed its checks",
	}, {
		Name:          "directories",
		apply:         forAnyProcedure(guard.WithDirSafeguards),
		NotInRollback: "a rollback empties no directory, and replaces only files that the change has written",
	}, {
		Name:          "members of other clusters",
		apply:         forAnyProcedure(guard.WithSharedHostSafeguards),
		After:         []string{"shared certificates"},
		NotInRollback: "a rollback replaces only files that the change has written",
	}, {
		Name:       "certificates",
		apply:      withCertSafeguards,
		After:      []string{"shared certificates"},
		InRollback: CertsMayChange,
	}, {
		Name:       "data",
		apply:      forAnyProcedure(ApplyDataRules),
		After:      []string{"transfers before peer URLs"},
		InRollback: NoWritesLost,
	}, {
		Name:          "stops without answers",
		apply:         forAnyProcedure(withoutBlindStops),
		After:         []string{"data"}, // which may ask for consent
		NotInRollback: "a change is recorded only for a member that answered, and it may be why the member is silent",
	}, {
		Name:          "what a start brings into effect",
		apply:         forAnyProcedure(withActivations),
		After:         []string{"shared certificates"},
		NotInRollback: "it is only for the digest, and a rollback has none",
	}, {
		Name:          "unsupported etcd",
		apply:         withSupportedEtcd,
		NotInRollback: "a rollback is a repair",
	}, {
		Name:          "inventory",
		apply:         withInventorySafeguards,
		After:         []string{"known lockouts", "stops without answers"}, // its refusals come before theirs
		NotInRollback: "the plan has passed it, and checkResumeIsSafe checks a rollback that a later run continues",
	}}
}

func forAnyProcedure(edit func(plan.Plan, view.View) plan.Plan) planEdit {
	return func(_ plan.Procedure, pl plan.Plan, v view.View) plan.Plan { return edit(pl, v) }
}

func withInventorySafeguards(p plan.Procedure, pl plan.Plan, v view.View) plan.Plan {
	return guard.WithInventorySafeguards(plan.TraitsOf(p), v, pl)
}

func withJournalDamage(pl plan.Plan, v view.View) plan.Plan {
	plan.Warn(&pl, v, advice.NewNotes(v.Admin.JournalDamage...)...)
	return pl
}

// InitialPlan returns the plan, unless the procedure's precheck refuses to start. The precheck
// applies only before the first step, because the procedure itself may produce the state that
// it forbids.
func InitialPlan(p plan.Procedure, v view.View) (plan.Plan, error) {
	traits := plan.TraitsOf(p)
	if err := guard.UnknownValues(traits, v); err != nil {
		return plan.Plan{}, err
	}
	if err := traits.Precheck(v); err != nil {
		return plan.Plan{}, err
	}
	pl, err := procedure.FullPlan(p, v)
	plan.SetConfRenderer(&pl, RenderOwnFile)
	for _, rule := range PlanRules() {
		pl = rule.apply(p, pl, v)
	}
	return plan.SummarizeRoutine(pl), cmp.Or(err, checkOpaqueActions(pl))
}
