package procedure

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/member"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/internal/view"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// CreateCluster creates the cluster that the inventory describes.
//
// All hosts are inspected before the first change. A host has etcd if its unit is running, its
// data directory is not empty, or an available peer lists it. An unreachable host counts as
// having etcd, because it could come back. An existing etcd is replaced only if etcd_clean
// allows it, etcd_safeguard does not forbid it, and the user confirms.
//
// If Patroni uses these hosts, it comes back paused and is resumed, as after a Restore.
type CreateCluster struct {
	// Clean and Safeguard override the inventory's settings unless they are nil.
	Clean, Safeguard *bool
	// Auth enables authentication in the new cluster, with the Site's password for root.
	Auth bool
	// Waive names the waived safeguards, as in the Runner. The cluster counts as complete
	// without unreachable hosts that are waived.
	Waive []string
	Token string // a new initial-cluster-token
	Stamp string // timestamp in the names of set-aside data
	// Since is when an interrupted run of this command began. A cluster whose token was
	// made in that second or later is the goal of Clean, and is not cleared again.
	// ResumeCreate recognises that cluster exactly, and makes Since unnecessary.
	Since time.Time

	interrupted []interruptedCreate // see ResumeCreate
}

// String implements Procedure.
func (p CreateCluster) String() string {
	s := "createCluster" + overrideFlags(p.Clean, p.Safeguard)
	if p.Auth {
		s += " -auth"
	}
	return s
}

func (p CreateCluster) traits() plan.ProcedureTraits {
	return plan.ProcedureTraits{ChangesVoters: inEveryView, CreatesWithoutAuth: !p.Auth, PausesPatroni: true}
}

// Asks implements ScopeWidener.
func (p CreateCluster) Asks(s *view.Scope) { s.Auth = s.Auth || p.Auth }

func overrideFlags(clean, safeguard *bool) string {
	var s string
	if clean != nil {
		s += fmt.Sprintf(" -clean=%v", *clean)
	}
	if safeguard != nil {
		s += fmt.Sprintf(" -safeguard=%v", *safeguard)
	}
	return s
}

// Lossy implements Destructive.
func (p CreateCluster) Lossy() {}

