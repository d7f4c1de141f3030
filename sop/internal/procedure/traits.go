package procedure

import (
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// The built-in procedures that declare traits.
func init() {
	plan.RegisterTraits(AddMember.traits)
	plan.RegisterTraits(Compact.traits)
	plan.RegisterTraits(CreateCluster.traits)
	plan.RegisterTraits(Defragment.traits)
	plan.RegisterTraits(DestroyCluster.traits)
	plan.RegisterTraits(DisarmAlarm.traits)
	plan.RegisterTraits(EnableAuth.traits)
	plan.RegisterTraits(Migrate.traits)
	plan.RegisterTraits(MoveLeadership.traits)
	plan.RegisterTraits(PurgeCluster.traits)
	plan.RegisterTraits(PurgeHost.traits)
	plan.RegisterTraits(ReloadConfig.traits)
	plan.RegisterTraits(RemoveMember.traits)
	plan.RegisterTraits(removeStray.traits)
	plan.RegisterTraits(RepairMember.traits)
	plan.RegisterTraits(ReplaceMember.traits)
	plan.RegisterTraits(Restart.traits)
	plan.RegisterTraits(Restore.traits)
	plan.RegisterTraits(RotateAuthority.traits)
	plan.RegisterTraits(RotateCerts.traits)
	plan.RegisterTraits(Snapshot.traits)
	plan.RegisterTraits(StartMember.traits)
}

// inEveryView is for a trait that does not depend on the state of the cluster.
func inEveryView(view.View) bool { return true }

// inEndpointLists reports whether clients should list a member that was looked up.
func inEndpointLists(m view.Member, found bool) bool { return found && !view.IsJoining(m) }
