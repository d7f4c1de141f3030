package fault

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/sop/host"
)

// Kill sends SIGKILL to etcd on a role's hosts. systemd restarts it.
func Kill(who Role) Fault { return kill{who, false} }

// Crash sends SIGKILL to etcd on a role's hosts, and keeps it down until the fault is
// removed.
func Crash(who Role) Fault { return kill{who, true} }

type kill struct {
	who  Role
	down bool
}

func (k kill) String() string {
	if k.down {
		return fmt.Sprintf("crash %s", k.who)
	}
	return fmt.Sprintf("kill %s", k.who)
}
func (k kill) Band() Band    { return Process }
func (k kill) Roles() []Role { return []Role{k.who} }

func (k kill) Kind() string {
	if k.down {
		return "crash"
	}
	return "kill"
}

func (k kill) Probe(g *Ground) error {
	_, err := needs[Members](g, "signal a member")
	return errors.Join(err, k.who.Check())
}

func (k kill) Plan(ctx context.Context, g *Ground) (Harm, error) {
	hosts, err := g.Cast.Hosts(ctx, g, k.who)
	if err != nil {
		return Harm{}, err
	}
	lab := g.Lab.(Members)
	before := make([]int, len(hosts))
	h := Harm{Hosts: hosts, Passing: !k.down, Returns: !k.down}
	h.Effects = Effects{LosesVote: true, KeepsFiles: true, Verb: "was killed"}
	if k.down {
		h.Effects.Verb = "crashed"
		h.Remedy.Start = hosts
	}
	h.Do = func(ctx context.Context) error {
		for i, name := range hosts {
			if k.down && g.keepsCrashed(name) { // this fault only keeps it down for longer
				before[i] = -1
				continue
			}
			u, err := runningUnit(ctx, g.Lab, name)
			if err != nil {
				return err
			}
			before[i] = u.PID
			if err := lab.Member(ctx, name, syscall.SIGKILL); err != nil {
				return err
			}
			if k.down { // otherwise systemd would restart it
				if err := hostIn(g.Lab, name).Do(ctx, host.Systemctl{Verb: host.Stop, Unit: u.Name}); err != nil {
					return err
				}
			}
		}
		return nil
	}
	h.Bit = func(ctx context.Context) error {
		for i, name := range hosts {
			switch u, err := unit(ctx, g.Lab, name); {
			case err != nil:
				return err
			case before[i] == 0 || u.PID == before[i]:
				return fmt.Errorf("etcd on %s is still process %d", name, u.PID)
			}
		}
		return nil
	}
	return h, nil
}

// Pause sends SIGSTOP to etcd on a role's hosts, like a stalled virtual machine. Removing
// the fault resumes it. The role may also be an instance of the workload.
func Pause(who Role) Fault { return pause{who} }

type pause struct{ who Role }

func (p pause) String() string { return fmt.Sprintf("pause %s", p.who) }
func (p pause) Kind() string   { return "pause" }
func (p pause) Band() Band     { return Process }
func (p pause) Roles() []Role  { return []Role{p.who} }

func (p pause) Probe(g *Ground) error {
	_, err := needs[Members](g, "signal a member")
	return errors.Join(err, p.who.Check())
}

func (p pause) Plan(ctx context.Context, g *Ground) (Harm, error) {
	hosts, err := g.Cast.Hosts(ctx, g, p.who)
	if err != nil {
		return Harm{}, err
	}
	if p.who.IsInstance() {
		return pauseInstance(g, hosts[0]), nil
	}
	lab := g.Lab.(Members)
	silent := false
	h := Harm{Hosts: hosts, Remedy: Remedy{Resume: hosts}}
	h.Effects = Effects{LosesVote: true, KeepsFiles: true, Verb: "was paused"}
	h.Do = func(ctx context.Context) error {
		for _, name := range hosts {
			if _, err := runningUnit(ctx, g.Lab, name); err != nil {
				return err
			}
			if err := lab.Member(ctx, name, syscall.SIGSTOP); err != nil {
				return err
			}
		}
		// A stopped process accepts connections but does not respond. On a busy machine, its
		// other threads go on until the one that got the signal is scheduled.
		const tries, pause = 40, 25 * time.Millisecond
		for range tries {
			if silent = g.Cast.Answers(ctx, hosts[0]) != nil; silent {
				break
			}
			if err := wait.Sleep(ctx, pause); err != nil {
				return err
			}
		}
		return nil
	}
	h.Bit = func(context.Context) error {
		if !silent {
			return fmt.Errorf("the member on %s kept answering", hosts[0])
		}
		return nil
	}
	return h, nil
}

