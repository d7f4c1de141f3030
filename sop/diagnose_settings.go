package sop

// settingsRules are about the members' etcd settings.
func settingsRules() []rule { return nil }
