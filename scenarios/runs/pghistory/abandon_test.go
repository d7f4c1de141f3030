package pghistory

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/internal/parallel"
	"github.com/etcdrill/etcdrill/lab/container"
)

// A repairPoint is where the first repair of an outage is killed. Only its fences then protect the rows.
type repairPoint string

const (
	notAbandoned repairPoint = "no"
	whenFenced   repairPoint = "fenced"
	whenStarted  repairPoint = "started"
	whenRepaired repairPoint = "repaired"
)

var (
	abandonWords = map[repairPoint]string{
		whenFenced:   "The first repair is killed as it begins to start etcd, and the members are started by hand.",
		whenStarted:  "The first repair is killed once it has started the members.",
		whenRepaired: "The first repair is killed once etcd has a quorum.",
	}
	// stageAt has the title of the stage that begins at each point.
	stageAt = map[repairPoint]string{
		whenFenced:   " start etcd",
		whenStarted:  " wait for a quorum",
		whenRepaired: " reconnect PostgreSQL",
	}
)

// abandonRepair kills a repair, brings etcd back if that has not, and waits until the old leader key has expired.
func (o *operator) abandonRepair(ctx context.Context) error {
	s := o.site
	if s.abandoned == notAbandoned {
		return nil
	}
	s.log.Print(abandonWords[s.abandoned])
	o.oracle.repairBegan.CompareAndSwap(nil, new(time.Now()))
	if err := o.killRepairAt(ctx, stageAt[s.abandoned]); err != nil {
		return err
	}
	err := parallel.Each(s.members, func(m *container.Machine) error {
		_, err := m.Run(ctx, "systemctl", "start", "etcd")
		return err
	})
	if err != nil {
		return err
	}
	expiry := time.Now().Add(3 * ttl / 2 * time.Second)
	return await(ctx, stepTimeout, func() error {
		if time.Now().Before(expiry) {
			return errors.New("the key could still be there")
		}
		return nil
	})
}

// killRepairAt starts all members, and sends SIGKILL when the run prints the title of a stage.
func (o *operator) killRepairAt(ctx context.Context, title string) error {
	var hosts []string
	for _, m := range o.site.members {
		hosts = append(hosts, m.Host())
	}
	repair := o.command(ctx, "startMember", strings.Join(hosts, ","))
	progress, err := repair.StderrPipe()
	if err != nil {
		return err
	}
	if err := repair.Start(); err != nil {
		return err
	}
	lines := bufio.NewScanner(io.TeeReader(progress, o.site.log.Writer()))
	for lines.Scan() {
		if strings.HasSuffix(lines.Text(), title) {
			err := repair.Process.Kill()
			_ = repair.Wait() // it reports the signal
			return err
		}
	}
	return fmt.Errorf("the repair has no stage %q: %w", title, errors.Join(lines.Err(), repair.Wait(), io.EOF))
}
