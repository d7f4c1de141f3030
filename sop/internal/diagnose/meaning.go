package diagnose

// meanings say what status has seen, for each rule whose cause is not known in advance.
var meanings = map[string]string{
	"cluster-changed":         "The hosts run a cluster with another ID than the one that etcdrill has recorded.",
	"cluster-unreachable":     "No member answers the admin host.",
	"data-rolled-back":        "The cluster serves older data than it had before.",
	"member-slow":             "A member answers, but too slowly.",
	"client-url-unreachable":  "A member runs, but the admin host cannot reach its client URL.",
	"member-unresponsive":     "etcd runs on a host, but does not answer requests.",
	"member-partitioned":      "A member answers, but has no leader, while the others have a quorum.",
	"member-host-unreachable": "A member does not answer, and etcdrill cannot log in to its host.",
	"member-unstarted":        "A member was added to the member list, but has never started.",
	"member-not-in-inventory": "The member list has a member whose host is not in the inventory.",
	"host-not-member":         "The inventory has a host that is not in the member list.",
	"peer-link-down":          "Two members that both serve cannot reach each other.",
	"client-cannot-connect":   "A client's host cannot connect to a member.",
	"patroni-start-fails":     "Patroni runs, but has not finished starting.",
	"postgres-without-leader": "A PostgreSQL cluster has no leader.",
	"leader-changes":          "The members often elect a new leader.",
	"requests-failing":        "A member reports failed requests.",
}

// Description explains a rule to a reader who has only its ID.
func (r Rule) Description() string {
	if meaning, ok := meanings[r.ID]; ok {
		return meaning + " " + r.Cause
	}
	return r.Cause
}
