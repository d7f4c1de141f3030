package rig

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/etcdrill/etcdrill/sop/plan/safeguard"

	"github.com/etcdrill/etcdrill/scenarios/moment"
	"github.com/etcdrill/etcdrill/scenarios/moment/hook"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig/backend"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/target"
)

// A Command is an etcdrill process on the rig's admin host.
type Command struct {
	Args []string          // target, arguments, flags
	Env  map[string]string // added to the standard environment
	Kill *Kill             // when to kill the process; nil for never
	// Out is the base path of the output files, to which ".out" and ".err" are appended. The
	// files are kept.
	Out string
	// Moments is called at each moment of the run, while the process waits.
	Moments func(ctx context.Context, o *Held, m moment.Moment)
	// Fill replaces the placeholders in the arguments of a second process that runs during
	// this one.
	Fill func(ctx context.Context, words []string) ([]string, error)
	// Inventory is the path of another admin host's copy of the inventory. If it is empty, the
	// rig's inventory is used.
	Inventory string
}

// A Kill says when to send SIGKILL to a Command.
type Kill struct {
	// Point is the number of the kill point at which the process kills itself. If it is 0, the
	// process is killed from outside as soon as its journal has a record of the given step in
	// the given state.
	Point  int
	State  journal.State
	StepID plan.StepID
}

// An Outcome is the result of a Command.
type Outcome struct {
	Status         int // exit status; 128+9 if the process was killed
	Stdout, Stderr string
	Journal        []journal.Record // empty if the target writes no journal
	Began, Ended   time.Time
	Killed         bool
	CPU            time.Duration // CPU time used
	Others         []Other       // processes that ran while it waited, in order
}

// An Other is a second process that ran during a Command.
type Other struct {
	Args []string
	Outcome
}

// followEvery is the interval at which a journal is polled.
const followEvery = 2 * time.Millisecond

// grace returns how long the process has to exit after the caller cancels. It allows the
// process to finish the change in flight and to report the state of the run.
func grace() time.Duration { return plan.StandardDeadlines()[plan.Acting] + 2*time.Second }

// ErrNoExecutable reports that a rig has no etcdrill binary.
var ErrNoExecutable = errors.New("the rig has no etcdrill executable")

// Command runs a process to its end. When ctx ends, the process is interrupted, as by
// Ctrl-C, and killed if it does not stop. The error is an infrastructure error; the
// Outcome says how the process ended.
func (r *Rig) Command(ctx context.Context, c Command) (Outcome, error) {
	if len(c.Args) > 0 && c.Args[0] == "enableAuth" { // the lab's own clients are unknown to it, and have a login
		c.Args = WithWaivers(c.Args, safeguard.UnknownClients)
	}
	if r.Executable == "" {
		return Outcome{}, ErrNoExecutable
	}
	stdout, err := os.Create(c.Out + ".out")
	if err != nil {
		return Outcome{}, fmt.Errorf("save the output of etcdrill: %w", err)
	}
	defer stdout.Close()
	stderr, err := os.Create(c.Out + ".err")
	if err != nil {
		return Outcome{}, fmt.Errorf("save the output of etcdrill: %w", err)
	}
	defer stderr.Close()

	var gate *hook.Listener
	if c.Moments != nil {
		if gate, err = hook.Listen(r.Backend.Dir()); err != nil {
			return Outcome{}, err
		}
		defer gate.Close()
		env := map[string]string{"ETCDRILL_GATE": gate.Path}
		maps.Copy(env, c.Env)
		c.Env = env
	}
	if c.Inventory == "" {
		c.Inventory = r.Inventory()
	}
	earlier := runsIn(c.state())
	o := Outcome{Began: time.Now()}
	p, err := r.Backend.Operate(ctx, append([]string{r.Executable}, MapHostsInArgs(c.Args, r.ListedAs)...), r.environment(c), filepath.Dir(c.Inventory), stdout, stderr)
	if err != nil {
		return o, fmt.Errorf("start etcdrill %v: %w", c.Args, err)
	}
	attended := make(chan error, 1)
	held := r.Hold(p, c.Out, c.Fill)
	if gate != nil {
		go func() {
			attended <- gate.Attend(func(m hook.Moment) hook.Reply {
				held.lose, m.Host = false, r.Address(m.Host)
				if m.State == moment.Unheard {
					held.lost.Store(true)
				}
				c.Moments(ctx, held, m)
				return hook.Reply{Lose: held.lose}
			})
		}()
	}
	o.Status, err = r.attend(ctx, p, c, earlier)
	o.Ended, o.CPU = time.Now(), p.CPU()
	if gate != nil {
		gate.Close()
		err = errors.Join(err, <-attended)
		o.Others = held.others
	}
	if err != nil {
		return o, fmt.Errorf("etcdrill %v: %w", c.Args, err)
	}
	o.Killed = o.Status == 128+int(syscall.SIGKILL)
	if err := ReadOutput(&o, c.Out); err != nil {
		return o, err
	}
	if run, ok := newRunIn(c.state(), earlier); ok {
		o.Journal, err = result.ReadJournal(run)
	}
	for i, rec := range o.Journal {
		o.Journal[i].Host, o.Journal[i].ActHost = r.Address(rec.Host), r.Address(rec.ActHost)
	}
	return o, err
}

