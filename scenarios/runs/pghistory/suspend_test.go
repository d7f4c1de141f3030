package pghistory

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/etcdrill/etcdrill/internal/parallel"
	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/lab/container"
)

// A colleague on another admin host begins the recovery first. That run is suspended, and wakes up when the
// operator has finished.

// A suspension says at which of its actions the colleague's run is suspended.
type suspension string

const (
	notSuspended   suspension = "no"
	atFirstAction  suspension = "first"
	atSecondAction suspension = "second"

	wokenRunChanges property = "a run that had lost its lock has changed the site"
)

var suspensionWords = map[suspension]string{
	atFirstAction:  "A colleague's run is suspended at its first action, and wakes up after the recovery.",
	atSecondAction: "A colleague's run is suspended at its second action, and wakes up after the recovery.",
}

func (h *history) suspensionDimension() dimension {
	return oneOf("suspended", &h.suspended, notSuspended, atFirstAction, atSecondAction)
}

// drawSuspension has random numbers of its own, so that it changes no other part of a seed's history.
func (h *history) drawSuspension(seed uint64) {
	drawValues(rand.New(rand.NewPCG(seed, 1)), []dimension{h.suspensionDimension()})
	if h.checkSuspension() != nil {
		h.suspended = notSuspended
	}
}

func (h history) checkSuspension() error {
	hasNoQuorum := slices.Contains([]outage{noOutage, lostQuorum, blackout}, h.outage)
	if h.suspended != notSuspended && (!hasNoQuorum || h.abandoned != notAbandoned || h.victim != noHost) {
		return errors.New("the key suspended needs a lost quorum, no victim, and no abandoned repair")
	}
	return nil
}

// recoverBesideColleague is recoverSite, with the history's suspended run around it.
func (o *operator) recoverBesideColleague(ctx context.Context) error {
	if o.site.suspended == notSuspended {
		return o.recoverSite(ctx)
	}
	o.site.log.Print(suspensionWords[o.site.suspended])
	ofColleague, kill := context.WithCancel(ctx)
	defer kill()
	run, err := o.suspendColleague(ofColleague)
	if err != nil {
		return err
	}
	err = parallel.Each(o.site.members, func(m *container.Machine) error {
		_, err := m.Run(ctx, "rm", "-f", "/run/etcdrill.lock") // as the refusal advises
		return err
	})
	if err != nil {
		return err
	}
	if err := o.recoverSite(ctx); err != nil || run == nil {
		return err
	}
	return o.wake(ctx, run)
}

// A colleagueRun is a process that has been started.
type colleagueRun struct {
	*exec.Cmd
	stderr bytes.Buffer
	exited chan struct{}
}

// suspendColleague returns nil if the run is refused, or ends before that action.
func (o *operator) suspendColleague(ctx context.Context) (*colleagueRun, error) {
	inventory := o.site.lab.Info().Inventory
	dir := filepath.Join(o.dir, "colleague")
	if output, err := exec.CommandContext(ctx, "cp", "-a", filepath.Dir(inventory), dir).CombinedOutput(); err != nil {
		return nil, fmt.Errorf("copy the admin host's files: %w: %s", err, output)
	}
	command := o.firstCommand()
	for range maxRounds {
		if err := os.RemoveAll(filepath.Join(dir, ".etcdrill/runs/latest")); err != nil {
			return nil, err
		}
		run := &colleagueRun{Cmd: o.command(ctx, command...), exited: make(chan struct{})}
		run.Env = append(run.Env, "INVENTORY="+filepath.Join(dir, filepath.Base(inventory)))
		run.Stderr = io.MultiWriter(&run.stderr, o.site.log.Writer())
		if err := run.Start(); err != nil {
			return nil, err
		}
		go func() {
			defer close(run.exited)
			_ = run.Wait() // ProcessState has the status
		}()
		if run.awaitAction(ctx, filepath.Join(dir, ".etcdrill/runs/latest/journal.jsonl"), o.site.suspended) {
			return run, run.Process.Signal(syscall.SIGSTOP)
		}
		<-run.exited
		next := answerRefusal(command, run.stderr.String(), func(string) bool { return false })
		if run.ProcessState.ExitCode() != exitRefused || slices.Equal(next, command) {
			break
		}
		command = next
	}
	o.site.log.Print("the colleague's run has ended, so none is suspended")
	return nil, ctx.Err()
}

func (o *operator) firstCommand() []string {
	switch {
	case o.site.outage != noOutage:
		var hosts []string
		for _, m := range o.site.members {
			hosts = append(hosts, m.Host())
		}
		return []string{"startMember", strings.Join(hosts, ",")}
	case o.site.recovery == rebuild:
		return o.site.createCluster("-clean=true")
	}
	return []string{"restore", filepath.Join(o.dir, snapshotFile)}
}

// awaitAction reports whether the journal has got to an action before the run has exited.
func (r *colleagueRun) awaitAction(ctx context.Context, journal string, at suspension) bool {
	actions := 1
	if at == atSecondAction {
		actions = 2
	}
	for wait.Sleep(ctx, 2*time.Millisecond) == nil {
		select {
		case <-r.exited:
			return false
		default:
		}
		lines, _ := os.ReadFile(journal) // it may not exist yet
		if bytes.Count(lines, []byte(`"recorded"`)) >= actions {
			return true
		}
	}
	return false
}

// wake lets the run go on to its end. Its exit status does not matter, but the cluster and the primaries must stay.
func (o *operator) wake(ctx context.Context, run *colleagueRun) error {
	before, err := o.site.identity(ctx)
	if err != nil {
		return err
	}
	o.site.log.Print("the colleague's run wakes up")
	if err := run.Process.Signal(syscall.SIGCONT); err != nil {
		return err
	}
	select {
	case <-run.exited:
	case <-time.After(commandTimeout):
		return errors.New("the colleague's run has not ended")
	}
	o.site.log.Printf("the colleague's run exits with %d", run.ProcessState.ExitCode())
	after, err := o.site.identity(ctx)
	if err != nil || !slices.Equal(before, after) {
		o.oracle.report(wokenRunChanges, errors.Join(fmt.Errorf("it had %q, and has %q", before, after), err))
	}
	return nil
}

// identity returns the ID of the etcd cluster, and when each primary was started.
func (s *site) identity(ctx context.Context) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	etcd, err := s.connectToEtcd(ctx)
	if err != nil {
		return nil, err
	}
	defer etcd.Close()
	list, err := etcd.MemberList(ctx)
	if err != nil {
		return nil, err
	}
	all := []string{fmt.Sprintf("cluster %x", list.Header.ClusterId)}
	for _, sc := range s.scopes() {
		for _, primary := range sc.primaries(ctx) {
			started, err := primary.read(ctx, "SELECT pg_postmaster_start_time()::text")
			if err != nil {
				return nil, err
			}
			all = append(all, fmt.Sprintf("%s since %v", primary.name, started))
		}
	}
	slices.Sort(all)
	return all, nil
}