// Plan implements Procedure.
func (p CreateCluster) Plan(v view.View) (plan.Plan, error) {
	if len(v.Wanted.Hosts) == 0 {
		return plan.Plan{}, plan.Refuse("inventory-sound", "", "add hosts to that group in the inventory", "group %s has no hosts", v.Wanted.Name)
	}
	pl := plan.Plan{
		NoCluster: true,
		GiveUp:    "destroyCluster",
		Needs:     []plan.Safeguard{guard.InventoryValid(), guard.NotManagedByKubeadm(), guard.CredentialsValid(), guard.AllHostsReachable(), guard.SingleClusterID(), guard.NoForeignMembers(), guard.NoAbsentPeers(), NotMovedAway(len(p.interrupted) > 0 || !p.Since.IsZero()), guard.ClocksAgree(), caForCreate()},
	}
	for _, h := range guard.ReachableHosts(v) {
		pl.Needs = append(pl.Needs, step.EtcdInstallable(h.Name), portsFree(h.Name), guard.NoProxy(h.Name))
	}
	pl.Needs = append(pl.Needs, guard.CertificatesProvided(guard.ReachableHostNames(v)...), guard.CertNamesFree(guard.ReachableHostNames(v)...))
	pl.Needs = append(pl.Needs, step.NewClusterSafeguards(v)...)
	pl.Warnings = slices.Concat(caExpiryWarnings(v), inventoryWarnings(v), view.LayoutWarnings(v))
	token, rebuild, all := p.Token, false, guard.AllHostsReachable()
	switch at := guard.HostsWithEtcd(v); {
	case len(at) == 0:
		if t, begun := health.UnfinishedCreateToken(v); begun && !health.AnyMemberHasJoined(v) && !slices.Contains([]uint64{v.Admin.ClusterID, view.LastSeenCopy(v.Admin).Cluster}, view.ExpectedClusterID(v, t)) {
			token = t
		}
	case p.Clean != nil && *p.Clean && !p.createdByThisCommand(v) && (!health.CreateUnfinished(v) || !v.Exists() && health.MayHaveServed(v) || matchesInventory(v) && health.AnyMemberHasJoined(v)): // a serving cluster may not be recorded on this admin host
		rebuild = true
	case matchesInventory(v) && plan.UnwaivedError(all, all.Holds(v), p.Waive) == nil:
		if !health.CreateUnfinished(v) {
			if on, _ := view.AuthEnabled(v); p.Auth && !on { // it may have clients by now
				return EnableAuth{}.Plan(v)
			}
			return p.remainingPostgres(v), nil
		}
		token, _ = health.UnfinishedCreateToken(v)
	case health.CreateUnfinished(v):
		token, _ = health.UnfinishedCreateToken(v)
	case awaitsResume(v): // a member is down, but the others serve
		return p.remainingPostgres(v), nil
	default:
		rebuild = true
	}
	if token != p.Token && mustBeginAgain(v, token) {
		token, rebuild = p.Token, true
	}
	if token != p.Token { // otherwise Clean would ask to destroy the cluster that was just completed
		other := p
		other.Token = token
		pl.Finishes = other
	}
	if rebuild {
		pl.Needs = append(pl.Needs, guard.ClusterIDAsRecorded(), guard.ClusterResponds())
		err := step.CheckMayReplace(v, p.Clean, p.Safeguard)
		if err != nil && health.CheckConfigsReadable(v) == nil {
			return plan.Plan{}, err
		}
		var r *plan.Refusal
		if errors.As(err, &r) {
			// The existing etcd may be from an interrupted createCluster, which would be
			// resumed. A real run must be able to read the files that show this, or it is
			// refused.
			pl.Warnings = append(pl.Warnings, "without root, it is unknown whether the existing etcd may be replaced: "+plan.RefusalReason(err))
			pl.Needs = append(pl.Needs, plan.Safeguard{Name: r.Safeguard, Show: r.Show, Holds: health.CheckConfigsReadable})
		}
		pl.Consent = plan.ConsentFor(v, "set aside", p.String())
		pl.Consent.Shown = append(pl.Consent.Shown, p.authChangeWarnings(v, rebuild)...)
		pl.GiveUp = "" // nothing is to be destroyed yet
		pl.Stages = append(pl.Stages, step.TearDown(v, p.Stamp)...)
		old := v
		v = view.WithInstallations(v, member.Cluster{Vacate: true})
		pl.Warnings = append(pl.Warnings, renameWarnings(old, v)...)
		for _, h := range guard.ReachableHosts(v) {
			if h.DataDir != old.Spec(h.Name).DataDir { // it is not set aside
				pl.Needs = append(pl.Needs, dataDirEmptyUnless(h.Name, h, guard.DirEmpty(h.Name, h.DataDir)))
			}
		}
	}
	for _, h := range guard.ReachableHosts(v) {
		pl.Needs = append(pl.Needs, step.UnitHasOwnIdentity(v, plan.Install{Host: h.Name, State: config.StateNew, Token: token})...)
		for _, d := range view.DataDirs(h) {
			pl.Needs = append(pl.Needs, guard.DirBelongsToEtcd(h.Name, d))
		}
		if hv, _ := v.Host(h.Name); rebuild || len(view.WALHead(hv.Facts, h)) == 0 {
			pl.Needs = append(pl.Needs, roomForWAL(h.Name))
		}
	}
	pl.Needs = append(pl.Needs, p.authSafeguards(v, rebuild)...)
	data, canPause := emptyData(v, token), p.canPause(v, rebuild)
	if data.isYetToBeSeeded(v) {
		pl.Needs = append(pl.Needs, canPause)
	}
	for _, h := range guard.ReachableHostNames(v) {
		if data.isSeeded {
			pl.Needs = append(pl.Needs, data.restorable(h))
		}
	}
	pl.Warnings = slices.Concat(pl.Warnings, p.authChangeWarnings(v, rebuild), p.authWarnings(v, data.isSeeded))
	pl.Stages = append(pl.Stages, p.buildStages(v, data, canPause)...)
	p.reconnectPostgres(&pl, v, data)
	return step.UnlessDone(pl, v), nil
}

