package pghistory

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	commandTimeout = 6 * time.Minute
	snapshotFile   = "backup.db"
	exitFailed     = 1
	exitRefused    = 3
	// maxRounds limits how often the operator answers a refusal, and how often it runs status.
	maxRounds = 6
)

// An operator runs etcdrill, and does what it advises.
type operator struct {
	site   *site
	oracle *oracle
	binary string
	dir    string // the working directory
	// killsAt is where the next run that gets there is killed; empty once that has happened.
	killsAt killPoint
}

// An outcome is how a command has ended.
type outcome struct {
	status         int
	stdout, stderr string
}

// etcdrill runs the binary. An exit status other than 0 is not an error.
func (o *operator) etcdrill(ctx context.Context, args ...string) (outcome, error) {
	ofCommand, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	var stdout, stderr bytes.Buffer
	cmd := o.command(ofCommand, args...)
	cmd.Stdout = io.MultiWriter(&stdout, o.site.log.Writer())
	cmd.Stderr = io.MultiWriter(&stderr, o.site.log.Writer())
	err := o.runUntilKillPoint(ofCommand, cmd)
	if ofCommand.Err() != nil {
		return outcome{}, fmt.Errorf("etcdrill %s has not ended: %w", args[0], ofCommand.Err())
	}
	if _, exited := errors.AsType[*exec.ExitError](err); err != nil && !exited {
		return outcome{}, err
	}
	status := cmd.ProcessState.ExitCode()
	o.site.log.Printf("%s exits with %d", args[0], status)
	if wasKilled := status < 0; wasKilled && o.killsAt != "" {
		o.killsAt = ""
		return o.etcdrill(ctx, args...)
	}
	return outcome{status, stdout.String(), stderr.String()}, nil
}

// command returns a run of the binary, and writes its line to the transcript.
func (o *operator) command(ctx context.Context, args ...string) *exec.Cmd {
	o.site.log.Print("$ etcdrill ", strings.Join(args, " "))
	cmd := exec.CommandContext(ctx, o.binary, args...)
	cmd.Dir = o.dir
	cmd.Env = append(os.Environ(), "INVENTORY="+o.site.lab.Info().Inventory)
	return cmd
}

// runUntilKillPoint runs a command, and kills it if it gets to the operator's kill point.
func (o *operator) runUntilKillPoint(ctx context.Context, cmd *exec.Cmd) error {
	if err := cmd.Start(); err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	var watching sync.WaitGroup
	defer watching.Wait()
	defer stop()
	if o.killsAt != "" && o.killsAt != notKilled {
		watching.Go(func() {
			if await(ctx, commandTimeout, func() error { return o.checkKillPoint(ctx) }) == nil {
				_ = cmd.Process.Kill() // it may have exited
			}
		})
	}
	return cmd.Wait()
}

// checkKillPoint returns an error until a recovery has got to the operator's kill point.
func (o *operator) checkKillPoint(ctx context.Context) error {
	if o.killsAt == whenSeeded {
		_, err := os.Stat(filepath.Join(o.site.stateDir(), "seed.etcd.json"))
		return err
	}
	for _, i := range o.site.shop.instances {
		if i.runsPatroni() {
			if state, _ := i.state(ctx); state.Pause {
				return nil
			}
		}
	}
	return errors.New("no Patroni reports the pause")
}

// prepare runs a command of the set-up, which has to succeed.
func (o *operator) prepare(ctx context.Context, args ...string) error {
	result, err := o.etcdrill(ctx, args...)
	if err == nil && result.status != 0 {
		return fmt.Errorf("%s exits with %d:\n%s", args[0], result.status, result.stderr)
	}
	return err
}

// createCluster returns the command that creates the site's etcd cluster.
func (h history) createCluster(options ...string) []string {
	if h.auth == on {
		options = append(options, "-auth")
	}
	return append([]string{"createCluster"}, options...)
}

