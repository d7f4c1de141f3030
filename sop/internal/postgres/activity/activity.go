package activity

import "time"

// An Activity is what an instance is doing. Its text is a value in the JSON of status.
type Activity string

// The activities.
const (
	Primary       Activity = "primary"
	StandbyLeader Activity = "standby leader"
	Replica       Activity = "replica"

	Starting         Activity = "starting"
	CrashRecovery    Activity = "in crash recovery"
	Promoting        Activity = "promoting"
	Stopping         Activity = "stopping"
	Restarting       Activity = "restarting"
	Rewinding        Activity = "rewinding"
	TakingBaseBackup Activity = "taking a base backup"
	Bootstrapping    Activity = "bootstrapping"

	Stopped     Activity = "stopped"
	Failed      Activity = "failed"
	WithoutData Activity = "without data"

	Unknown Activity = "unknown"
)

// Writes says whether clients can commit on an instance.
type Writes int

// The zero value is the cautious one.
const (
	MayAcceptWrites Writes = iota
	AcceptsWrites
	WillAcceptWrites // once it has started, or has been promoted
	AcceptsNoWrites
)

// A State is the classification of an instance.
type State struct {
	Activity Activity
	// Evidence says how that is known, or why it is not. It is a clause, such as "pg_rewind runs".
	Evidence string
	Writes   Writes
	// Lasted is how long the activity has been under way; zero if that is not known.
	Lasted time.Duration
	// IsStalled is set if an activity that should end by itself was seen to make no progress.
	IsStalled bool
	// HasServer is set if a PostgreSQL server runs in the data directory, even if it accepts no connections.
	HasServer bool
	// IsConfirmed is set if Patroni's REST API reports PostgreSQL as running. Only then does it report a position.
	IsConfirmed bool

	// awaitsPatroni is set for a stopped instance that Patroni starts or rewinds in one of its next loops.
	awaitsPatroni bool
}

// Serves reports whether the instance has its role, and accepts connections.
func (s State) Serves() bool { return s.Leads() || s.Activity == Replica }

// Leads reports whether it is a primary that accepts writes, or the leader of a standby cluster.
func (s State) Leads() bool { return s.Writes == AcceptsWrites || s.Activity == StandbyLeader }

// LeadsUnderPatroni is Leads for an instance whose Patroni says so itself.
func (s State) LeadsUnderPatroni() bool { return s.IsConfirmed && s.Leads() }

// IsDown reports whether nothing runs in the data directory. It is false if that is not known.
func (s State) IsDown() bool {
	return s.Activity == Stopped || s.Activity == Failed || s.Activity == WithoutData
}

// EndsByItself reports whether the instance goes on to another activity without a person.
func (s State) EndsByItself() bool {
	switch s.Activity {
	case Starting, CrashRecovery, Promoting, Stopping, Restarting, Rewinding, TakingBaseBackup, Bootstrapping:
		return true
	}
	return s.awaitsPatroni
}

// ReplacesData reports whether the files in the data directory are being replaced. They prove nothing meanwhile.
func (s State) ReplacesData() bool {
	return s.Activity == Rewinding || s.Activity == TakingBaseBackup || s.Activity == Bootstrapping
}

// LostByStop says what a stop or a restart of the instance's Patroni would destroy now. It is empty if that only
// interrupts something which begins again at the next start.
func (s State) LostByStop() string {
	switch s.Activity {
	case Rewinding: // see remove_data_directory_on_rewind_failure
		return "the whole data directory: a cancelled pg_rewind leaves it unusable, and Patroni may delete it"
	case TakingBaseBackup:
		return "the part of the base backup that has been copied"
	case Bootstrapping:
		return "the database that is being created or restored"
	}
	return ""
}

// String returns the words that follow "is", with how long the activity has lasted if it ends by itself.
func (s State) String() string {
	switch {
	case s.Activity == Primary, s.Activity == StandbyLeader, s.Activity == Replica:
		return "a " + string(s.Activity)
	case s.Activity == Failed:
		return "in a failed state"
	case s.EndsByItself() && s.Lasted >= time.Second:
		return string(s.Activity) + " for the last " + s.Lasted.String()
	}
	return string(s.Activity)
}

// Describe returns String with the evidence.
func (s State) Describe() string { return s.String() + " (" + s.Evidence + ")" }