// PowerOff powers a role's hosts off until the fault is removed.
func PowerOff(who Role) Fault { return powerOff{who} }

type powerOff struct{ who Role }

func (p powerOff) String() string { return fmt.Sprintf("power off %s", p.who) }
func (p powerOff) Kind() string   { return "power" }
func (p powerOff) Band() Band     { return Process }
func (p powerOff) Roles() []Role  { return []Role{p.who} }

func (p powerOff) Probe(g *Ground) error {
	_, err := needs[Powered](g, "power hosts off")
	return errors.Join(err, p.who.Check())
}

func (p powerOff) Plan(ctx context.Context, g *Ground) (Harm, error) {
	hosts, err := g.Cast.Hosts(ctx, g, p.who)
	if err != nil {
		return Harm{}, err
	}
	lab := g.Lab.(Powered)
	gone := false
	return Harm{Hosts: hosts, Remedy: Remedy{Power: hosts}, Effects: Effects{LosesVote: true, Verb: "lost power"},
		Do: func(ctx context.Context) error {
			for _, name := range hosts {
				if err := lab.Power(ctx, name, false); err != nil {
					return err
				}
			}
			_, err := unit(ctx, g.Lab, hosts[0])
			gone = errors.Is(err, host.ErrUnreachable)
			return nil
		},
		Bit: func(context.Context) error {
			if !gone {
				return fmt.Errorf("%s still answered", hosts[0])
			}
			return nil
		}}, nil
}

// PowerCycle powers all hosts of a role off, and then on again.
func PowerCycle(who Role) Fault { return cycle{powerOff{who}} }

type cycle struct{ off powerOff }

func (c cycle) String() string        { return fmt.Sprintf("power-cycle %s", c.off.who) }
func (c cycle) Kind() string          { return "power cycle" }
func (c cycle) Band() Band            { return Process }
func (c cycle) Roles() []Role         { return c.off.Roles() }
func (c cycle) Probe(g *Ground) error { return c.off.Probe(g) }

func (c cycle) Plan(ctx context.Context, g *Ground) (Harm, error) {
	h, err := c.off.Plan(ctx, g)
	if err = cmp.Or(err, g.needsPower(h.Hosts)); err != nil {
		return h, err
	}
	off := h.Do
	h.Returns = true
	h.Effects.Verb = "was rebooted"
	h.Do = func(ctx context.Context) error {
		if err := off(ctx); err != nil {
			return err
		}
		return h.Remedy.Apply(ctx, g.Lab)
	}
	return h, nil
}

// Visit powers a role's hosts on for a while, and off again. Meanwhile the cluster must
// keep accepting writes and keep its data: a returning host must not disrupt it.
func Visit(who Role, d time.Duration) Fault { return visit{powerOff{who}, d} }

type visit struct {
	off powerOff
	d   time.Duration
}

func (v visit) String() string        { return fmt.Sprintf("power on %s for %v", v.off.who, v.d) }
func (v visit) Kind() string          { return "visit" }
func (v visit) Band() Band            { return Process }
func (v visit) Roles() []Role         { return v.off.Roles() }
func (v visit) Probe(g *Ground) error { return v.off.Probe(g) }

