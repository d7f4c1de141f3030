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
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/sop"
	"github.com/etcdrill/etcdrill/sop/host"
)

// An invocation is one command of a drill, rehearsal or scenario, with its expected result.
type invocation struct {
	name string // name in the report; defaults to the command
	// command is the etcdrill command line. The placeholders LEADER, FOLLOWER, LEFT (the host
	// whose member was removed last), CLUSTERID, CONSENT and DIR are replaced when the invocation
	// runs. If there is no command, only the workload runs, for the duration quiet.
	command string
	args    []string        // overrides command; arguments may contain spaces
	say     func() []string // overrides both; evaluated when the invocation runs
	loaded  bool            // run under load; starts the workload if needed
	// needsPostgres starts the run's PostgreSQL, if it has one, also without load.
	needsPostgres bool
	unlisted      bool // not among the procedures of the summary
	// program, if not empty, runs in place of etcdrill with the same arguments. It keeps no journal.
	program string
	// status is the expected exit status. says is text that the output must contain.
	status int
	says   string
	// mayRefuse means that a refusal is not a violation, because it would also happen in
	// production.
	mayRefuse bool
	// untouched requires that no file on any host changes.
	untouched bool
	kill      *Kill // when to kill the process
	// settled delays the invocation until etcd's HealthInterval has passed since the last change.
	settled bool
	quiet   time.Duration // quiet window before the invocation; overrides the executor's
	// moments is called at each moment of the run, while the process waits.
	moments func(ctx context.Context, o *Held, m Moment)
	// statuses lists the accepted exit statuses. It overrides status.
	statuses []int
	dies     bool // a fault kills the process
	mayDie   bool // a fault may kill the process
	// begin is called just before the process starts, after all other preparation. end is
	// called after the process exits.
	begin, end func(ctx context.Context, args []string) error
	inventory  string // another admin host's inventory
	// audited compares all files before and after the invocation. The checkers decide which
	// differences are allowed.
	audited bool
	// available means that the invocation must not cause a long write gap, unless something else
	// prevents writes. See budget.
	available bool
	main      bool // the command under test; the report lists its steps
	// goals returns the conditions that must hold if the process exits with status 0.
	goals func(args []string) []goal
	// unless, if it returns true when the invocation is reached, causes the invocation to be skipped.
	unless func() bool
	// check runs additional checks on the outcome.
	check func(ctx context.Context, s *executor, o Outcome) error
}

// An executor runs invocations on a lab, and collects the evidence that the checks read.
type executor struct {
	evidence

	// quiet is the length of the quiet window before each procedure, in which only the
	// workload runs.
	quiet time.Duration
	// hurt, if not nil, returns the faults that were injected.
	hurt func() []check.Fault
	// unreachable, if not nil, returns the hosts that faults made unreachable from the admin
	// host during a window.
	unreachable func(w window) []string
	// env is added to the standard environment of each etcdrill process.
	env     map[string]string
	profile workload.Profile // the workload's profile
	// fixedEndpoints keeps the workload from polling the hosts' endpoint lists.
	fixedEndpoints bool
	// user is the etcd user of the workload's clients, with the lab's shared password. If it
	// is empty, they do not log in.
	user     string
	script   scriptSettings
	userPath string // see PlaySpec

	postgres *postgresRun // nil if the run has no PostgreSQL
	// dial, if not nil, replaces the rig's connections for the workload.
	dial workload.Dial

	results []invocationResult
	changed time.Time // time of the last change to a member

	// installedID is the cluster ID of a layout. With no member running and no record on the
	// admin host, a dry run cannot show that confirmation code, because it does not use sudo.
	installedID string

	prints  map[string]string // the last fingerprint; printed is its start time
	printed time.Time
}

// invocationResult is an invocation that has run, with its result.
type invocationResult struct {
	invocation
	args    []string
	out     string
	outcome Outcome
	quiet   window // the quiet window before the invocation
	verdict Verdict
	reason  string
	other   Spent // time spent before and after the process

	before, after []string // expected members
	unreachable   []string // hosts that a fault made unreachable for the process
	audit         *check.Audit
	events        []stepWindow // cluster events while a script ran
}

// play runs invocations in order. It skips all invocations after the first that does not pass.
func (s *executor) play(ctx context.Context, invocations []invocation) {
	for i, r := range invocations {
		if r.unless != nil && r.unless() {
			continue
		}
		if s.summary.Verdict != Pass {
			s.results = append(s.results, invocationResult{invocation: r, verdict: Skipped, reason: "skipped because an earlier command did not pass"})
			continue
		}
		if err := ctx.Err(); err != nil {
			s.summary.blame(Unknown, "interrupted before %s", r.title())
			s.results = append(s.results, invocationResult{invocation: r, verdict: Skipped, reason: "interrupted"})
			continue
		}
		if err := s.loadAs(ctx, r); err != nil {
			s.summary.blame(s.verdictOn(ctx, err), "%v", err)
			s.results = append(s.results, invocationResult{invocation: r, verdict: Skipped, reason: "the load did not start"})
			continue
		}
		p := s.perform(ctx, i+1, r)
		s.results = append(s.results, p)
		if p.verdict != Pass {
			s.summary.blame(p.verdict, "%s: %s", r.title(), p.reason)
		}
	}
	s.quorum.stopMonitor()
	s.listChanges(ctx)
	s.judgePostgres(ctx)
	s.judge(ctx)
	if ctx.Err() == nil {
		s.judgeOperators(ctx)
	}
}

