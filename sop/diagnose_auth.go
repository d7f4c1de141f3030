package sop

// authRules are about whether authentication is enabled as intended.
func authRules() []rule {
	return []rule{{
		id: "auth-disabled", severity: SeverityWarning,
		cause: "A new cluster has no users and no authentication unless it is created with -auth.",
		detect: func(v View) []finding {
			message := v.authOffNotice()
			if message == "" {
				return nil
			}
			manual := "If it is meant to be off, remove etcd_root_password from the inventory"
			if lost := v.Admin.lostAuth; lost != nil {
				manual += " and delete " + lost.path
			}
			manual += "."
			if len(v.Wanted.Postgres) > 0 {
				manual = "Create the users that Patroni and vip-manager log in as (with Pigsty: ./pgsql.yml -t pg_etcd). " + manual
			}
			return []finding{{message: message, manual: manual, remedy: []advice{runTarget(targetEnableAuth)}}}
		},
	}}
}