func (v visit) Plan(ctx context.Context, g *Ground) (Harm, error) {
	hosts, members, err := besides(ctx, g, v.off.who)
	if err != nil {
		return Harm{}, err
	}
	lab := g.Lab.(Powered)
	ran := false
	return Harm{Hosts: hosts, Passing: true,
		Do: func(ctx context.Context) error {
			const key = "/etcdrill/visit"
			c, err := g.Cast.Etcd(ctx, members[0])
			if err != nil {
				return err
			}
			defer c.Close()
			gone := false
			write := func(ctx context.Context) error {
				p, err := c.Put(ctx, key, "x")
				if err != nil {
					return err
				}
				r, err := c.Get(ctx, key)
				gone = gone || err == nil && (len(r.Kvs) == 0 || r.Kvs[0].ModRevision < p.Header.Revision)
				return err
			}
			if err := Unbroken(ctx, 0, write); err != nil {
				return err
			}
			for _, name := range hosts {
				if err := lab.Power(ctx, name, true); err != nil {
					return err
				}
			}
			err = Unbroken(ctx, v.d, func(call context.Context) error {
				ran = ran || running(ctx, g.Lab, hosts[0])
				return write(call)
			})
			switch {
			case gone:
				err = fmt.Errorf("%w: after %v came back, an acknowledged write is missing", ErrBroken, hosts)
			case err != nil && ctx.Err() == nil:
				err = fmt.Errorf("%w: after %v came back, no write succeeds: %w", ErrBroken, hosts, err)
			}
			return errors.Join(err, v.offAgain(ctx, lab, hosts))
		},
		Bit: func(context.Context) error {
			if !ran {
				return errors.New("its etcd never ran")
			}
			return nil
		}}, nil
}

// Unbroken repeats a call for a while. Single calls may fail, as during an election. It
// returns the last error if none has succeeded for ten seconds, which is enough for an
// election on a busy machine.
func Unbroken(ctx context.Context, d time.Duration, do func(ctx context.Context) error) error {
	const most = 10 * time.Second
	began := time.Now()
	well := began
	for {
		call, stop := context.WithTimeout(ctx, most/2)
		err := do(call)
		stop()
		switch now := time.Now(); {
		case err == nil && now.Sub(began) >= d:
			return nil
		case err == nil:
			well = now
		case now.Sub(well) >= most:
			return fmt.Errorf("no success within %v: %w", most, err)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(100 * time.Millisecond):
		}
	}
}

func (v visit) offAgain(ctx context.Context, lab Powered, hosts []string) error {
	var errs []error
	for _, name := range hosts {
		errs = append(errs, lab.Power(ctx, name, false))
	}
	return errors.Join(errs...)
}

// --- the etcdrill process ---

// A Handle is the etcdrill process that a fault acts on.
type Handle interface {
	Signal(sig os.Signal) error
	// LoseReply makes the etcdrill process lose the reply to its next membership change: the
	// change is applied, but the request times out. LostReply reports whether that has
	// happened.
	LoseReply()
	LostReply() bool
	// Another runs a second etcdrill process until it exits or ctx is done.
	Another(ctx context.Context, args []string) (status int, said string, err error)
}

// KillOperator sends SIGKILL to the etcdrill process.
func KillOperator() Fault {
	return operator{kind: "kill", source: "fault.KillOperator()", do: func(_ context.Context, h Handle) error { return h.Signal(syscall.SIGKILL) }}
}

// PauseOperator stops the etcdrill process with SIGSTOP for a while, like a suspended
// laptop. A long pause lets its lock expire.
func PauseOperator(d time.Duration) Fault {
	return operator{kind: "pause", detail: " for " + d.String(), source: fmt.Sprintf("fault.PauseOperator(%s)", DurationSource(d)), do: func(ctx context.Context, h Handle) error {
		if err := h.Signal(syscall.SIGSTOP); err != nil {
			return err
		}
		t := time.NewTimer(d)
		defer t.Stop()
		select {
		case <-t.C:
		case <-ctx.Done():
		}
		return errors.Join(ctx.Err(), h.Signal(syscall.SIGCONT))
	}}
}

// InterruptOperator asks the etcdrill process to stop, as Ctrl-C does.
func InterruptOperator() Fault {
	return operator{kind: "interrupt", source: "fault.InterruptOperator()", do: func(_ context.Context, h Handle) error { return h.Signal(syscall.SIGTERM) }}
}

// Overtaken stops the etcdrill process with SIGSTOP until its lock expires, lets a second
// run finish, and then resumes the first, whose last observation is now stale.
func Overtaken(after time.Duration, args []string, statuses ...int) Fault {
	second := Second(args, "", statuses...).(operator)
	return operator{kind: "overtaken", detail: fmt.Sprintf(" for %v while a second run does %v", after, args),
		source: fmt.Sprintf("fault.Overtaken(%s, %#v%s)", DurationSource(after), args, more(statuses)),
		do: func(ctx context.Context, h Handle) error {
			if err := h.Signal(syscall.SIGSTOP); err != nil {
				return err
			}
			t := time.NewTimer(after)
			defer t.Stop()
			select {
			case <-t.C:
			case <-ctx.Done():
				return errors.Join(ctx.Err(), h.Signal(syscall.SIGCONT))
			}
			return errors.Join(second.do(ctx, h), h.Signal(syscall.SIGCONT))
		}}
}

