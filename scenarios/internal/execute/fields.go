package execute

// Cluster, PlaySpec and Result are public, so other packages reach their private fields through
// these functions.

// SetUserPath sets the PATH of the user's shell commands.
func SetUserPath(spec *PlaySpec, path string) { spec.userPath = path }

// SetPrepared makes a scenario call prepared after its set-up, and go on when that returns.
func SetPrepared(spec *PlaySpec, prepared func()) {
	if prepared != nil {
		spec.prepared = &prepared
	}
}

// VotersAtStart returns the number of voters at the start of the command under test.
func VotersAtStart(r Result) int { return r.voters }

// WithVotersAtStart returns a result with another such number, for tests.
func WithVotersAtStart(r Result, n int) Result {
	r.voters = n
	return r
}

// ExecutorOf returns the executor behind a cluster, for tests.
func ExecutorOf(c *Cluster) *Executor { return c.executor }
