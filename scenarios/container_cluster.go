package scenarios

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/container"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/sop"
	"github.com/etcdrill/etcdrill/sop/pki"
)

// machines drives a container lab. The etcdrill processes run on this machine and connect to
// the lab over SSH. The clients run on this machine too. The executor has no rig and only records
// the results.
type machines struct {
	executor   *executor
	lab        *container.Lab
	dial       workload.Dial
	executable string // the etcdrill binary to run
	path       string // PATH for etcdrill, which needs ssh; empty for the default
}

const machinesGroup = "etcd" // the group in a container lab's inventory

// leader polls each member until one reports that it is the leader.
func (m *machines) leader(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	for {
		var last error
		for _, h := range m.executor.intended {
			leads, err := m.leads(ctx, Endpoints(h)[0])
			if leads {
				return h, nil
			}
			last = cmp.Or(err, last)
		}
		if err := pause(ctx, 50*time.Millisecond); err != nil {
			return "", errors.Join(errors.New("no member reports that it is the leader"), last)
		}
	}
}

func (m *machines) leads(ctx context.Context, url string) (bool, error) {
	r, err := m.status(ctx, url)
	return err == nil && r.Leader == r.Header.MemberId, err
}

// status requests the status of one member.
func (m *machines) status(ctx context.Context, url string) (*clientv3.StatusResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	etcd, err := m.dial(ctx, url)
	if err != nil {
		return nil, err
	}
	defer etcd.Close()
	return etcd.Status(ctx, url)
}

// evidence collects the input of the checkers.
func (m *machines) evidence(ctx context.Context) (check.Evidence, error) {
	s := m.executor
	q := check.Query{Dial: m.dial, History: s.history, Log: true, Hash: true, Endpoints: Endpoints(s.intended...)}
	for _, h := range s.intended {
		q.Intended = append(q.Intended, "https://"+net.JoinHostPort(h, "2380"))
	}
	if s.unsettled() {
		q.Intended = nil
	}
	return check.Collect(ctx, q)
}

func (m *machines) pki() pki.Dir {
	return pki.Dir(filepath.Join(filepath.Dir(m.lab.Info().Inventory), "files", "pki"))
}

// operate runs an etcdrill process that connects to the lab over SSH, and waits for it to
// exit. If after is not empty, the process is interrupted, as by Ctrl-C, when a step with that
// title is done. The error is an infrastructure error. The outcome says how the process
// exited.
func (m *machines) operate(ctx context.Context, name string, args []string, after string) (o Outcome, err error) {
	inventory := m.lab.Info().Inventory
	home := filepath.Dir(inventory)
	state := filepath.Join(home, ".etcdrill")
	out := m.executor.dir.path("operators", portableName(name))
	cmd := exec.CommandContext(ctx, m.executable, args...)
	cmd.Dir = home
	// This is the complete environment. Nothing is inherited from this process.
	cmd.Env = []string{
		"PATH=" + cmp.Or(m.path, "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"), "LANG=C.UTF-8", "HOME=" + home,
		"INVENTORY=" + inventory, "CLUSTER=" + machinesGroup, "ETCDRILL_CALLED=etcdrill",
	}
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = grace()
	earlier := runsIn(state)
	o.Began = time.Now()
	if err := cmd.Start(); err != nil {
		return o, fmt.Errorf("etcdrill %v: %w", args, err)
	}
	var watching sync.WaitGroup
	attending, left := context.WithCancel(ctx)
	if after != "" {
		watched := Command{Inventory: inventory, Kill: &Kill{Title: after, State: sop.Done}}
		watching.Go(func() {
			for pause(attending, followEvery) == nil {
				if watched.reached(earlier) {
					_ = cmd.Process.Signal(os.Interrupt) // the exit status shows whether the signal arrived
					return
				}
			}
		})
	}
	err = cmd.Wait()
	left()
	watching.Wait()
	o.Ended, o.Stdout, o.Stderr = time.Now(), stdout.String(), stderr.String()
	if p := cmd.ProcessState; p != nil {
		o.CPU = p.UserTime() + p.SystemTime()
	}
	for suffix, said := range map[string][]byte{".out": stdout.Bytes(), ".err": stderr.Bytes()} {
		if err := os.WriteFile(out+suffix, said, 0o644); err != nil {
			return o, fmt.Errorf("save the output of etcdrill: %w", err)
		}
	}
	var ended *exec.ExitError
	if err != nil && !errors.As(err, &ended) {
		return o, fmt.Errorf("etcdrill %v: %w", args, err)
	}
	o.Status = cmd.ProcessState.ExitCode()
	if run, ok := newRunIn(state, earlier); ok {
		if o.Journal, err = readJournal(run); err != nil {
			return o, err
		}
	}
	return o, nil
}

// keepLogs saves the service logs of every host. If a host's logs cannot be read, the error is
// written to its log file.
func (m *machines) keepLogs(ctx context.Context) {
	for _, one := range m.lab.Machines() {
		var b bytes.Buffer
		err := one.Exec(ctx, nil, &b, "sh", "-c", `journalctl --no-pager -o short-iso-precise -u etcd -u patroni -u vip-manager; cat /pg/log/patroni/*.log 2>/dev/null || true`)
		if err != nil {
			fmt.Fprintf(&b, "\nthe log is incomplete: %v\n", err)
		}
		if err := os.WriteFile(m.executor.dir.path("members", portableName(one.Host())+".log"), b.Bytes(), 0o644); err != nil {
			m.executor.summary.blame(Infra, "save the logs of %s: %v", one.Host(), err)
		}
	}
}