// renameWarnings lists the members that get another name. Monitoring and scripts may use the old one.
func renameWarnings(old, rebuilt view.View) (warnings []string) {
	for _, h := range guard.ReachableHostNames(rebuilt) {
		m, _ := old.At(h)
		was, is := old.MemberName(h), rebuilt.MemberName(h)
		if was != is && (m.Started() || view.InstallationOn(old, h).Own()) {
			warnings = append(warnings, fmt.Sprintf("the member on %s is renamed from %s to %s; "+
				"to keep its name, set etcd_member_name in the inventory", h, was, is))
		}
	}
	return warnings
}

// createdByThisCommand reports whether the existing cluster was created by this same command, either with
// this token or in an interrupted run.
func (p CreateCluster) createdByThisCommand(v view.View) bool {
	if v.ClusterID() == view.ExpectedClusterID(v, p.Token) {
		return true
	}
	token, ok := health.UnfinishedCreateToken(v)
	if !ok || v.ClusterID() != view.ExpectedClusterID(v, token) {
		return false
	}
	made, _ := config.TokenTime(token)
	return slices.ContainsFunc(p.interrupted, func(c interruptedCreate) bool { return c.created(token, v.ClusterID()) }) ||
		!p.Since.IsZero() && !made.Before(p.Since.Truncate(time.Second))
}

// buildStages returns the stages that turn blank hosts into a cluster that is ready for use.
func (p CreateCluster) buildStages(v view.View, data memberData, canPause plan.Safeguard) []plan.Stage {
	token := data.record.Token
	id := view.ExpectedClusterID(v, token)
	// Fix the hosts at planning time. A host that is unreachable in a later observation must
	// not count as done.
	hosts := guard.ReachableHosts(v)
	formed := formedAs(id, hosts)
	var certs []plan.Step
	if view.LayoutOn(v, view.AnyHost).TLS {
		certs = append(certs, plan.Step{ID: plan.StepMakeCA, Title: "create the CA", Act: plan.MakeCA{}, Until: hasCA, Needs: []plan.Safeguard{caForCreate()}})
	}
	var install, files, start, finish []plan.Step
	for _, spec := range hosts {
		h := spec.Name
		conf := plan.Install{Host: h, File: view.Conf, State: config.StateNew, Token: token, At: view.CustomPath(v, h, view.Conf)}
		certs = append(certs, step.IssueCerts(v, h)...)
		install = append(install, step.InstallEtcd(v, h)...)
		files = slices.Concat(files, step.PrepareHost(v, h), step.ProvideSettingsFiles(v, h, plan.FoundingSettings(v, h), nil, formed), step.BackUpReplacedConf(v, h, plan.AnyOf(formed, guard.FileInstalled(conf))))
		files = append(files, plan.Step{ID: plan.StepWriteConfig, Title: "write etcd.conf", Host: h, Act: conf, Until: plan.AnyOf(formed, guard.FileInstalled(conf)), Together: true})
		files = append(append(files, step.UnblockStart(v, h)...), reloadForStart(v, h)...)
		hasRightData := dataDirEmptyOrOf(h, id)
		if data.isSeeded {
			install = append(install, plan.ForClient("patroni", data.installEtcdutl(v, h, data.existsOn(v, h))...)...)
			hasRightData = isRestored(h, data.existsOn(v, h))
		}
		start = append(start, step.StartUnit(v, h, step.EtcdInstalled(h), hasRightData))
		existing := plan.Refresh{Host: h, File: view.Conf, At: view.CustomPath(v, h, view.Conf)}
		finish = append(finish, plan.Step{ID: plan.StepSetStateExisting, Title: "set initial-cluster-state to existing", Host: h, Act: existing, Until: plan.All(formed, guard.EndpointsCurrent(existing)), Together: true})
		finish = append(finish, step.ReloadEditedUnit(v, h)...)
	}
	for i, n := 0, len(start); i < n; i++ {
		// Start all members in parallel: with Type=notify, each start blocks until there is a
		// quorum.
		start[i].Until = plan.AnyOf(formed, start[i].Until)
		h := start[i].Host
		// Enable the units only after the start, so that a run abandoned earlier leaves
		// nothing that starts at boot.
		start = append(start, step.EnableUnit(v, h), waitForMember(h, formed))
	}
	start = append(step.InParallel(start), waitForCluster(formed))
	for _, spec := range hosts {
		env := plan.Refresh{Host: spec.Name, File: view.EnvFile}
		finish = append(finish, plan.Step{ID: plan.StepRefreshClientEnv, Title: "update etcdctl.sh", Host: spec.Name, Act: env, Until: guard.EndpointsCurrent(env), Together: true})
	}
	for _, name := range v.Wanted.InfraHosts {
		if _, member := v.Wanted.Host(name); !member {
			env := plan.Refresh{Host: name, File: view.EnvFile}
			finish = append(finish, plan.Step{ID: plan.StepRefreshClientEnv, Title: "update etcdctl.sh", Host: name, Act: env, Until: step.UnlessUnreachable(v, name, guard.EndpointsCurrent(env))})
		}
	}
	finish = append(step.InParallel(finish), monitoringTargetSteps(v)...)
	var seeding []plan.Stage
	if data.isSeeded {
		seeding = data.stages(v, canPause)
		for _, stage := range seeding {
			plan.ForClient("patroni", stage.Steps...)
		}
		finish = append(finish, plan.ForClient("patroni", data.deleteWorkFiles(v)...)...)
	}
	stages := slices.Concat([]plan.Stage{
		{Title: "install etcd", Steps: step.InParallel(install)},
		{Title: "issue certificates", Steps: certs},
		{Title: "prepare the hosts", Steps: step.InParallel(files)},
	}, seeding, []plan.Stage{
		{Title: "start all members at once", Steps: start},
		{Title: "update the configuration files", Steps: finish},
	}, p.authStages(v, formed, data.isSeeded))
	// Last on the members: until the ID is recorded, a rerun resumes this creation.
	last := &stages[len(stages)-1]
	last.Steps = append(last.Steps, plan.Step{ID: plan.StepRecordClusterID, Title: "record the cluster ID", Act: plan.Remember{}, Until: step.ClusterIDRecorded(id)})
	return stages
}

