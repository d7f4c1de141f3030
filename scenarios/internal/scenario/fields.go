package scenario

// Scenario, Start and Ending are public, so other packages reach their private fields through
// these functions.

// ExtrasOf returns the extras of a scenario, to read or to change them.
func ExtrasOf(s *Scenario) *Extras { return &s.extras }

// CaptureOf returns the capture that a scenario starts from, or nil.
func CaptureOf(s Start) *CapturedStart { return s.from }

// SetCapture makes a scenario start from a capture.
func SetCapture(s *Start, c *CapturedStart) { s.from = c }

// SetForScripts says whether users' commands run in the lab.
func SetForScripts(s *Start, on bool) { s.forScripts = on }

// Reruns reports whether a command that did not succeed runs again once the faults are removed.
func Reruns(e Ending) bool { return e.rerun }

// SetReruns sets what Reruns reports.
func SetReruns(e *Ending, on bool) { e.rerun = on }

// MayStop reports whether that second run may fail too.
func MayStop(e Ending) bool { return e.mayStop }

// SetMayStop sets what MayStop reports.
func SetMayStop(e *Ending, on bool) { e.mayStop = on }

// DiagnosisOf returns the diagnosis whose remedy is followed, or nil.
func DiagnosisOf(e Ending) *DiagnosisTest { return e.diagnosis }

// SetDiagnosis sets what DiagnosisOf returns.
func SetDiagnosis(e *Ending, d *DiagnosisTest) { e.diagnosis = d }
