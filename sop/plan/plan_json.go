package plan

import (
	"cmp"
	"slices"

	"github.com/etcdrill/etcdrill/sop/view"
)

// A PlanRecord is the machine-readable form of a plan.
type PlanRecord struct {
	Procedure string       `json:"procedure"`
	Hash      string       `json:"hash"`
	Warnings  []string     `json:"warnings,omitempty"`
	Expected  string       `json:"expected,omitempty"` // estimated duration
	Consent   string       `json:"consent,omitempty"`  // the confirmation code
	Refused   []string     `json:"refused,omitempty"`  // safeguards that would refuse the run now
	Steps     []StepRecord `json:"steps"`
	Patch     string       `json:"patch,omitempty"` // diff of the inventory, with -inventory=patch
	// Awaited are the safeguards that fail now, and refuse the run unless they pass in time.
	Awaited []string `json:"awaited,omitempty"`
	// NeedRoot are the safeguards that could not be checked without root.
	NeedRoot []string `json:"need_root,omitempty"`
}

// A StepRecord is the machine-readable form of a step.
type StepRecord struct {
	Stage   string   `json:"stage"`
	ID      StepID   `json:"step_id,omitempty"`
	ActKind ActKind  `json:"act_kind,omitempty"` // empty in a step that only waits
	Title   string   `json:"title"`
	Host    string   `json:"host,omitempty"`
	Holds   bool     `json:"holds"` // the step is already satisfied
	Needs   []string `json:"needs,omitempty"`
	ByHand  []string `json:"by_hand,omitempty"`
	// ForClient is the kind of client, such as "patroni", for whose sake alone a member is touched.
	ForClient string `json:"for_client,omitempty"`
	// PostgresCluster is the PostgreSQL cluster that the step belongs to, if there is one.
	PostgresCluster string `json:"postgres_cluster,omitempty"`
	// Settings has the new value of each setting that the step changes in a member's configuration. It is empty
	// for a setting that is removed. Of a new file, it has those that all members share.
	Settings map[string]string `json:"settings,omitempty"`
	// Members are the hosts whose members a list of endpoints or peers will have.
	Members []string `json:"members,omitempty"`
}

// Record returns the machine-readable form of a plan.
func (p Plan) Record(name string, v view.View, waived ...string) PlanRecord {
	rec := PlanRecord{Procedure: name, Hash: p.Digest(v), Expected: p.Expected, Steps: []StepRecord{}}
	rec.Warnings = slices.Concat(p.WarningTexts(), p.SummarizedWarnings())
	if p.Consent != nil {
		rec.Consent = p.Consent.Code
	}
	checks := p.failedChecks(v, waived)
	rec.Refused, rec.Awaited, rec.NeedRoot = safeguardsWith(checkRefuses, checks), safeguardsWith(checkWaits, checks), safeguardsWith(checkNeedsRoot, checks)
	edits := newEditReader(p, v)
	for i, steps := range markSteps(p, v) {
		for _, s := range steps {
			sr := StepRecord{Stage: p.Stages[i].Title, ID: s.ID, ActKind: KindOf(s.Act), Title: s.Title, Host: s.Host, Holds: s.Until(v) == nil, ForClient: s.forClient}
			sr.PostgresCluster = cmp.Or(s.PostgresCluster, s.Prefix)
			if refresh, ok := s.Act.(Refresh); ok {
				sr.Members = refresh.listedHosts(v)
			} else if s.mark != markDone {
				sr.Settings = edits.changedSettings(s.Act)
			}
			for _, n := range s.Needs {
				sr.Needs = append(sr.Needs, n.Name)
			}
			sr.ByHand = s.manualCommands(v)
			rec.Steps = append(rec.Steps, sr)
		}
	}
	return rec
}
