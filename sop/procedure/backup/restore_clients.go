package backup

import (
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// After a restore onto other hosts, a Patroni may list no member any more. It is stranded: it needs a new
// list and a restart before it can read the pause.

// recordStranded adds those Patronis to the record of a restore. It adds none if one of them may still
// work, because the restore then makes a copy of a cluster that is in use.
func (p Restore) recordStranded(r *view.Restoring, v view.View) {
	if old, stranded, _ := p.findStranded(v); len(stranded) > 0 {
		r.OldEndpoints = old
		r.Stranded = stranded
	}
}

// awaitsEarlierRun gives a Patroni the seconds that it needs to notice that the old members are gone.
func (p Restore) awaitsEarlierRun(v view.View) error {
	if _, _, mayWork := p.findStranded(v); mayWork != "" {
		return fmt.Errorf("the old members may still serve Patroni on %s", mayWork)
	}
	return nil
}

// findStranded returns the dropped members' URLs and the stranded hosts, or else the host whose Patroni may work.
func (p Restore) findStranded(v view.View) (old, stranded []string, mayWork string) {
	var wanted []string
	for _, name := range p.droppedHosts(v) {
		old = append(old, v.ClientURL(name))
	}
	for _, h := range v.Wanted.Hosts {
		wanted = append(wanted, v.ClientURL(h.Name))
	}
	for _, h := range v.Hosts {
		patroni := h.ManagedPatroni()
		if isStrandedByNewAddresses(v, h, patroni) {
			stranded = append(stranded, h.Name)
			continue
		}
		listed := patroni.Etcd.Endpoints
		if !config.MeetsCluster(listed, old) || config.MeetsCluster(listed, wanted) {
			continue
		}
		if !recovery.ReadInstance(v, h, patroni).IsWithoutEtcd() {
			return nil, nil, h.Name
		}
		stranded = append(stranded, h.Name)
	}
	return old, stranded, ""
}

// isStrandedByNewAddresses reports whether a Patroni of this cluster needs a restart after a change of addresses.
// Its file does not show what its process knows, because the user has just edited that file.
func isStrandedByNewAddresses(v view.View, h view.HostView, i clients.PatroniInstance) bool {
	changes := v.AddressChanges()
	if len(changes) == 0 || !plan.UsesCluster(v, plan.EndpointChange{}.RefreshFor(h.Name, i.Client)) {
		return false
	}
	keepsEndpoint := slices.ContainsFunc(v.Wanted.Hosts, func(spec inventory.Host) bool {
		url := []string{v.ClientURL(spec.Name)}
		hasMoved := len(v.AddressChangesOn(spec.Name)) > 0
		wasMembersURL := !hasMoved || config.MeetsCluster(url, v.OldClientURLs(changes))
		return wasMembersURL && config.MeetsCluster(url, i.Etcd.Endpoints)
	})
	return !keepsEndpoint || !recovery.ReadInstance(v, h, i).Answers()
}

// announceAddresses has the user confirm what no probe can show: a clone may be off, or in another network.
func announceAddresses(pl *plan.Plan, v view.View) {
	if changes := v.AddressChanges(); len(changes) > 0 {
		procedure.Announce(pl, v, advice.NewNote("the hosts have new addresses: "+view.DescribeAddressChanges(changes)).
			Advise(". Go on only if they are the same machines, "+
				"and no copy of them runs etcd or PostgreSQL or will start again"))
		procedure.WarnOfOutdatedFiles(pl, v)
	}
}

// asRecorded returns v as it is once the restore has begun. The old endpoints then stand for this cluster.
func asRecorded(v view.View, record view.Restoring) view.View {
	if len(record.Stranded) > 0 {
		v.Admin.Restoring = &record
	}
	return v
}

// judgedAsRecorded lets a dry run show the edits of files that list only old endpoints.
func judgedAsRecorded(steps []plan.Step, record view.Restoring) []plan.Step {
	for n, s := range steps {
		steps[n].Until = func(v view.View) error { return s.Until(asRecorded(v, record)) }
	}
	return steps
}

// addPostgresSteps ends a restore. The clients' files are edited last, unless a Patroni is stranded.
func (p Restore) addPostgresSteps(pl *plan.Plan, v view.View, record view.Restoring, updates []plan.Step) {
	v = asRecorded(v, record)
	var first, last []plan.Step
	for _, s := range judgedAsRecorded(updates, record) {
		if plan.KindOf(s.Act) == plan.ActRefreshEndpoints && len(record.Stranded) > 0 {
			first = append(first, s)
		} else {
			last = append(last, s)
		}
	}
	resume := step.ResumeScopes(v, view.ExpectedClusterID(v, record.Token), p.Snapshot)
	procedure.AddPostgresStage(pl, v, slices.Concat(first, resume), step.ReconnectPostgres(v, record.Token), last...)
}

// announceStranded asks for consent if a primary has to be restarted.
func (p Restore) announceStranded(pl *plan.Plan, v view.View, record view.Restoring) {
	if _, _, mayWork := p.findStranded(v); mayWork != "" && len(record.Stranded) == 0 {
		unmoved := advice.NoteOn(mayWork, "Patroni on %s may still work with the old members, "+
			"so no Patroni is moved to the new ones", mayWork)
		procedure.Announce(pl, v, unmoved.Advise(". If the old cluster is gone, wait until that Patroni reports no leader, "+
			"and restore with -again"))
	}
	for _, name := range record.Stranded {
		h := v.HostOrZero(name)
		i := recovery.ReadInstance(v, h, h.ManagedPatroni())
		if !i.PatroniRuns || !i.IsWithoutEtcd() {
			continue
		}
		line := "Patroni on " + name + " knows only the old members, so it is restarted with the new list"
		if i.MayLead() && !i.RestartSparesPostgres() {
			line += ". That also restarts its primary: writes stop, and all sessions end"
			if pl.Consent == nil {
				pl.Consent = &plan.Consent{Verb: "restore a snapshot, and restart a primary", Code: record.Code}
			}
			pl.Consent.Show("writes to PostgreSQL stop: " + i.String())
		}
		procedure.Announce(pl, v, advice.Note{Host: name, Details: line})
	}
}
