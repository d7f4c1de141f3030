package scenarios

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/sop"
	"github.com/etcdrill/etcdrill/sop/host"
)

// A row is one line of a play: an operator and what is to become of it.
type row struct {
	name string // in the report; empty is the command
	// command is what the operator types. LEADER, FOLLOWER, LEFT (the host whose
	// member was removed last), CLUSTERID, CONSENT and DIR stand for what they are
	// at that moment. With no command the load runs alone for as long as quiet says.
	command string
	args    []string        // instead of command, where words may hold spaces
	say     func() []string // instead of both, where it is known only then
	loaded  bool            // the load runs, and is started where it does not
	// status is the exit status that is wanted, says what is to be found in
	// what the operator says.
	status int
	says   string
	// mayRefuse says that a refusal breaks no promise here: it is one that
	// production would see too.
	mayRefuse bool
	// untouched wants every byte on every host to be as it was.
	untouched bool
	kill      *Kill // how the operator is to die
	// settled lets etcd's HealthInterval pass first, since its last change.
	settled bool
	quiet   time.Duration // of the load alone before it, instead of the play's
	// moments is called at each moment of the operator, while it waits.
	moments func(ctx context.Context, o *Held, m Moment)
	// statuses are the exit statuses that are taken, instead of status.
	statuses []int
	dies     bool // a strike kills the operator
	mayDie   bool // or may
	// begin is done before the operator sets out, once all stands ready; end
	// when it has ended.
	begin, end func(ctx context.Context, args []string) error
	inventory  string // of another admin host
	// audited looks at every byte before and after, and leaves it to the checkers
	// to say what may differ.
	audited bool
	// available says that clients are not to be without a write for long because of
	// it, where nothing else keeps them from it; see budget.
	available bool
	main      bool // the play is about it, so that the report tells its steps
	// goals gives what has to be so if the operator ends with status 0.
	goals func(args []string) []goal
	// unless leaves the row out if it reports true when the row's turn comes.
	unless func() bool
	// check looks closer at what came of it.
	check func(ctx context.Context, s *stage, o Outcome) error
}

// A stage is a rig that rows are played on, the load on its cluster, and what
// was seen.
type stage struct {
	rig     *Rig
	dir     runDir
	summary *Summary
	seed    int64
	tell    func(format string, args ...any) // progress
	// quiet is how long the load runs alone before each procedure.
	quiet time.Duration
	// intended are the hosts that are to be members now.
	intended []string
	// midway is set when an operator who changes members stopped before his goal, until
	// one has come to it.
	midway bool
	// halfway is set when a scenario ends in that state on purpose.
	halfway bool
	// apart is set when the inventory need not list the members: it did not before
	// anybody worked on them, or an operator was to leave it alone.
	apart bool
	left  []string // hosts whose member was removed
	term  uint64   // the raft term in which the main operator began; 0 where nobody said
	// hurt tells what faults there were; nil for none.
	hurt func() []check.Fault
	// unreachable returns the hosts that faults kept from the admin host in a window; nil for none.
	unreachable func(w window) []string
	// env is what operators get beside what every operator gets.
	env     map[string]string
	profile workload.Profile // of the load
	// user is who the load's clients are, with the password of all; empty for
	// nobody.
	user     string
	script   scriptSettings
	userPath string // see PlaySpec

	load    *workload.Load
	history *workload.History
	lost    []workload.Op
	taken   check.Evidence // when the load had ended
	played  []played
	changed time.Time // when a member was last changed

	// acked are the writes of strikes that were acknowledged.
	acked []ackedWrite

	// marked is what was written last before the cluster was taken down, and is to be
	// found again in what was set aside; empty where nothing could be written.
	marked string

	prints  map[string]string // the last look at every byte, and when it began
	printed time.Time
}

// played is a row that was played.
type played struct {
	row
	args    []string
	out     string
	outcome Outcome
	quiet   window // before it, with the load alone
	verdict Verdict
	reason  string
	other   Spent // of the time around it

	before, after []string // who was to be a member
	unreachable   []string // hosts that a fault kept from the operator
	audit         *check.Audit
	events        []stepWindow // of the cluster, while a script ran
}

// play plays rows in turn. After the first that does not pass, the others are
// skipped.
func (s *stage) play(ctx context.Context, rows []row) {
	for i, r := range rows {
		if r.unless != nil && r.unless() {
			continue
		}
		if s.summary.Verdict != Pass {
			s.played = append(s.played, played{row: r, verdict: Skipped, reason: "skipped because an earlier command did not pass"})
			continue
		}
		if err := ctx.Err(); err != nil {
			s.summary.blame(Unknown, "interrupted before %s", r.title())
			s.played = append(s.played, played{row: r, verdict: Skipped, reason: "interrupted"})
			continue
		}
		if err := s.loadAs(ctx, r); err != nil {
			s.summary.blame(s.verdictOn(ctx, err), "%v", err)
			s.played = append(s.played, played{row: r, verdict: Skipped, reason: "the load did not start"})
			continue
		}
		p := s.perform(ctx, i+1, r)
		s.played = append(s.played, p)
		if p.verdict != Pass {
			s.summary.blame(p.verdict, "%s: %s", r.title(), p.reason)
		}
	}
	s.judge(ctx)
	if ctx.Err() == nil {
		s.judgeOperators(ctx)
	}
}

