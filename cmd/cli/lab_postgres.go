package cli

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/etcdrill/etcdrill/lab/container/postgres"
	"github.com/etcdrill/etcdrill/scenarios/runs/interactive"
	"github.com/etcdrill/etcdrill/sop/command"
)

// wantedPostgres reads -postgres and -patroni of lab:up. It returns Patroni's settings, or nil
// for a lab without PostgreSQL, and the kind of lab.
func wantedPostgres(c command.Call) (*postgres.Settings, string, error) {
	switch kind := c.Text("kind"); {
	case !c.Bool("postgres") && !c.Has("patroni"):
		return nil, labKind(c), nil
	case c.Has("postgres") && !c.Bool("postgres"):
		return nil, "", errors.New("-patroni= starts PostgreSQL: remove it or -postgres=false")
	case kind != "" && kind != "container":
		return nil, "", fmt.Errorf("PostgreSQL runs only in a container lab: remove -kind=%s", kind)
	case c.Has("from"):
		return nil, "", errors.New("the lab runs PostgreSQL only on a new cluster: use -inventory= instead of -from=")
	}
	settings, err := postgres.ParseSettings(c.List("patroni")...)
	if err != nil {
		return nil, "", fmt.Errorf("-patroni: %w", err)
	}
	return &settings, "container", nil
}

// startPostgres starts etcd and PostgreSQL in the new lab that an inventory belongs to.
func (p Program) startPostgres(ctx context.Context, inventory string, settings postgres.Settings) error {
	executable, err := os.Executable()
	if err != nil {
		return err
	}
	lab, err := interactive.OpenRunningLab(ctx, interactive.RunningLabSpec{Inventory: inventory, Group: os.Getenv(envCluster), Executable: executable})
	if err != nil {
		return err
	}
	fmt.Fprintln(p.Stderr, "starting etcd and PostgreSQL")
	about, err := lab.StartPostgres(ctx, settings, os.Getenv("PATH"))
	if err == nil {
		fmt.Fprintln(p.Stderr, about)
	}
	return errors.Join(err, lab.Close())
}
