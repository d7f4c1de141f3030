package interactive

import (
	"context"
	"fmt"

	"github.com/etcdrill/etcdrill/lab/container/postgres"
	"github.com/etcdrill/etcdrill/scenarios/internal/result"
	"github.com/etcdrill/etcdrill/scenarios/internal/rig"
)

// StartPostgres creates the etcd cluster in a new container lab, and starts PostgreSQL, Patroni
// and vip-manager on it. The lab's inventory needs PostgreSQL hosts; see WithPostgres. It
// returns a description of the running cluster.
func (l *RunningLab) StartPostgres(ctx context.Context, settings postgres.Settings, path string) (string, error) {
	r := l.rig
	o, err := r.Command(ctx, rig.Command{Args: []string{"createCluster"}, Out: result.Dir(r.Backend.Dir()).Path("createCluster"), Env: map[string]string{"PATH": path}})
	if err == nil && o.Status != 0 {
		err = fmt.Errorf("createCluster: %s", rig.ErrorMessage(o.Stderr))
	}
	if err != nil {
		return "", err
	}
	members, err := r.Hosts()
	if err != nil {
		return "", err
	}
	d, err := r.StartPostgres(ctx, settings, members, "")
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("PostgreSQL cluster %s runs with %s; its primary is on %s, and its virtual IP is %s",
		d.Spec.Cluster, settings, d.Spec.Machines[0].Host(), d.Spec.VIP.Addr()), nil
}
