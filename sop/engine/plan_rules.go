package engine

import (
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A planRule adds safeguards, warnings or steps to the plan of any procedure.
type planRule struct {
	name  string
	apply planEdit
	after []string // the rules whose result it reads
	// A rollback has no plan. Either inRollback checks its actions before the first of them, or
	// notInRollback says why that is not needed.
	inRollback    RollbackCheck
	notInRollback string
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

// planRules are applied in this order, which is also that of their warnings and refusals. They are pure
// functions of a View, and are applied again whenever a run plans again. These rules cannot be rows:
//
//   - InitialPlan checks the inventory's unknown values and the procedure's own precheck first, because no plan
//     can be made without them. Its last two calls read the finished plan: SummarizeRoutine needs every warning,
//     and checkOpaqueActions reports a mistake in a user's code, which is an error and no refusal.
//   - makePlan adds the test of new ports and the warnings about rollbacks. They read what only a run has: the
//     result of that test, and the records on the admin host.
//   - checkReviewed compares the digest of the finished plan with -expect. It applies once, and not when a run
//     plans again.
func planRules() []planRule {
	const onlyWarns = "it only warns of what a plan leaves behind, and a rollback returns to what was there"
	return []planRule{{
		name:          "commands and functions",
		apply:         forAnyProcedure(withOpaqueActions),
		notInRollback: "a rollback runs no code of a user",
	}, {
		name:          "quorum for commands",
		apply:         forAnyProcedure(withQuorumForCommands),
		notInRollback: "a rollback only waits for a command, and may be what brings the quorum back",
	}, {
		name:          "transfers before peer URLs",
		apply:         forAnyProcedure(maintenance.WithTransfersBeforePeerURLs),
		notInRollback: "prepareRestart transfers the leadership before the first action",
	}, {
		name:          "quorum",
		apply:         forAnyProcedure(withQuorumRule),
		notInRollback: "prepareRestart checks the quorum before the first action, and the restart has the safeguard",
	}, {
		name:          "dependent units",
		apply:         forAnyProcedure(withDependentUnits),
		notInRollback: "the gate checks each action; the earlier files are right for the next start even if it refuses",
	}, {
		name:          "busy Patronis",
		apply:         forAnyProcedure(withBusyPatronis),
		notInRollback: "the gate checks each action",
	}, {
		name:          "VIPs in a defragmentation",
		apply:         forAnyProcedure(withVIPsKept),
		notInRollback: "a rollback defragments nothing",
	}, {
		name:          "VIPs in an outage",
		apply:         forAnyProcedure(withVIPWarning),
		notInRollback: "the plan has warned of the same restart",
	}, {
		name:          "shared certificates",
		apply:         forAnyProcedure(withSharedCerts),
		notInRollback: "a rollback adds no member",
	}, {
		name:          "binaries that an installer replaces",
		apply:         withBinaryWarnings,
		notInRollback: onlyWarns,
	}, {
		name:          "clients of a member that leaves or stays down",
		apply:         forAnyProcedure(withClientsKept),
		notInRollback: "a rollback removes no member, and starts each one that it stops",
	}, {
		name:          "kube-apiserver",
		apply:         withAPIServerWarning,
		notInRollback: onlyWarns,
	}, {
		name:          "proxies",
		apply:         withProxyWarnings,
		notInRollback: onlyWarns,
	}, {
		name:          "disabled units",
		apply:         forAnyProcedure(withDisabledUnitWarning),
		notInRollback: onlyWarns,
	}, {
		name:          "strict certificates",
		apply:         forAnyProcedure(withStrictCertWarning),
		after:         []string{"shared certificates"},
		notInRollback: onlyWarns,
	}, {
		name:          "other users of a certificate",
		apply:         forAnyProcedure(withCertUserWarnings),
		after:         []string{"shared certificates"},
		notInRollback: onlyWarns,
	}, {
		name:          "protections in the inventory",
		apply:         forAnyProcedure(withProtectionsKept),
		notInRollback: "a rollback does not edit the inventory",
	}, {
		name:          "damaged journals",
		apply:         forAnyProcedure(withJournalDamage),
		notInRollback: "a rollback reads the record of the change, and no journal",
	}, {
		name:          "known lockouts",
		apply:         withKnownLockouts,
		notInRollback: "the clients worked with what a rollback puts back, and it probes them afterwards",
	}, {
		name:       "settings of a start",
		apply:      forAnyProcedure(guard.WithStartSafeguards),
		after:      []string{"shared certificates"},
		inRollback: SafeToStart,
	}, {
		name:          "endpoints in use",
		apply:         forAnyProcedure(withEndpointsKept),
		notInRollback: "clients get a new endpoint only after the change that opens it has passed its checks",
	}, {
		name:          "directories",
		apply:         forAnyProcedure(guard.WithDirSafeguards),
		notInRollback: "a rollback empties no directory, and replaces only files that the change has written",
	}, {
		name:          "members of other clusters",
		apply:         forAnyProcedure(guard.WithSharedHostSafeguards),
		after:         []string{"shared certificates"},
		notInRollback: "a rollback replaces only files that the change has written",
	}, {
		name:       "certificates",
		apply:      withCertSafeguards,
		after:      []string{"shared certificates"},
		inRollback: CertsMayChange,
	}, {
		name:       "data",
		apply:      forAnyProcedure(applyDataRules),
		after:      []string{"transfers before peer URLs"},
		inRollback: NoWritesLost,
	}, {
		name:          "stops without answers",
		apply:         forAnyProcedure(withoutBlindStops),
		after:         []string{"data"}, // which may ask for consent
		notInRollback: "a change is recorded only for a member that answered, and it may be why the member is silent",
	}, {
		name:          "what a start brings into effect",
		apply:         forAnyProcedure(withActivations),
		after:         []string{"shared certificates"},
		notInRollback: "it is only for the digest, and a rollback has none",
	}, {
		name:          "unsupported etcd",
		apply:         withSupportedEtcd,
		notInRollback: "a rollback is a repair",
	}, {
		name:          "inventory",
		apply:         withInventorySafeguards,
		after:         []string{"known lockouts", "stops without answers"}, // its refusals come before theirs
		notInRollback: "the plan has passed it, and checkResumeIsSafe checks a rollback that a later run continues",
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
