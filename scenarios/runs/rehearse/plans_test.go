package rehearse

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/plan"
)

func TestOnlyOneSideOfARunbookMayCompact(t *testing.T) {
	compacting := plan.PlanRecord{Steps: []plan.StepRecord{{ID: plan.StepCompact, ActKind: plan.ActCompact}}}
	runbook := planComparison{inLab: strings.Clone, isList: true}
	require.Zero(t, runbook.compare(plan.PlanRecord{}, compacting))
	require.Zero(t, runbook.compare(compacting, compacting))
	require.Equal(t, planDifference{stepsLeftOut: compacting.Steps}, runbook.compare(compacting, plan.PlanRecord{}))

	alone := planComparison{inLab: strings.Clone}
	require.NotEmpty(t, alone.compare(plan.PlanRecord{}, compacting).onlyTwin)
}
