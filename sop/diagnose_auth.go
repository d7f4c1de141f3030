package sop

// authRules are about whether authentication is enabled as intended.
func authRules() []rule { return nil }
