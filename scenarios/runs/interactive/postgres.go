package interactive

import (
	"context"
	"fmt"

	"github.com/etcdrill/etcdrill/lab/container/postgres"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
)

// StartPostgres creates the etcd cluster in a new container lab, and starts PostgreSQL, Patroni
// and vip-manager on it. The lab's inventory needs PostgreSQL hosts; see WithPostgres. It
// returns a description of the running cluster. A lab with a layout keeps its etcd cluster.
func (l *RunningLab) StartPostgres(ctx context.Context, settings postgres.Settings, path string) (string, error) {
	r := l.rig
	if r.Layout == nil {
		if err := createCluster(ctx, r, path); err != nil {
			return "", err
		}
	}
	members, err := r.Hosts()
	if err != nil {
		return "", err
	}
	d, err := r.StartPostgres(ctx, settings, members, "")
	if err != nil {
		return "", err
	}
	about := fmt.Sprintf("PostgreSQL cluster %s runs with %s; its primary is on %s", d.Spec.Cluster, settings, d.Spec.Machines[0].Host())
	if r.Layout == nil || r.Layout.HasVIP() {
		about += ", and its virtual IP is " + d.Spec.VIP.Addr().String()
	}
	return about, nil
}

func createCluster(ctx context.Context, r *rig.Rig, path string) error {
	o, err := r.Command(ctx, rig.Command{Args: []string{"createCluster"}, Out: result.Dir(r.Backend.Dir()).Path("createCluster"), Env: map[string]string{"PATH": path}})
	if err == nil && o.Status != 0 {
		err = fmt.Errorf("createCluster: %s", rig.ErrorMessage(o.Stderr))
	}
	return err
}