// causeOf is the verdict of a failure: nobody can tell where it was the
// interruption.
func (s *stage) causeOf(ctx context.Context, v Verdict) Verdict {
	if ctx.Err() != nil {
		return Unknown
	}
	return v
}

// errLab says that whoever was to look at something could not, since the lab or his own
// tools failed him.
var errLab = errors.New("the lab failed")

// verdictOn is the verdict of what somebody came back with who looked whether all is
// well: a promise was broken, unless he could not look.
func (s *stage) verdictOn(ctx context.Context, err error) Verdict {
	failed := errors.Is(err, errLab) || errors.Is(err, host.ErrUnreachable) || errors.Is(err, context.DeadlineExceeded)
	if failed && !errors.Is(err, fault.ErrBroken) || s.gone(ctx) {
		return s.causeOf(ctx, Infra)
	}
	return s.causeOf(ctx, Violation)
}

// gone says whether the lab itself is: none of its hosts can be looked at.
func (s *stage) gone(ctx context.Context) bool {
	return !slices.ContainsFunc(s.rig.ground.Hosts(), func(name string) bool {
		_, err := s.rig.ground.Host(name).Look(ctx, host.Question{})
		return !errors.Is(err, host.ErrUnreachable)
	})
}

func (r row) title() string {
	switch {
	case r.name != "":
		return r.name
	case r.command != "":
		return r.command
	}
	return strings.Join(r.args, " ")
}

// perform plays one row.
func (s *stage) perform(ctx context.Context, n int, r row) played {
	p := played{row: r, verdict: Pass}
	end := func(v Verdict, format string, args ...any) played {
		p.verdict, p.reason = v, fmt.Sprintf(format, args...)
		return p
	}
	quiet := window{from: time.Now()}
	if r.settled {
		if err := pause(ctx, time.Until(s.changed.Add(sop.HealthInterval+settledSlack))); err != nil {
			return end(Unknown, "interrupted")
		}
		p.other.Health = seconds(time.Since(quiet.from))
	}
	if s.load != nil {
		began := time.Now()
		if err := pause(ctx, cmp.Or(r.quiet, s.quiet)-time.Since(quiet.from)); err != nil {
			return end(Unknown, "interrupted")
		}
		p.other.Quiet = seconds(time.Since(began))
		quiet.to = time.Now()
		p.quiet = quiet // etcd's HealthInterval included: the load ran alone then too
	}
	words := r.args
	if words == nil {
		words = commandWords(r.command)
	}
	if r.say != nil {
		words = r.say()
	}
	if len(words) == 0 {
		p.outcome = Outcome{Began: quiet.from, Ended: time.Now()}
		if r.check != nil {
			if err := r.check(ctx, s, p.outcome); err != nil {
				return end(s.verdictOn(ctx, err), "%v", err)
			}
		}
		return p
	}
	args, err := s.fill(ctx, words)
	if err != nil {
		return end(s.causeOf(ctx, Unknown), "%v", err)
	}
	p.args, p.before, p.after = args, slices.Clone(s.intended), slices.Clone(s.intended)
	p.out = filepath.Join("operators", portableName(fmt.Sprintf("%02d-%s", n, args[0])))
	s.tell("%s", r.title())
	if s.load != nil {
		s.load.Mark(r.title())
	}
	procedure := procedureOf(args[0])
	if procedure.before != nil && !r.untouched {
		procedure.before(ctx, s)
	}
	if r.begin != nil {
		if err := r.begin(ctx, args); err != nil {
			return end(s.causeOf(ctx, strikeVerdict(err)), "%v", err)
		}
	}
	switch {
	case r.untouched:
		p.outcome, err = s.untouched(ctx, &p)
	case r.audited:
		p.outcome, err = s.audited(ctx, &p)
	default:
		p.outcome, err = s.operator(ctx, &p)
	}
	// Of one who was asked several times the last counts, as in the evidence.
	err = errors.Join(err, s.dir.journal(p.outcome.Journal))
	for _, o := range p.outcome.Others {
		err = errors.Join(err, s.dir.journal(o.Journal))
	}
	if s.unreachable != nil {
		p.unreachable = s.unreachable(window{p.outcome.Began, p.outcome.Ended})
	}
	s.follow(p, err)
	p.after = slices.Clone(s.intended)
	if r.goals != nil && err == nil && p.verdict == Pass && !p.outcome.Killed && p.outcome.Status == 0 {
		if missed := s.reached(ctx, p, r.goals(args)); missed != nil {
			p.verdict, p.reason = s.verdictOn(ctx, missed), missed.Error()
		}
	}
	if r.end != nil {
		if ended := r.end(ctx, args); ended != nil && err == nil {
			v := s.causeOf(ctx, strikeVerdict(ended))
			if p.verdict != Pass { // how the operator ended stands
				s.summary.blame(v, "%s: %v", r.title(), ended)
				return p
			}
			return end(v, "%v", ended)
		}
	}
	if err != nil {
		return end(s.causeOf(ctx, Infra), "%v", err)
	}
	if p.verdict != Pass {
		return p
	}
	if procedure.after != nil && p.outcome.Status == 0 {
		if err := procedure.after(ctx, s, p); err != nil {
			return end(s.verdictOn(ctx, err), "%v", err)
		}
	}
	if r.check != nil {
		if err := r.check(ctx, s, p.outcome); err != nil {
			return end(s.verdictOn(ctx, err), "%v", err)
		}
	}
	return p
}

