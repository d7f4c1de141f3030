package lifecycle

import (
	"errors"
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/logins"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/procedure/auth"
	"github.com/etcdrill/etcdrill/sop/view"
)

// CreateCluster creates the cluster that the inventory describes.
//
// All hosts are inspected before the first change. A host has etcd if its unit is running, its
// data directory is not empty, or an available peer lists it. An unreachable host counts as
// having etcd, because it could come back. An existing etcd is replaced only if etcd_clean
// allows it, etcd_safeguard does not forbid it, and the user confirms.
//
// The new members get the settings and the TLS files of the former ones. Package logins decides who may connect.
//
// If Patroni uses these hosts, it comes back paused and is resumed, as after a Restore.
type CreateCluster struct {
	// Clean and Safeguard override the inventory's settings unless they are nil.
	Clean, Safeguard *bool
	// Auth enables authentication in the new cluster, with the Site's password for root.
	Auth bool
	// NoAuth leaves authentication off, even if the cluster that is replaced had it on.
	NoAuth bool
	// Waive names the waived safeguards, as in the Runner. The cluster counts as complete
	// without unreachable hosts that are waived.
	Waive []string
	Token string // a new initial-cluster-token
	Stamp string // timestamp in the names of set-aside data

	interrupted []interruptedCreate // see ResumeCreate
}

// String implements Procedure.
func (p CreateCluster) String() string {
	return "createCluster" + overrideFlags(p.Clean, p.Safeguard) + procedure.FormatAuthFlag(authFlag(p.Auth, p.NoAuth))
}

// Traits implements plan.HasTraits.
func (p CreateCluster) Traits() plan.ProcedureTraits {
	return plan.ProcedureTraits{
		IsDestructive:      true,
		ChangesVoters:      procedure.InEveryView,
		CreatesCluster:     true,
		CreatesWithoutAuth: !p.Auth,
		PausesPatroni:      true,
	}
}

// Asks implements ScopeWidener. On a cluster that exists, -auth is enableAuth.
func (p CreateCluster) Asks(s *view.Scope) { s.Auth = s.Auth || p.Auth }

func overrideFlags(clean, protected *bool) string {
	var s string
	if clean != nil {
		s += fmt.Sprintf(" -clean=%v", *clean)
	}
	if protected != nil {
		s += fmt.Sprintf(" -safeguard=%v", *protected)
	}
	return s
}

// Plan implements Procedure.
func (p CreateCluster) Plan(v view.View) (plan.Plan, error) {
	if len(v.Wanted.Hosts) == 0 {
		return plan.Plan{}, procedure.RefuseEmptyGroup(v)
	}
	work, token := p.remainingWork(v)
	switch work {
	case onlyAuth: // the cluster may have clients by now
		return auth.EnableAuth{}.Plan(v)
	case onlyPostgres:
		return p.remainingPostgres(v), nil
	}
	if token != p.Token && p.mustBeginAgain(v, token) {
		work, token = rebuildCluster, p.Token
	}
	pl := plan.Plan{
		NoCluster: true,
		GiveUp:    advice.Run(advice.TargetDestroyCluster),
		Needs:     p.safeguards(v),
	}
	plan.Warn(&pl, v, slices.Concat(procedure.CaExpiryWarnings(v), inventoryWarnings(v), view.LayoutWarnings(v))...)
	if token != p.Token { // otherwise Clean would ask to destroy the cluster that was just completed
		resumed := p
		resumed.Token = token
		pl.Finishes = resumed
	}
	rebuild, command := work == rebuildCluster, p.String()
	request := p.loginRequest(v, token, rebuild)
	access := logins.Decide(v, request)
	if rebuild {
		var err error
		if v, err = p.tearDown(&pl, v, command); err != nil {
			return plan.Plan{}, err
		}
	} else if isLostCluster(v) {
		procedure.AddStages(&pl, step.RecordAuth(step.AuthToBeLost(v))...)
	}
	procedure.AddLogins(&pl, v, access, request.ReplacesCluster)
	data, canPause := emptyData(v, token, access, request.ReplacesCluster), p.canPause(v, rebuild)
	pl.Needs = slices.Concat(pl.Needs,
		step.NewClusterSafeguards(v, token),
		founderSafeguards(v, token, rebuild),
		p.clientSafeguards(v, data),
		seedSafeguards(v, data, canPause),
	)
	plan.Warn(&pl, v, p.authWarnings(v, access)...)
	procedure.AddStages(&pl, p.buildStages(v, data, canPause)...)
	p.reconnectPostgres(&pl, v, data)
	return step.UnlessDone(pl, v), nil
}

// A createWork is what remains for CreateCluster to do.
type createWork int

const (
	buildCluster   createWork = iota // on blank hosts, or by resuming an interrupted run
	rebuildCluster                   // after a teardown of the existing etcd
	onlyAuth                         // the cluster exists, without authentication
	onlyPostgres                     // the cluster exists; Patroni may still be paused
)

// remainingWork decides what to do, and which token the cluster gets: the new one, or that of an
// interrupted run.
func (p CreateCluster) remainingWork(v view.View) (work createWork, token string) {
	earlierToken, wasBegun := health.UnfinishedCreateToken(v)
	switch {
	case len(guard.HostsWithEtcd(v)) == 0:
		if wasBegun && isUnusedToken(v, earlierToken) {
			return buildCluster, earlierToken
		}
		return buildCluster, p.Token
	case p.mustClean(v):
		return rebuildCluster, p.Token
	case health.CreateUnfinished(v):
		return buildCluster, earlierToken
	case p.isComplete(v):
		if on, _ := v.AuthEnabled(); p.Auth && !on {
			return onlyAuth, p.Token
		}
		return onlyPostgres, p.Token
	case procedure.AwaitsResume(v): // a member is down, but the others serve
		return onlyPostgres, p.Token
	}
	return rebuildCluster, p.Token
}