// errLab means that a check could not be made, because the lab or the check's own tools
// failed.
var errLab = errors.New("the lab failed")

// gone reports whether the lab is down, that is, all its hosts are unreachable.
func (r *Rig) gone(ctx context.Context) bool {
	return !slices.ContainsFunc(r.backend.Hosts(), func(name string) bool {
		_, err := r.backend.Host(name).Look(ctx, host.Question{})
		return !errors.Is(err, host.ErrUnreachable)
	})
}

func (r invocation) title() string {
	switch {
	case r.name != "":
		return r.name
	case r.command != "":
		return firstLine(r.command)
	}
	return strings.Join(r.args, " ")
}

// perform runs one invocation.
func (s *executor) perform(ctx context.Context, n int, r invocation) invocationResult {
	p := invocationResult{invocation: r, verdict: Pass}
	end := func(v Verdict, format string, args ...any) invocationResult {
		p.verdict, p.reason = v, fmt.Sprintf(format, args...)
		return p
	}
	if r.main {
		s.noteStart(ctx)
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
		p.quiet = quiet // includes the HealthInterval, when only the workload ran too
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
	s.progress("%s", r.title())
	if s.load != nil {
		s.load.Mark(r.title())
	}
	procedure := procedureOf(args[0])
	if procedure.before != nil && !r.untouched {
		procedure.before(ctx, &s.evidence)
	}
	if !isScript(args) {
		s.quorum.stopMonitor()
	} else if err := s.monitorMembers(ctx); err != nil {
		return end(s.causeOf(ctx, Infra), "%v", err)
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
	// If the command was run several times, save only the last run, as the evidence does.
	err = errors.Join(err, s.dir.journal(p.outcome.Journal))
	for _, o := range p.outcome.Others {
		err = errors.Join(err, s.dir.journal(o.Journal))
	}
	if s.unreachable != nil {
		p.unreachable = s.unreachable(window{p.outcome.Began, p.outcome.Ended})
	}
	p.unreachable = append(p.unreachable, s.damage.unreachable...)
	s.follow(p, err)
	p.after = slices.Clone(s.intended)
	if r.goals != nil && err == nil && p.verdict == Pass && !p.outcome.Killed && p.outcome.Status == 0 {
		if missed := s.reached(ctx, s.completed(p), r.goals(args)); missed != nil {
			p.verdict, p.reason = s.verdictOn(ctx, missed), missed.Error()
		}
	}
	if r.end != nil {
		if ended := r.end(ctx, args); ended != nil && err == nil {
			v := s.causeOf(ctx, strikeVerdict(ended))
			if p.verdict != Pass { // keep the verdict on how the process exited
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
		if err := procedure.after(ctx, &s.evidence, s.completed(p)); err != nil {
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

// completed describes a command to its goals.
func (s *executor) completed(p invocationResult) completedCommand {
	c := completedCommand{args: p.args, subject: subjectOf(p.args), before: p.before, after: p.after, unreachable: p.unreachable}
	for _, o := range append(slices.Clone(s.results), p) {
		c.named = append(c.named, strings.Split(strings.Join(o.args, ","), ",")...)
	}
	return c
}

// mainBegan returns when the command under test began. It is zero if that never ran.
func (s *executor) mainBegan() time.Time {
	for _, p := range s.results {
		if p.main && !p.outcome.Began.IsZero() {
			return p.outcome.Began
		}
	}
	return time.Time{}
}

// settledSlack allows for the time that a started process needs to establish its connections.
const settledSlack = 500 * time.Millisecond

// operator runs an invocation's command and checks its exit status and output.
func (s *executor) operator(ctx context.Context, p *invocationResult) (Outcome, error) {
	if isScript(p.args) {
		return s.runScript(ctx, p)
	}
	fill := func(ctx context.Context, words []string) ([]string, error) { // for a fault's command
		return s.fill(ctx, s.rig.twinned().renamed.inEach(words))
	}
	rig := *s.rig
	rig.Executable = cmp.Or(p.program, rig.Executable)
	o, err := rig.Command(ctx, Command{Args: p.args, Kill: p.kill, Out: s.dir.path(p.out), Moments: p.moments, Fill: fill, Inventory: p.inventory, Env: s.env})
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

// verdictOf returns the verdict for an unexpected exit status.
func verdictOf(status int, mayRefuse bool) Verdict {
	switch {
	case status == 4, status == 130, status == 3 && mayRefuse:
		return Unknown
	case status == 5:
		return Infra
	}
	return Violation
}

// lastWords returns the error message in the output of etcdrill, with its line breaks. If
// there is none, it returns the last lines. The first line of the result identifies a finding,
// so it is never a progress line, which varies between runs.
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

// unfolded removes the line breaks that wrapping to the terminal width adds.
func unfolded(text string) string { return strings.Join(strings.Fields(text), " ") }

// pause waits for d, or until ctx ends. Its uses include etcd's HealthInterval and the quiet
// window.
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