func waitForMember(h string, formed plan.Condition) plan.Step {
	return plan.Step{ID: plan.StepWaitMember, Title: "wait until the member answers", Host: h, Until: plan.AnyOf(formed, guard.MemberComesUp(h)),
		Patience: plan.Starting, Etcd: true, Sees: &view.Glimpse{Unit: true}}
}

func waitForCluster(formed plan.Condition) plan.Step {
	return plan.Step{ID: plan.StepWaitCluster, Title: "wait until the cluster has formed", Until: plan.All(formed, guard.HasLeader),
		Patience: plan.Starting, Etcd: true}
}

func hasCA(v view.View) error {
	if v.Admin.CA == "" {
		return fmt.Errorf("there is no CA in files/pki")
	}
	return nil
}

// formedAsWanted holds when exactly the inventory's hosts are voters and they answer. An
// unreachable host counts as a member and does not have to answer.
func formedAsWanted(v view.View) error { return formedOn(v, guard.ReachableHosts(v)) }

// formedAs holds when the cluster answers on the given hosts with the expected ID.
func formedAs(id uint64, hosts []inventory.Host) plan.Condition {
	return func(v view.View) error {
		if v.ClusterID() != id {
			return fmt.Errorf("cluster %s does not answer yet", view.ID(id))
		}
		return formedOn(v, hosts)
	}
}

func formedOn(v view.View, hosts []inventory.Host) error {
	for _, h := range hosts {
		if err := guard.MemberAnswers(h.Name)(v); err != nil {
			return err
		}
		if err := guard.IsVoter(h.Name)(v); err != nil {
			return err
		}
	}
	if n := len(v.Members); n != len(v.Wanted.Hosts) {
		return fmt.Errorf("the cluster has %d members, but the inventory has %d hosts", n, len(v.Wanted.Hosts))
	}
	return nil
}

// matchesInventory reports whether a healthy cluster exists that matches the inventory.
func matchesInventory(v view.View) bool {
	return formedAsWanted(v) == nil && guard.HasLeader(v) == nil && len(v.Alarms()) == 0
}
