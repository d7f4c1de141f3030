package target

import (
	"context"

	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure"
)

func applyTargets() []Target {
	return []Target{{
		Name: "apply", Summary: "makes the cluster match the inventory, with one plan for all differences",
		About: "It runs the built-in commands that remove the differences in members, addresses, settings, version, " +
			"certificates, authentication and endpoint lists. It needs a yes at a terminal, or `-expect`. It never edits " +
			"the inventory, and never destroys, restores, repairs, downgrades, or turns a protection off. " +
			"Its dry run reads as root, also without `-sudo`.",
		Discards: true,
		Flags: append(procedureFlags(
			beside(boolean("check"), "plan").about("with -plan: exit with status 1 if there are differences"),
			boolean("create").about("create the cluster if there is none, and no host has etcd's data or a Patroni"),
			choice("resume", ResumeStartOver, ResumeAbandon).
				about("forget an unfinished run: start-over plans what remains, and abandon changes nothing"),
			soak(),
		), twinData()),
		Examples: []string{
			"etcdrill apply -plan # the differences, and the hash of the plan",
			"etcdrill apply -rehearse",
			"etcdrill apply -expect=3f9c0a71be42 # without a terminal",
			"etcdrill apply -plan -check # exit status 1 if there are differences",
		},
		See: "tasks/pull-requests.md",
		Build: func(_ context.Context, b Builder) (plan.Procedure, error) {
			return procedure.Apply{MayCreate: b.Bool("create"), Resume: b.Text("resume"), Began: b.Began, Soak: b.soak()}, nil
		},
	}}
}