// settledSlack covers the time from the start of a process to its connections.
const settledSlack = 500 * time.Millisecond

// operator runs a row's operator and judges how it ended.
func (s *stage) operator(ctx context.Context, p *played) (Outcome, error) {
	if isScript(p.args) {
		return s.runScript(ctx, p)
	}
	fill := func(ctx context.Context, words []string) ([]string, error) { // of a fault's command
		return s.fill(ctx, s.rig.layout().renamed.inEach(words))
	}
	o, err := s.rig.Command(ctx, Command{Args: p.args, Kill: p.kill, Out: s.dir.path(p.out), Moments: p.moments, Fill: fill, Inventory: p.inventory, Env: s.env})
	if err != nil {
		return o, err
	}
	p.verdict, p.reason = Pass, ""
	said := o.Stdout + o.Stderr
	switch {
	case (p.kill != nil || p.dies || p.mayDie) && o.Killed:
	case p.dies:
		p.verdict, p.reason = Unknown, fmt.Sprintf("etcdrill exited with status %d before a fault killed it: %s", o.Status, lastWords(o.Stderr))
	case p.kill != nil:
		p.verdict, p.reason = Unknown, fmt.Sprintf("etcdrill exited with status %d before it could be killed", o.Status)
	case ctx.Err() != nil:
		p.verdict, p.reason = Unknown, "interrupted"
	case o.Killed:
		p.verdict, p.reason = Infra, "etcdrill was killed by something outside the scenario"
	case p.statuses != nil && !slices.Contains(p.statuses, o.Status):
		p.verdict, p.reason = verdictOf(o.Status, p.mayRefuse), fmt.Sprintf("exit status %d, expected one of %v: %s", o.Status, p.statuses, lastWords(o.Stderr))
	case p.statuses == nil && o.Status != p.status:
		p.verdict, p.reason = verdictOf(o.Status, p.mayRefuse), fmt.Sprintf("exit status %d, expected %d: %s", o.Status, p.status, lastWords(o.Stderr))
	case !strings.Contains(unfolded(said), unfolded(p.says)):
		p.verdict, p.reason = Violation, fmt.Sprintf("expected the output to contain %q, got: %s", p.says, lastWords(said))
	}
	return o, nil
}

// verdictOf is the verdict of an exit status that was not wanted.
func verdictOf(status int, mayRefuse bool) Verdict {
	switch {
	case status == 4, status == 130, status == 3 && mayRefuse:
		return Unknown
	case status == 5:
		return Infra
	}
	return Violation
}

// lastWords is what an operator gave as its reason, in its own lines; the end of what
// it said where it gave none. The first line is what a finding is known by, so it is
// never one of progress, which differs from run to run.
func lastWords(said string) string {
	const most = 6
	var lines []string
	for line := range strings.Lines(said) {
		if line = strings.TrimSpace(line); line != "" {
			lines = append(lines, line)
		}
	}
	if len(lines) == 0 {
		return "(no output)"
	}
	from := slices.IndexFunc(lines, func(line string) bool { return strings.HasPrefix(line, "Error: ") })
	if from < 0 {
		return "no error was printed; the last lines were\n" + strings.Join(lines[max(0, len(lines)-most):], "\n")
	}
	return strings.Join(lines[from:min(from+most, len(lines))], "\n")
}

// unfolded takes the line breaks out that a terminal's width puts in.
func unfolded(text string) string { return strings.Join(strings.Fields(text), " ") }

// pause lets time pass that has to pass: etcd's HealthInterval, and the window
// in which the load runs alone.
func pause(ctx context.Context, d time.Duration) error {
	if d <= 0 {
		return ctx.Err()
	}
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
