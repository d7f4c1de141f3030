package safeguard

// A Description says what a safeguard checks, and what waiving it risks.
type Description struct {
	Name, Topic string
	Checks      string // Markdown
	Risk        string // plain text; empty if it cannot be waived
}

// All lists every safeguard, by topic.
func All() (all []Description) {
	for _, topic := range safeguardTopics {
		for _, s := range topic.safeguards {
			all = append(all, Description{s.name, topic.name, s.checks, s.risk})
		}
	}
	return all
}

// Risk returns the risk of waiving a safeguard, or "" if it cannot be waived.
func Risk(name string) string {
	for _, topic := range safeguardTopics {
		for _, s := range topic.safeguards {
			if s.name == name {
				return s.risk
			}
		}
	}
	return ""
}
