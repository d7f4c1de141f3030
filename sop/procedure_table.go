package sop

// The built-in procedures that declare traits.
func init() {
	registerTraits(AddMember.traits)
	registerTraits(Compact.traits)
	registerTraits(CreateCluster.traits)
	registerTraits(Defragment.traits)
	registerTraits(DestroyCluster.traits)
	registerTraits(DisarmAlarm.traits)
	registerTraits(EnableAuth.traits)
	registerTraits(Migrate.traits)
	registerTraits(MoveLeadership.traits)
	registerTraits(PurgeCluster.traits)
	registerTraits(PurgeHost.traits)
	registerTraits(RemoveMember.traits)
	registerTraits(removeStray.traits)
	registerTraits(RepairMember.traits)
	registerTraits(ReplaceMember.traits)
	registerTraits(Restart.traits)
	registerTraits(Restore.traits)
	registerTraits(RotateAuthority.traits)
	registerTraits(Snapshot.traits)
	registerTraits(StartMember.traits)
}

// inEveryView is for a trait that does not depend on the state of the cluster.
func inEveryView(View) bool { return true }

// inEndpointLists reports whether clients should list a member that was looked up.
func inEndpointLists(m Member, found bool) bool { return found && !m.pends() }
