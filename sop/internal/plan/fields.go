package plan

// DonorChosen returns SaveSnapshot.chosen.
func DonorChosen(s SaveSnapshot) bool { return s.chosen }

// WithDonorChosen returns s with SaveSnapshot.chosen set.
func WithDonorChosen(s SaveSnapshot, to bool) SaveSnapshot {
	s.chosen = to
	return s
}

// CopyChosen returns BringSnapshot.chosen.
func CopyChosen(b BringSnapshot) bool { return b.chosen }

// WithCopyChosen returns b with BringSnapshot.chosen set.
func WithCopyChosen(b BringSnapshot, to bool) BringSnapshot {
	b.chosen = to
	return b
}

// FollowUpWarnings returns Plan.followUps.
func FollowUpWarnings(p Plan) []string { return p.followUps }

// PostgresCluster returns Step.postgres.
func PostgresCluster(s Step) string { return s.postgres }

// SetPostgresCluster sets Step.postgres.
func SetPostgresCluster(s *Step, to string) { s.postgres = to }

// ForClient marks steps on a member that are planned only because a kind of client is running.
func ForClient(kind string, steps ...Step) []Step {
	for i := range steps {
		steps[i].forClient = kind
	}
	return steps
}

// Independently marks steps of PostgreSQL clusters, so that all clusters run in parallel, and each goes
// as far as it can.
func Independently(steps []Step) []Step {
	for i := range steps {
		steps[i].independent = true
	}
	return steps
}

// IsIndependent reports whether Independently has marked a step.
func IsIndependent(s Step) bool { return s.independent }

// WithPermanent returns r with Refusal.certain set.
func WithPermanent(r Refusal, to bool) Refusal {
	r.certain = to
	return r
}

// SigningRequests returns Refusal.missing.
func SigningRequests(r *Refusal) []SigningRequest { return r.missing }

// SetSigningRequests sets Refusal.missing.
func SetSigningRequests(r *Refusal, to []SigningRequest) { r.missing = to }

// SetHintCommands sets Refusal.commands.
func SetHintCommands(r *Refusal, to []string) { r.commands = to }
