package sop

// ScopeOf widens a scope by what a procedure has to know beside what all do.
func ScopeOf(p Procedure, scope Scope) Scope {
	if a, ok := p.(interface{ Asks(s *Scope) }); ok {
		a.Asks(&scope)
	}
	return scope
}

// SubjectsOf are the hosts that a procedure is about, if it is about some.
func SubjectsOf(p Procedure) []string {
	switch p := p.(type) {
	case interface{ Subject() string }:
		return []string{p.Subject()}
	case interface{ Subjects() []string }:
		return p.Subjects()
	}
	return nil
}
