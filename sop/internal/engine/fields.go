package engine

// PlanDigest returns Runner.digest.
func PlanDigest(r *Runner) string { return r.digest }
