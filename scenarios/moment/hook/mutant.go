package hook

import (
	"context"
	"slices"
	"strings"

	"google.golang.org/grpc"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A Mutant is etcdrill with one deliberate bug. Mutants show that the scenarios can detect
// bugs.
//
// A plan is data, and etcd and the hosts are interfaces. So a mutant runs the real
// procedures, and changes only what they plan, ask for, or send.
type Mutant struct {
	Name string
	Does string // "promotes a learner that it has not checked"
	// Caught lists the scenarios that are expected to detect the mutant. One detection is
	// enough.
	Caught []string

	// Of limits plan and view to the commands that begin with these words. If it is empty,
	// they also apply to the commands that set up a scenario.
	Of string

	procedure func(p plan.Procedure) plan.Procedure
	plan      func(p plan.Plan, v view.View) plan.Plan
	view      func(v view.View) view.View
	host      func(ctx context.Context, h host.Host, a host.Act) error
	conf      func(content string, h host.Host, s *observe.Site) string // rewrites a new member's etcd.conf
	site      func(s *observe.Site)
	request   func(ctx context.Context, method string, req any, call func() error) error
}

// Mutants returns all mutants.
func Mutants() []Mutant {
	disks := &backends{}
	return []Mutant{
		// adding a member
		{Name: "promote-blindly", Does: "promotes a learner without checking that it has caught up",
			Caught: []string{"learner-crashed-once-it-answered"},
			plan:   both(skip(plan.StepWaitServing, plan.StepWaitCaughtUp), forget("learner-alive", "peers-reach"))},
		{Name: "promote-unreached", Does: "does not check that the voters can reach the new member", Caught: []string{"firewall-before-promote"}, plan: forget("peers-reach", "learner-alive")},
		{Name: "add-as-voter", Does: "adds a voter instead of a learner", Caught: []string{"add", "newcomer-never-starts-from-one"}, request: asVoter},
		{Name: "list-the-learner", Does: "gives clients the learner's endpoint before it votes", Caught: []string{"add"},
			Of: "addMember", plan: stageBefore(plan.StepRefreshConfig, plan.StepPromote)},
		{Name: "list-before-it-answers", Does: "gives clients the endpoint of a new member that has not started", Caught: []string{"add"},
			Of: "addMember", plan: stageBefore(plan.StepRefreshConfig, plan.StepStart)},
		{Name: "ignore-former-data", Does: "starts a new member on existing data", Caught: []string{"add-on-copied-data", "add-on-stale-data"}, plan: forget("blank-host")},
		{Name: "ignore-dead-voters", Does: "adds a member although that endangers quorum", Caught: []string{"add-with-one-dead"}, plan: forget("votes", "voters-answer")},
		{Name: "initial-cluster-short", Does: "leaves the new member out of its own initial-cluster", Caught: []string{"add"}, conf: withoutSelf},
		{Name: "initial-cluster-of-the-inventory", Does: "writes initial-cluster from the inventory instead of the member list",
			Caught: []string{"add-beside-an-outdated-inventory"}, conf: inventoried},
		{Name: "quota-of-the-template", Does: "writes the template's quota instead of the members'", Caught: []string{"add-with-quota"}, conf: templateQuota},
		{Name: "no-snapshot", Does: "saves no snapshot before a membership change", Caught: []string{"add"}, plan: skip(plan.StepSnapshot)},
		{Name: "not-enabled", Does: "does not enable the unit", Caught: []string{"add"}, plan: skip(plan.StepEnableUnit)},
		{Name: "state-new", Does: "starts a new member as if the cluster were new", Caught: []string{"add"}, conf: stateNew},

		// removal
		{Name: "wipe-before-remove", Does: "stops a member and moves its data away before removing it from the cluster", Caught: []string{"remove"},
			Of: "removeMember", plan: stageBefore(plan.StepSetAsideData, plan.StepRemoveMember)},
		{Name: "references-last", Does: "removes a member that clients are still configured with", Caught: []string{"remove"},
			Of: "removeMember", plan: stageAfter(plan.StepRefreshConfig, plan.StepRemoveMember)},
		{Name: "remove-the-leader", Does: "does not transfer the leadership first", Caught: []string{"remove-leader"},
			plan: both(skip(plan.StepTransferLeader), forget("leader-handed-over"))},
		{Name: "go-on-with-the-leader", Does: "does not transfer the leadership when it resumes a removal", Caught: []string{"remove-leader-killed-early"},
			plan: both(skip(plan.StepTransferLeader), forget("leader-handed-over"))},
		{Name: "remove-another", Does: "uses the wrong member's ID", Caught: []string{"remove"}, plan: expelling(another)},
		{Name: "ids-by-name", Does: "finds the member to remove by its name", Caught: []string{"wrong-ca-on-the-newcomer"}, plan: expelling(byName)},
		{Name: "delete-data", Does: "deletes data instead of setting it aside", Caught: []string{"remove"}, host: deleting},
		{Name: "rename-the-directory", Does: "renames a data directory instead of moving its contents", Caught: []string{"unsynced-lost-once-removed"}, host: renaming},
		{Name: "delete-all-data", Does: "deletes the data of a cluster that it destroys", Caught: []string{"sample-destroy"}, host: deleting},
		{Name: "ignore-spare", Does: "removes a member although no failure could be tolerated afterwards", Caught: []string{"remove-without-spare"}, plan: forget("spare")},
		{Name: "leave-its-alarm", Does: "removes a corrupt member and does not clear its alarm", Caught: []string{"corrupt-removed-under-its-alarm"}, Of: "removeMember", plan: withoutStage(plan.StepDisarmAlarm)},
		{Name: "not-masked", Does: "leaves a removed member able to start", Caught: []string{"remove"}, plan: skip(plan.StepRemoveConfig)},
		{Name: "blame-the-network", Does: "leaves a removed member behind and reports that its host is unreachable", Caught: []string{"remove"},
			Of: "removeMember", plan: blamingTheNetwork},

		// migration and replacement
		{Name: "migrate-clients-last", Does: "updates the clients only after the old members are gone", Caught: []string{"migrate"},
			Of: "migrate", plan: both(stageAfter(plan.StepRefreshConfig, plan.StepRemoveMember), forget("stale-clients"))},
		{Name: "migrate-past-stale-clients", Does: "removes the last old member while a client has no other endpoint", Caught: []string{"migrate-refused-for-stale-clients"},
			Of: "migrate", plan: forget("stale-clients")},
		{Name: "replace-removes-first", Does: "removes a healthy member before its replacement has joined", Caught: []string{"replace"},
			Of: "replaceMember", plan: stageBefore(plan.StepRemoveMember, plan.StepAddLearner)},
		{Name: "replace-keeps-it-listed", Does: "leaves the replaced host in the inventory", Caught: []string{"replace"},
			Of: "replaceMember", plan: skip(plan.StepRemoveFromInventory)},

		// upgrade
		{Name: "upgrade-the-leader", Does: "restarts the leader without transferring the leadership", Caught: []string{"upgrade-to-3.7"},
			Of: "upgrade", plan: both(skip(plan.StepTransferLeader), forget("leader-handed-over"))},
		{Name: "upgrade-without-restart", Does: "installs the new version and leaves the old processes running", Caught: []string{"upgrade-to-3.7"},
			Of: "upgrade", plan: both(withoutStage(plan.StepWaitClusterVersion), withoutRestarts, skip(plan.StepSnapshot))},

		// authentication and CA rotation
		{Name: "auth-left-off", Does: "creates the root user and does not enable authentication", Caught: []string{"enable-auth"},
			Of: "enableAuth", plan: both(withoutStage(plan.StepEnableAuth), skip(plan.StepRemoveRootUser))},
		{Name: "auth-with-one-down", Does: "enables authentication while a member is down", Caught: []string{"enable-auth-with-one-down"},
			Of: "enableAuth", plan: forget("voters-answer")},
		{Name: "ca-without-restart", Does: "adds the new CA to the members' files and does not restart them", Caught: []string{"rotate-ca-trust"},
			Of: "rotateCerts -ca=trust", plan: withoutRestarts},
		{Name: "ca-old-certificates", Does: "switches to the new CA and leaves the members with their old certificates", Caught: []string{"rotate-ca-sign"},
			Of: "rotateCerts -ca=sign", plan: withoutStage(plan.StepWriteCert)},

		// restarts
		{Name: "restart-at-once", Does: "restarts the next member before the last answers", Caught: []string{"restart-one-slow-to-return"},
			plan: both(skip(plan.StepWaitMember, plan.StepSoak), forget("quorum", "one-cluster", "same-list", "votes", "voters-keep-up", "voters-answer"), asOutage),
			Of:   "restart"},
		{Name: "restart-the-leader", Does: "restarts the leader without a leadership transfer", Caught: []string{"restart"},
			plan: both(skip(plan.StepTransferLeader), forget("leader-handed-over"))},
		{Name: "ignore-force-new-cluster", Does: "restarts a member that has force-new-cluster", Caught: []string{"restart-with-force-new-cluster"}, site: overlookingForceNewCluster},
		{Name: "ignore-a-dead-member", Does: "restarts members while one is down", Caught: []string{"restart-with-one-down"}, plan: forget("voters-answer")},

		// maintenance
		{Name: "defragment-the-leader", Does: "defragments the leader without a leadership transfer", Caught: []string{"defragment"},
			plan: both(skip(plan.StepTransferLeader), forget("leader-handed-over"))},
		{Name: "defragment-with-one-dead", Does: "defragments a member while another is down", Caught: []string{"defragment-with-one-down"},
			Of: "defrag", plan: both(forget("voters-answer", "votes"), asOutage)},
		{Name: "disarm-blindly", Does: "disarms an alarm whose cause is still there", Caught: []string{"disarm-a-full-database"}, plan: forget("alarm-cause")},

		// work left undone
		{Name: "leave-it-behind", Does: "leaves the unit and data of a removed member in place", Caught: []string{"remove"}, Of: "removeMember", plan: withoutStage(plan.StepSetAsideData)},
		{Name: "forget-it-once-removed", Does: "assumes that a member that left the member list was also cleaned up", Caught: []string{"remove-killed-once-removed"}, Of: "removeMember", plan: offTheList},
		{Name: "leave-the-learner", Does: "leaves the unit and data of an abandoned learner in place", Caught: []string{"add-killed-given-up"}, Of: "removeMember", plan: withoutStage(plan.StepSetAsideData)},
		{Name: "leave-the-key", Does: "purges everything except a member's key", Caught: []string{"purge"}, plan: skip(plan.StepDeleteConfigDir)},
		{Name: "clients-not-told", Does: "does not update clients with a new member", Caught: []string{"add"}, Of: "addMember", plan: withoutStage(plan.StepRefreshConfig)},
		{Name: "nothing-to-reload", Does: "does not notice stale files", Caught: []string{"reload-stale-file"}, Of: "reloadConfig", plan: idle},
		{Name: "nothing-to-restart", Does: "assumes that all members were restarted", Caught: []string{"restart"}, Of: "restart", plan: idle},
		{Name: "nothing-to-rotate", Does: "assumes that all certificates are new", Caught: []string{"rotate-certificates"}, Of: "rotateCerts", plan: idle},
		{Name: "nothing-to-move", Does: "chooses the leader itself as the transferee", Caught: []string{"move-leader"}, Of: "moveLeader", plan: idle},
		{Name: "nothing-to-defragment", Does: "does not notice unused space", Caught: []string{"defragment"}, Of: "defrag", plan: idle},
		{Name: "nothing-to-compact", Does: "assumes that the history was compacted", Caught: []string{"compact"}, Of: "compact", plan: idle},

		// recovery
		{Name: "restore-over-the-data", Does: "deletes the data that a snapshot replaces", Caught: []string{"restore"}, host: deleting},
		{Name: "restore-any-snapshot", Does: "does not check which cluster a snapshot is from", Caught: []string{"restore-of-another-cluster"}, plan: forget("snapshot-cluster")},
		{Name: "newest-files", Does: "assumes that the most recently written data is the most advanced", Caught: []string{"survivors-one-behind"}, view: newestFiles},
		{Name: "highest-revision-on-disk", Does: "assumes that the backend with the highest revision is the most advanced", Caught: []string{"survivors-one-behind"},
			site: disks.of, view: disks.highest},
		{Name: "drop-what-is-not-known", Does: "drops the entries that a survivor does not know to be committed", Caught: []string{"survivors-one-behind"}, host: forgetful},
		{Name: "ignore-the-unread", Does: "assumes that an unreachable survivor is lost", Caught: []string{"survivors-one-unread"}, plan: forget("survivors")},
		{Name: "ignore-a-data-quorum", Does: "restores a cluster that would recover by itself", Caught: []string{"survivors-are-a-quorum"}, plan: forget("data-quorum")},

		// safeguards
		{Name: "safeguard-by-port", Does: "assumes that a host is empty when no port is open", Caught: []string{"create-over-all-crashed", "create-over-crashed"}, view: portsOnly},
		{Name: "ignore-etcd-clean", Does: "does not read etcd_clean and etcd_safeguard", Caught: []string{"destroy-safeguarded"}, view: unguarded},
		{Name: "ignore-consent", Does: "destroys a cluster without consent", Caught: []string{"destroy-wrong-consent"}, plan: noConsent},
		{Name: "purge-unasked", Does: "purges a cluster without consent", Caught: []string{"purge-wrong-consent"}, plan: noConsent},
		{Name: "purge-unsaved", Does: "saves no snapshot of a cluster that it purges", Caught: []string{"purge"}, Of: "purgeCluster", plan: withoutStage(plan.StepSnapshot)},
		{Name: "ignore-unreachable", Does: "assumes that an unreachable host is lost", Caught: []string{"destroy-host-off"}, plan: forget("unreachable")},
		{Name: "ignore-remembered", Does: "works on a different cluster than the inventory's", Caught: []string{"add-to-other-cluster"}, plan: forget("remembered-cluster")},
		{Name: "ignore-inventory", Does: "writes the endpoints of a stale inventory", Caught: []string{"add-stale-inventory"}, plan: forget("inventory-agrees")},
		{Name: "ignore-alarm", Does: "changes members under an alarm", Caught: []string{"alarm-raised"}, plan: forget("no-alarm", "quota-headroom")},
		{Name: "ignore-ca", Does: "does not compare the CA with the members'", Caught: []string{"wrong-ca-on-a-member"}, plan: forget("ca", "certificates")},
		{Name: "ignore-certificates", Does: "does not check the members' certificates", Caught: []string{"certificate-expired"}, plan: forget("certificates", "voters-answer", "ca")},
		{Name: "ignore-clocks", Does: "does not compare clocks", Caught: []string{"clock-off"}, plan: forget("clocks")},

		// the etcdrill process
		{Name: "no-lock", Does: "takes no lock", Caught: []string{"second-operator-removes"}, plan: noLock},
		{Name: "timeout-is-failure", Does: "assumes that a membership change that timed out was not applied", Caught: []string{"add-reply-lost", "remove-reply-lost"}, request: givingUp},
		{Name: "believe-the-reply", Does: "continues after a failed promotion without reading the member list", Caught: []string{"leader-isolated-at-promote"},
			request: pretending, plan: believing},
		{Name: "stale-list", Does: "trusts a member list that no quorum confirmed", Caught: []string{"leader-that-has-lost-the-others"}, request: unconfirmed},
		{Name: "same-token", Does: "creates every cluster with the same initial-cluster-token", Caught: []string{"old-member-after-destroy-and-create"}, procedure: sameToken},
		{Name: "hash-at-zero", Does: "hashes the key space at revision 0", Caught: []string{"add-after-compaction"}, request: hashAtZero},
	}
}

// InjectInto applies the mutant to the requests that a site sends to its hosts.
func (m Mutant) InjectInto(s *observe.Site) {
	if m.site != nil {
		m.site(s)
	}
	if m.host == nil && m.conf == nil {
		return
	}
	hosts := s.Hosts
	s.Hosts = func(spec inventory.Host) (host.Host, error) {
		h, err := hosts(spec)
		if err != nil {
			return nil, err
		}
		return &spoiltHost{Host: h, mutant: m, site: s, meant: map[string][]byte{}}, nil
	}
}

// Unary is the mutant's gRPC interceptor.
func (m Mutant) Unary(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, call grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	next := func() error { return call(ctx, method, req, reply, cc, opts...) }
	if m.request == nil {
		return next()
	}
	return m.request(ctx, method, req, next)
}

// Procedure applies the mutant to a procedure.
func (m Mutant) Procedure(p plan.Procedure) plan.Procedure {
	if m.procedure != nil {
		p = m.procedure(p)
	}
	if m.plan == nil && m.view == nil || m.Of != "" && !strings.HasPrefix(p.String()+" ", m.Of+" ") {
		return p
	}
	return spoilt{p, m}
}

// A spoilt procedure applies a mutant to the plans of the procedure that it wraps.
type spoilt struct {
	plan.Procedure
	mutant Mutant
}

// Unwrap lets the engine find the optional methods of the procedure.
func (s spoilt) Unwrap() plan.Procedure { return s.Procedure }

// Plan implements sop.Procedure.
func (s spoilt) Plan(v view.View) (plan.Plan, error) {
	seen := v
	if s.mutant.view != nil {
		seen = s.mutant.view(v)
	}
	p, err := s.Procedure.Plan(seen)
	if err != nil || p.Empty() {
		return p, err
	}
	if see := s.mutant.view; see != nil {
		through := func(c plan.Condition) plan.Condition { return func(v view.View) error { return c(see(v)) } }
		p = eachNeed(p, func(n plan.Safeguard) (plan.Safeguard, bool) { n.Holds = through(n.Holds); return n, true })
	}
	if s.mutant.plan != nil {
		p = s.mutant.plan(p, v)
		if !slices.ContainsFunc(p.Steps(), func(step plan.Step) bool { return step.Until(v) != nil }) {
			return plan.Plan{}, nil // the mutant sees nothing to do; scenarios must detect the omission
		}
	}
	return p, nil
}
