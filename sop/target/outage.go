package target

import (
	"context"

	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/lifecycle"
)

func outageTargets() []Target {
	return []Target{{
		Name: "stopCluster", Summary: "pauses Patroni and stops all members, for a planned outage",
		About: "It saves a snapshot first. The members keep their data, and PostgreSQL keeps running.",
		Flags: append(procedureFlags(), confirm()),
		Examples: []string{
			"etcdrill stopCluster -plan -sudo",
			"etcdrill stopCluster -confirm=55e5a31c8c4133fe # in a script",
		},
		See: "tasks/restart.md",
		Build: func(_ context.Context, b Builder) (plan.Procedure, error) {
			return lifecycle.StopCluster{Since: b.since(lifecycle.StopCluster{})}, nil
		},
	}, {
		Name: "pausePatroni", Summary: "keeps a PostgreSQL cluster from promoting a replica during a repair by hand",
		About: "It works even if no Patroni reaches etcd. If etcd accepts no writes, it fences the instances that may " +
			"lack rows instead. It blocks a silent host at the members, and fails if that is no complete fence. " +
			"`startCluster` undoes all of that.",
		Args:     []Arg{{"SCOPE", "Patroni's name of the PostgreSQL cluster"}},
		Flags:    procedureFlags(),
		Examples: []string{"etcdrill pausePatroni pg-test"},
		See:      "operating/dba.md",
		Build: func(_ context.Context, b Builder) (plan.Procedure, error) {
			return lifecycle.PausePatroni{Scope: b.arg(0)}, nil
		},
	}, {
		Name: "startCluster", Summary: "starts the members and each primary, and resumes Patroni",
		About: "It ends the outage that `stopCluster` began. Run it even if etcd has started at boot. " +
			"It also ends `pausePatroni`, and finishes a repair that has left a fence or a pause.",
		Flags:    procedureFlags(),
		Examples: []string{"etcdrill startCluster -plan -sudo", "etcdrill startCluster"},
		See:      "tasks/restart.md",
		Build:    func(context.Context, Builder) (plan.Procedure, error) { return lifecycle.StartCluster{}, nil },
	}}
}