// state returns the directory in which the process stores its journals.
func (c Command) state() string { return filepath.Join(filepath.Dir(c.Inventory), ".etcdrill") }

// environment returns the complete environment of the process. Nothing is inherited from this
// process, so that a rehearsal does not depend on the user's environment.
func (r *Rig) environment(c Command) []string {
	env := map[string]string{
		"PATH": "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "LANG": "C.UTF-8",
		"HOME":      filepath.Dir(c.Inventory),
		"INVENTORY": c.Inventory, "CLUSTER": r.Group,
		"ETCDRILL_CALLED": "etcdrill",
	}
	if len(target.Registered()) > 0 {
		env[target.EnvRegisters] = target.Registers()
	}
	maps.Copy(env, r.Backend.Surroundings())
	maps.Copy(env, c.Env)
	if c.Kill != nil && c.Kill.Point > 0 {
		env["ETCDRILL_KILL"] = fmt.Sprint(c.Kill.Point)
	}
	var list []string
	for _, name := range slices.Sorted(maps.Keys(env)) {
		list = append(list, name+"="+env[name])
	}
	return list
}

// attend waits for the process to exit. It signals the process if c.Kill requires that or ctx
// ends.
func (r *Rig) attend(ctx context.Context, p backend.Process, c Command, earlier []string) (int, error) {
	var look <-chan time.Time
	if c.Kill != nil && c.Kill.Point == 0 {
		tick := time.NewTicker(followEvery)
		defer tick.Stop()
		look = tick.C
	}
	stop, deadline := ctx.Done(), make(<-chan time.Time)
	for {
		var err error
		select {
		case <-p.Done():
			return p.Wait()
		case <-look:
			if c.reached(earlier) {
				look, err = nil, p.Signal(syscall.SIGKILL)
			}
		case <-stop:
			t := time.NewTimer(grace())
			defer t.Stop()
			stop, deadline, err = nil, t.C, p.Signal(syscall.SIGTERM)
		case <-deadline:
			deadline, err = nil, p.Signal(syscall.SIGKILL)
		}
		if err != nil && !errors.Is(err, os.ErrProcessDone) {
			return 0, err
		}
	}
}

// reached reports whether the journal of the current run has the record at which the process
// must be killed.
func (c Command) reached(earlier []string) bool {
	k := c.Kill
	step := moment.At{Step: string(k.StepID)}
	run, ok := newRunIn(c.state(), earlier)
	if !ok {
		return false
	}
	records, err := result.ReadJournal(run)
	return err == nil && slices.ContainsFunc(records, func(rec journal.Record) bool {
		return rec.Step > 0 && rec.State == k.State && moment.MatchesStep(step, moment.Moment{StepID: rec.StepID, Title: rec.Title})
	})
}

// ReadOutput reads a process's output from the files out+".out" and out+".err".
func ReadOutput(o *Outcome, out string) error {
	for suffix, to := range map[string]*string{".out": &o.Stdout, ".err": &o.Stderr} {
		b, err := os.ReadFile(out + suffix)
		if err != nil {
			return fmt.Errorf("read the output of etcdrill: %w", err)
		}
		*to = string(b)
	}
	return nil
}

// runsIn returns the paths of the journals in a state directory, oldest first.
func runsIn(state string) []string {
	all, err := filepath.Glob(filepath.Join(state, "runs", "*", "journal.jsonl"))
	if err != nil {
		return nil // the pattern is a constant
	}
	return slices.DeleteFunc(all, func(name string) bool {
		info, err := os.Lstat(filepath.Dir(name))
		return err != nil || !info.IsDir() // skip latest, a symlink to another run
	})
}

// newRunIn returns the first journal that is not in earlier. Later ones may belong to a second
// process.
func newRunIn(state string, earlier []string) (string, bool) {
	for _, run := range runsIn(state) {
		if !slices.Contains(earlier, run) {
			return run, true
		}
	}
	return "", false
}

// WithWaivers returns the command with the named safeguards added to those that it already
// waives.
func WithWaivers(args []string, names ...string) []string {
	waive := strings.Join(names, ",")
	args = slices.DeleteFunc(slices.Clone(args), func(w string) bool {
		if more, ok := strings.CutPrefix(w, "-waive="); ok {
			for _, name := range strings.Split(more, ",") {
				if !slices.Contains(strings.Split(waive, ","), name) {
					waive += "," + name
				}
			}
			return true
		}
		return strings.HasPrefix(w, "-reason=")
	})
	return append(args, "-waive="+waive, "-reason=rehearsal")
}
