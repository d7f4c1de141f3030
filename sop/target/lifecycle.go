package target

import (
	"context"
	"fmt"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/lifecycle"
)

func lifecycleTargets() []Target {
	return []Target{{
		Name: "createCluster", Summary: "creates the cluster that the inventory describes",
		Flags: append(procedureFlags(
			clean(),
			etcdSafeguard(),
			boolean("auth").about("enable authentication in the new cluster").
				more("A rebuild keeps authentication on without this flag; `-auth=false` turns it off"),
		), confirm()),
		Examples: []string{
			"etcdrill createCluster -plan",
			"etcdrill createCluster -clean=false # never clear an existing cluster",
		},
		See:              "tasks/create.md",
		ReadsAllJournals: true,
		Build:            buildCreateCluster,
	}, {
		Name: "destroyCluster", Summary: "stops the whole cluster and sets its data aside",
		Discards: true,
		Flags:    append(procedureFlags(clean(), etcdSafeguard()), confirm()),
		Examples: []string{
			"etcdrill destroyCluster -plan",
			"etcdrill destroyCluster -confirm=55e5a31c8c4133fe # in a script",
		},
		See: "tasks/create.md",
		Build: func(_ context.Context, b Builder) (plan.Procedure, error) {
			return lifecycle.DestroyCluster{
				Clean:     b.Override("clean"),
				Safeguard: b.Override("safeguard"),
				Stamp:     b.stamp(),
			}, nil
		},
	}, {
		Name: "purgeCluster", Summary: "stops the whole cluster and deletes all its data",
		Discards: true,
		About: "It also deletes data that was set aside earlier, the keys, the systemd unit and etcdctl's " +
			"environment. It ignores `etcd_clean` and `etcd_safeguard`.",
		Flags:    append(procedureFlags(), confirm()),
		Examples: []string{"etcdrill purgeCluster -plan", "etcdrill purgeCluster"},
		See:      "tasks/create.md",
		Build: func(_ context.Context, b Builder) (plan.Procedure, error) {
			return lifecycle.PurgeCluster{Since: b.Began}, nil
		},
	}, {
		Name: "purgeHost", Summary: "deletes what etcd left on a host that is in no cluster",
		Discards: true,
		Args:     []Arg{{"HOST", hostHelp}},
		Flags:    append(procedureFlags(), confirm()),
		Examples: []string{"etcdrill purgeHost 10.10.10.12"},
		See:      "tasks/create.md",
		Build: func(_ context.Context, b Builder) (plan.Procedure, error) {
			return lifecycle.PurgeHost{Host: b.arg(0)}, nil
		},
	}}
}

func buildCreateCluster(_ context.Context, b Builder) (plan.Procedure, error) {
	token, err := config.NewToken(b.Began, b.Random)
	if err != nil {
		return nil, err
	}
	auth := b.Override("auth")
	p := lifecycle.CreateCluster{
		Clean:     b.Override("clean"),
		Safeguard: b.Override("safeguard"),
		Auth:      auth != nil && *auth,
		NoAuth:    auth != nil && !*auth,
		Waive:     b.List("waive"),
		Token:     token,
		Stamp:     b.stamp(),
	}
	p, isResumed := lifecycle.ResumeCreate(p, b.History, b.Began)
	if isResumed {
		fmt.Fprintln(b.Notices, "resuming an interrupted run: a cluster that it created is not replaced again")
	}
	return p, nil
}
