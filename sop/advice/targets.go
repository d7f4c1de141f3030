package advice

// A TargetName is a target of etcdrill that advice can call.
type TargetName string

// Run advises a call of etcdrill. Add flags with Command.With and Command.WithValue.
func Run(target TargetName, operands ...string) Command {
	return Command{Target: target, Operands: operands}
}

// Status advises to diagnose the cluster.
func Status() Command { return Run(TargetStatus) }

// StatusAsRoot advises a diagnosis that also reads the members' data and their clients' files.
func StatusAsRoot() Command { return Status().With(FlagSudo) }

// AddMember advises to add a host, or to finish adding it.
func AddMember(host string) Command { return Run(TargetAddMember, host) }

// RemoveMember advises to remove a member, given by its host or its ID.
func RemoveMember(member string) Command { return Run(TargetRemoveMember, member) }

// RepairMember advises to repair the installation on a host.
func RepairMember(host string) Command { return Run(TargetRepairMember, host) }

// StopMember advises to stop etcd on a host.
func StopMember(host string) Command { return Run(TargetStopMember, host) }

// Restart advises a rolling restart.
func Restart() Command { return Run(TargetRestart) }

// ReloadConfig advises to update the endpoint lists.
func ReloadConfig() Command { return Run(TargetReloadConfig) }

// RollOut advises to give every member what the inventory asks for.
func RollOut() Command { return ReloadConfig().With(FlagSettings).With(FlagRestart) }

// Upgrade advises to move the members to a newer version.
func Upgrade(version string) Command { return Run(TargetUpgrade, version) }

// Downgrade advises to move the members to an older version.
func Downgrade(version string) Command { return Upgrade(version).With(FlagDowngrade) }

// RotateCA advises one phase of a CA rotation.
func RotateCA[Phase ~string](phase Phase) Command {
	return Run(TargetRotateCerts).WithValue(FlagCA, string(phase))
}

// Compact advises to compact the key history. The user chooses how many revisions to keep.
func Compact() Command { return Run(TargetCompact).WithValue(FlagKeep, "N") }

// Snapshot advises to save a snapshot in a file that the user chooses.
func Snapshot() Command { return Run(TargetSnapshot, "FILE") }

// Restore advises to restore a snapshot that the user chooses.
func Restore() Command { return Run(TargetRestore, "FILE") }
