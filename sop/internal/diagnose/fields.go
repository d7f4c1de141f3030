package diagnose

// WithHosts returns r with Report.hosts set.
func WithHosts(r Report, to []string) Report {
	r.hosts = to
	return r
}