// LoseReply lets the next membership change be applied, and drops its reply.
func LoseReply() Fault {
	return operator{kind: replyLost, source: "fault.LoseReply()", do: func(_ context.Context, h Handle) error { h.LoseReply(); return nil },
		bit: func(h Handle) error {
			if !h.LostReply() {
				return errors.New("no reply was dropped")
			}
			return nil
		}}
}

// Second runs a second etcdrill process to its end while the first waits. It must exit
// with one of the statuses and print the given text.
func Second(args []string, says string, statuses ...int) Fault {
	return operator{kind: "second", detail: fmt.Sprintf(": %v", args), source: fmt.Sprintf("fault.Second(%#v, %q%s)", args, says, more(statuses)), do: func(ctx context.Context, h Handle) error {
		status, said, err := h.Another(ctx, args)
		switch {
		case err != nil:
			return err
		case !slices.Contains(statuses, status):
			return fmt.Errorf("%w: the second run exited with status %d, expected %v: %s", ErrBroken, status, statuses, said)
		case !strings.Contains(said, says):
			return fmt.Errorf("%w: the second run should have printed %q, but printed: %s", ErrBroken, says, said)
		}
		return nil
	}}
}

// ErrBroken reports that a fault revealed a violated guarantee. That is a verdict, not an
// infrastructure error.
var ErrBroken = errors.New("a guarantee was violated")

type operator struct {
	kind, detail string
	source       string
	do           func(ctx context.Context, h Handle) error
	bit          func(h Handle) error // nil if a successful do is proof enough
}

// more formats statuses as additional arguments in Go source.
func more(statuses []int) string {
	var b strings.Builder
	for _, s := range statuses {
		fmt.Fprintf(&b, ", %d", s)
	}
	return b.String()
}

const replyLost = "reply lost"

func (o operator) String() string {
	switch o.kind {
	case "second":
		return "start a second run" + o.detail
	case "overtaken":
		return "pause the etcdrill process" + o.detail
	case replyLost:
		return "drop the reply of etcd"
	}
	return o.kind + " the etcdrill process" + o.detail
}

func (o operator) Kind() string {
	if o.kind == replyLost {
		return replyLost
	}
	return "operator " + o.kind
}
func (o operator) Band() Band    { return Operator }
func (o operator) Roles() []Role { return []Role{Admin} }

// Probe succeeds even without an etcdrill process, because there is none before a procedure
// starts.
func (o operator) Probe(*Ground) error { return nil }

func (o operator) Plan(_ context.Context, g *Ground) (Harm, error) {
	if g.Operator == nil {
		return Harm{}, errors.New("no etcdrill process is running at this point")
	}
	operator := g.Operator // capture the current process
	h := Harm{Passing: true, Do: func(ctx context.Context) error { return o.do(ctx, operator) }}
	if o.bit != nil {
		h.Bit = func(context.Context) error { return o.bit(operator) }
	}
	return h, nil
}

// RestartClients restarts the clients that know only old endpoints, with the current ones.
// It is harmless.
func RestartClients() Fault { return restarted{} }

type restarted struct{}

func (restarted) String() string { return "restart the clients that know only the old members" }
func (restarted) Kind() string   { return "restarted clients" }
func (restarted) Band() Band     { return Harmless }
func (restarted) Roles() []Role  { return nil }
func (restarted) Source() string { return "fault.RestartClients()" }

func (restarted) Probe(g *Ground) error {
	if g.Clients == nil {
		return unsupported(g, "its load has no clients with stale endpoints")
	}
	return nil
}

func (restarted) Plan(_ context.Context, g *Ground) (Harm, error) {
	return Harm{Passing: true, Do: func(context.Context) error {
		g.Clients.RestartStale()
		return nil
	}}, nil
}