// isUnusedToken reports whether no cluster is known to have run with a token.
func isUnusedToken(v view.View, token string) bool {
	knownIDs := []uint64{v.Admin.ClusterID, v.Admin.LastSeenCopy.Cluster}
	return !health.AnyMemberHasJoined(v) && !slices.Contains(knownIDs, view.ExpectedClusterID(v, token))
}

// mustClean reports whether Clean asks to replace the existing etcd. A cluster whose creation seems
// unfinished is replaced too if it may have served: it may just not be recorded on this admin host.
func (p CreateCluster) mustClean(v view.View) bool {
	if p.Clean == nil || !*p.Clean || p.createdByThisCommand(v) {
		return false
	}
	mayHaveServed := !v.Exists() && health.MayHaveServed(v)
	isInUse := matchesInventory(v) && health.AnyMemberHasJoined(v)
	return !health.CreateUnfinished(v) || mayHaveServed || isInUse
}

// isComplete reports whether the wanted cluster runs on all hosts, except for unreachable ones that
// are waived.
func (p CreateCluster) isComplete(v view.View) bool {
	reachable := guard.AllHostsReachable()
	return matchesInventory(v) && plan.UnwaivedError(reachable, reachable.Holds(v), p.Waive) == nil
}

// matchesInventory reports whether a healthy cluster exists that matches the inventory.
func matchesInventory(v view.View) bool {
	return formedAsWanted(v) == nil && guard.HasLeader(v) == nil && len(v.Alarms()) == 0
}

// createdByThisCommand reports whether the existing cluster was created by this same command, either with
// this token or in an interrupted run.
func (p CreateCluster) createdByThisCommand(v view.View) bool {
	id := v.ClusterID()
	if id == view.ExpectedClusterID(v, p.Token) {
		return true
	}
	token, found := health.UnfinishedCreateToken(v)
	if !found || id != view.ExpectedClusterID(v, token) {
		return false
	}
	createdIt := func(c interruptedCreate) bool { return c.created(token, id) }
	return slices.ContainsFunc(p.interrupted, createdIt)
}

// tearDown adds the teardown of the existing etcd to a plan. It returns the View that the rest is planned
// from, in which the hosts are vacated.
func (p CreateCluster) tearDown(pl *plan.Plan, v view.View, command string) (view.View, error) {
	if err := p.checkNotOnlyStopped(v); err != nil {
		return v, err
	}
	pl.Needs = append(pl.Needs, guard.ClusterIDAsRecorded(), guard.ClusterResponds())
	err := step.CheckMayReplace(v, p.Clean, p.Safeguard)
	if err != nil && health.CheckConfigsReadable(v) == nil {
		return v, err
	}
	if r, refused := errors.AsType[*plan.Refusal](err); refused {
		// The existing etcd may be from an interrupted createCluster, which would be resumed.
		// A real run must be able to read the files that show this, or it is refused.
		plan.Warn(pl, v, advice.NoteOn(r.Host, "without root, it is unknown whether the existing etcd may be replaced: %s",
			plan.RefusalReason(err)))
		readable := plan.Safeguard{Name: r.Safeguard, Show: show.UnitAndData(), Holds: health.CheckConfigsReadable}
		pl.Needs = append(pl.Needs, readable)
	}
	pl.Consent = plan.ConsentFor(v, "set aside", command)
	pl.GiveUp = advice.Command{} // nothing is to be destroyed yet
	procedure.AddStages(pl, step.TearDown(v, p.Stamp)...)

	vacated := view.WithInstallations(v, member.Vacate)
	plan.Warn(pl, v, renameWarnings(v, vacated)...)
	for _, h := range guard.ReachableHosts(vacated) {
		if h.DataDir != v.Spec(h.Name).DataDir { // it is not set aside
			pl.Needs = append(pl.Needs, procedure.DataDirEmptyUnless(h.Name, h, guard.DirEmpty(h.Name, h.DataDir)))
		}
	}
	return vacated, nil
}

// checkNotOnlyStopped keeps a user who wants to end a planned outage from replacing the cluster. The
// confirmation would not: its code is that of stopCluster.
func (p CreateCluster) checkNotOnlyStopped(v view.View) error {
	asksToClean := p.Clean != nil && *p.Clean
	if asksToClean || health.ClassifyOutage(v).Cause != health.OutageStopped {
		return nil
	}
	return &plan.Refusal{
		Safeguard: safeguard.EtcdClean,
		Found:     "the cluster was stopped for a planned outage, and has its data",
		Needed:    "-clean=true, to replace it with an empty one",
		Hint:      advice.Say("to start it: %s", advice.Run(advice.TargetStartCluster)),
	}
}

// renameWarnings lists the members that get another name. Monitoring and scripts may use the old one.
func renameWarnings(old, rebuilt view.View) (warnings []advice.Note) {
	for _, h := range guard.ReachableHostNames(rebuilt) {
		m, _ := old.At(h)
		was, is := old.MemberName(h), rebuilt.MemberName(h)
		if was != is && (m.Started() || view.InstallationOn(old, h).Own()) {
			warnings = append(warnings, advice.NoteOn(h, "the member on %s is renamed from %s to %s", h, was, is).
				Advise("; to keep its name, set etcd_member_name in the inventory"))
		}
	}
	return warnings
}