// recoverSite runs the history's recovery, and then follows status.
func (o *operator) recoverSite(ctx context.Context) error {
	if o.site.outage != noOutage {
		return o.endOutage(ctx)
	}
	command := []string{"restore", filepath.Join(o.dir, snapshotFile)}
	if o.site.recovery == rebuild {
		command = o.site.createCluster("-clean=true")
	}
	finishReturns, err := o.site.staggerReturns(ctx)
	if err != nil {
		return err
	}
	o.killsAt = o.site.killed
	first, err := o.insist(ctx, command, exitRefused) // after a failure, status is asked
	o.killsAt = ""
	if err := errors.Join(err, finishReturns()); err != nil {
		return err
	}
	o.judge(ctx, command, first)
	if err := o.site.bringBack(ctx); err != nil {
		return err
	}
	hostHasReturned := o.site.victim != noHost && o.site.damage.canBeUndone() && o.site.fate == returns
	if first.status == exitRefused && hostHasReturned {
		if _, err := o.follow(ctx, command); err != nil {
			return err
		}
	}
	return o.followStatus(ctx)
}

// insist runs a command. While it exits with one of the statuses, insist runs it again with the
// consent and the waivers that its refusal names.
func (o *operator) insist(ctx context.Context, command []string, statuses ...int) (result outcome, err error) {
	if command[0] != "status" {
		o.oracle.repairBegan.CompareAndSwap(nil, new(time.Now()))
	}
	for range maxRounds {
		if err := o.prepareWaivers(ctx, command); err != nil {
			return result, err
		}
		result, err = o.etcdrill(ctx, command...)
		if err != nil {
			return result, err
		}
		if result.status != exitRefused {
			o.noteWaivers(command)
		}
		next := answerRefusal(command, result.stderr, o.acceptsWaiver)
		if !slices.Contains(statuses, result.status) {
			break
		}
		removedTag, err := o.followTagAdvice(ctx, result.stderr)
		if err != nil {
			return result, err
		}
		listedHosts := false
		if command[0] != "status" { // the operator tries the repair first
			if listedHosts, err = o.listHostsIfAsked(result.stderr); err != nil {
				return result, err
			}
		}
		if !removedTag && !listedHosts && slices.Equal(next, command) {
			break
		}
		command = next
	}
	return result, nil
}

// follow runs a command to its end, and has the oracle judge it.
func (o *operator) follow(ctx context.Context, command []string) (outcome, error) {
	result, err := o.insist(ctx, command, exitRefused, exitFailed)
	if err == nil {
		o.judge(ctx, command, result)
	}
	return result, err
}

// judge passes on the success of a command that makes a statement about PostgreSQL.
func (o *operator) judge(ctx context.Context, command []string, result outcome) {
	if result.status == 0 && slices.Contains([]string{"restore", "createCluster", "status"}, command[0]) {
		o.oracle.checkSuccess(ctx, command[0])
	}
}

// followStatus runs what status advises, until it passes or has no more advice.
func (o *operator) followStatus(ctx context.Context) error {
	followed := map[string]bool{} // advice that has not helped is not followed again
	for range maxRounds {
		// A person would give Patroni a moment too. If it lacks etcd, status has to say so.
		now := time.Now()
		_ = await(ctx, reconnectTimeout, func() error { return o.site.shop.reachedEtcdAfter(ctx, now) })

		report, err := o.follow(ctx, []string{"status", "-sudo", "-json", "-check"})
		if err != nil || report.status == 0 {
			return err
		}
		advice, err := adviceIn(report.stdout, o.acceptsWaiver)
		advice = slices.DeleteFunc(advice, func(r remedy) bool { return followed[fmt.Sprint(r)] })
		if err != nil {
			return err
		}
		if len(advice) == 0 {
			if listedHosts, err := o.listHostsIfAsked(report.stdout); !listedHosts || err != nil {
				return err
			}
			continue
		}
		followed[fmt.Sprint(advice[0])] = true
		for _, command := range advice[0] {
			result, err := o.follow(ctx, command)
			if err != nil {
				return err
			}
			if result.status != 0 {
				break
			}
		}
	}
	return nil
}
