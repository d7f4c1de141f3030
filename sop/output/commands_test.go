package output_test

import (
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/repository"
	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/engine/runnotes"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/status/diagnose"
	"github.com/etcdrill/etcdrill/sop/status/predict"
	"github.com/etcdrill/etcdrill/sop/status/report"
	"github.com/etcdrill/etcdrill/sop/view"
)

// foreignValue matches a placeholder for something that a host has, or one of Pigsty's defaults.
var foreignValue = regexp.MustCompile(`\b(?:DATA|DIR|UNIT|PID|INVENTORY|COMPACTED|(?:\w+_)?PORT)\b|HOST:2|NAME\.crt|` +
	`\b23(?:79|80)\b|/etc/etcd/(?:etcd\.conf|ca\.crt|server\.)|/data/etcd|` +
	`(?:systemctl|journalctl)(?: [\w-]+){1,3} etcd(?:\.service)?(?:$|[ ;,)])`)

// wordInCapitals matches any other placeholder. Only a call of etcdrill may leave a choice to the user.
var wordInCapitals = regexp.MustCompile(` (?:HOST|FILE|NAME|ID|CA|CERT|KEY)(?:$|[ ;/])`)

// hostProgram matches a shell command that makes sense only on a host of the cluster.
var hostProgram = regexp.MustCompile(`(?:^|; )(?:systemctl|journalctl|ss|kill|findmnt|namei|timedatectl|ip|patronictl)\b`)

// hostFile matches a file that only the hosts of unusualLayout have.
var hostFile = regexp.MustCompile(`/(?:srv|etc)/kv\b`)

// commandInProse matches a command, but not the mere name of a target or a program.
var commandInProse = regexp.MustCompile(`\b(?:systemctl|journalctl|kill|ss) -|\bsystemctl [a-z]|\betcdctl (?:-|auth|user)|` +
	`(?:\brun|:) (?:[a-z]+(?:Member|Host|Cluster|Config|Auth|Certs)\b|(?:compact|defrag|restart|status|upgrade \S+) -)`)

// programWithArguments matches a command inside a sentence. patronictl always needs a host and a file.
var programWithArguments = regexp.MustCompile(`\w[:,]? \(?(?:patronictl (?:list|pause|resume|restart|\w+-config)|` +
	`(?:etcdctl|etcdutl|kubeadm|openssl)(?: [a-z]\w+){1,2} (?:-in|--[^u]|[A-Z]{2})|systemctl (?:start|stop|cat)|usermod|dpkg-divert)`)

// testCaller makes each call longer than any line of prose.
var testCaller = advice.Caller{Prefix: "INVENTORY=" + strings.Repeat("/long", 40) + " etcdrill "}

const unusualLayout = `etcd_port: 12479
ansible_port: 2222
etcd_peer_port: 12480
etcd_data: /srv/kv/store
etcd_systemd_unit: kv.service
etcd_conf: /etc/kv/kv.yaml
etcd_ca_file: /etc/kv/trusted.pem
etcd_cert_file: /etc/kv/node.pem
etcd_key_file: /etc/kv/node.key`

// A commandChecker checks the commands of refusals and remedies.
type commandChecker struct {
	t          testing.TB
	shellLines map[string]bool
	safeguards map[string]bool
	diagnoses  map[string]bool
}

func (c commandChecker) command(v view.View, command advice.Command) {
	line := plan.FormatCommand(advice.Caller{}, v, command)
	require.NotRegexp(c.t, foreignValue, line)
	if command.IsCall() {
		require.NoError(c.t, fake.ParseAdvisedCall(command), line)
	} else {
		require.NotRegexp(c.t, wordInCapitals, line)
	}
	require.NotContains(c.t, line, "--user", "etcdctl rejects it beside ETCDCTL_USER, which our profile sets")
	if hostProgram.MatchString(command.Shell) || hostFile.MatchString(command.Shell) {
		assert.Regexp(c.t, `^ssh .*sudo |# as root, on each host`, line, "it has to say where it runs")
	}
	if strings.HasPrefix(line, "ssh ") {
		assert.Contains(c.t, line, "-p 2222")
	}
	c.shellLines[line] = true
}

func (c commandChecker) text(v view.View, text advice.Text) {
	require.NotRegexp(c.t, foreignValue, text.String())
	c.note(plan.FormatText(v, text))
	for _, command := range text.Commands() {
		c.command(v, command)
	}
}

// note checks that each command in a text is complete, and is printed unwrapped on a line of its own.
func (c commandChecker) note(text string) {
	printed := textfmt.WrapText("", "", text)
	for _, line := range textfmt.Lines(text) {
		if !textfmt.IsCommandLine(line) {
			assert.NotRegexp(c.t, commandInProse, line, "use plan.CommandLine or advice.Say")
			continue
		}
		assert.Contains(c.t, printed, line+"\n")
		assert.NotRegexp(c.t, `^ +etcdrill |--user`, line)
		assert.NotRegexp(c.t, foreignValue, strings.TrimPrefix(line, textfmt.CommandIndent+testCaller.Prefix))
		c.shellLines[strings.TrimSpace(line)] = true
	}
}

func (c commandChecker) refusal(v view.View, err error) {
	r, isRefusal := errors.AsType[*plan.Refusal](err)
	if !isRefusal {
		return
	}
	c.safeguards[r.Safeguard] = true
	c.text(v, r.Hint)
	c.command(v, r.ShowCommand())
}

// procedure checks the refusal of each safeguard in a plan. One that holds is made to refuse on a member's host.
func (c commandChecker) procedure(g *fake.Rig, p plan.Procedure) {
	runner := g.Operator().Runner
	runner.Site.Caller = testCaller
	pl, v, err := runner.Explain(g.T.Context(), p)
	if err == nil {
		for _, note := range slices.Concat(pl.WarningTexts(), plan.FormatNotes(v, runnotes.ClosingNotes(p, pl, v)...)) {
			c.note(note)
		}
	}
	c.refusal(v, err)
	needs := slices.Concat(pl.Needs, pl.Reached)
	for _, s := range pl.Steps() {
		needs = append(needs, s.Needs...)
	}
	for _, s := range needs {
		c.refusal(v, plan.AsRefusal(v, s, &plan.Refusal{Host: fake.Hosts[0]}))
		if why := s.Holds(v); why != nil {
			c.refusal(v, plan.AsRefusal(v, s, why))
		}
	}
}

// status checks the remedies, and that the text has the commands of the JSON.
func (c commandChecker) status(v view.View) {
	v.Caller = testCaller
	printed := report.ReportFor(v, testCaller).Text()
	assert.NotContains(c.t, printed, "\\\n", "a command is wrapped")
	for _, d := range diagnose.ApplyRules(v) {
		c.diagnoses[d.Rule.ID] = true
		f := d.Offer()
		c.text(v, f.Instructions())
		c.note(f.Remedy().Loses)
		hasAdvice := d.NeedsPerson() || len(d.Commands())+len(d.Choices()) > 0
		assert.True(c.t, hasAdvice || d.Severity == advice.SeverityInfo, "%s advises only status", d.Rule.ID)
		for _, choice := range append(f.Choices(), advice.Choice{Commands: f.Commands()}) {
			for _, command := range choice.Commands {
				c.command(v, command)
			}
		}
	}
	fake.RequireSameCommands(c.t, report.ReportOf(v))
}

func callsOnACluster() []advice.Command {
	a, c, spare := fake.Hosts[0], fake.Hosts[2], fake.Hosts[3]
	return []advice.Command{
		advice.Run(advice.TargetCreateCluster).WithValue(advice.FlagClean, "true"),
		advice.Run(advice.TargetDestroyCluster), advice.Run(advice.TargetPurgeCluster),
		advice.Run(advice.TargetPurgeHost, c), advice.Run(advice.TargetForgetHost, c),
		advice.AddMember(spare), advice.AddMember(c), advice.RemoveMember(c), advice.RepairMember(c),
		advice.Run(advice.TargetReplaceMember, c, spare), advice.Run(advice.TargetMigrate, a+","+c+","+spare),
		advice.StopMember(a), advice.Run(advice.TargetStartMember, c), advice.Restart(), advice.RollOut(),
		advice.Upgrade("3.7.0"), advice.Run(advice.TargetRotateCerts), advice.RotateCA(view.Trust),
		advice.Run(advice.TargetDefrag).WithValue(advice.FlagLeast, "0"), advice.Compact(),
		advice.Run(advice.TargetAlarmDisarm), advice.Run(advice.TargetEnableAuth), advice.Run("moveLeader"),
		advice.Run(advice.TargetSnapshot, "new.db"), advice.Run(advice.TargetSnapshot, "new.db").With(advice.FlagSurvivors),
	}
}

func TestCommandsHaveTheValuesOfAnUnusualLayout(t *testing.T) {
	testenv.Slow(t)
	testenv.NeedPrograms(t, "sh")
	t.Parallel()
	a, b, c := fake.Hosts[0], fake.Hosts[1], fake.Hosts[2]
	stop := func(g *fake.Rig, names ...string) {
		for _, name := range names {
			g.OnHost(name, host.Systemctl{Verb: host.Stop, Unit: "kv.service"})
		}
	}
	wipe := func(g *fake.Rig, names ...string) {
		stop(g, names...)
		for _, name := range names {
			g.OnHost(name, host.Delete{Path: "/srv/kv/store"})
		}
	}
	checker := commandChecker{shellLines: map[string]bool{}, safeguards: map[string]bool{}, diagnoses: map[string]bool{}}
	for name, breaks := range map[string]func(*fake.Rig){
		"healthy":      func(*fake.Rig) {},
		"one stopped":  func(g *fake.Rig) { stop(g, c) },
		"all stopped":  func(g *fake.Rig) { stop(g, a, b, c) },
		"one wiped":    func(g *fake.Rig) { wipe(g, c) },
		"two wiped":    func(g *fake.Rig) { wipe(g, b, c) },
		"host down":    func(g *fake.Rig) { g.World.Machines[c].PowerOff() },
		"key deleted":  func(g *fake.Rig) { g.OnHost(c, host.RemoveFile{Path: "/etc/kv/node.key"}) },
		"port changed": func(g *fake.Rig) { g.Ask(strings.Replace(unusualLayout, "12479", "12579", 1)) },
	} {
		t.Run(name, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				checker.t = g.T
				g.World.UnitName, g.World.ConfPath = "kv.service", "/etc/kv/kv.yaml"
				g.World.TracksData = true // so that a member reads that file
				g.Ask(unusualLayout)
				g.UpWith()
				g.Must(g.Snapshot())
				breaks(g)
				time.Sleep(6 * time.Second)
				v := g.Examine()
				checker.status(v)
				checker.procedure(g, g.Restore(time.Now()))
				for _, call := range callsOnACluster() {
					p, isProcedure := predict.ProcedureOf(call, v)
					require.True(g.T, isProcedure, call.String())
					checker.procedure(g, p)
				}
			})
		})
	}
	t.Logf("%d commands of %d safeguards and %d diagnoses", len(checker.shellLines), len(checker.safeguards), len(checker.diagnoses))
	all := strings.Join(slices.Collect(maps.Keys(checker.shellLines)), "\n")
	require.Regexp(t, `(?m)^ssh .*ss -tn state established sport = :12479`, all)
	require.Regexp(t, `(?m)^ssh .*etcdutl snapshot status /srv/kv/store/member/snap/db`, all)
	require.Contains(t, all, "etcdctl auth disable")
	for line := range checker.shellLines {
		out, err := exec.Command("sh", "-n", "-c", line).CombinedOutput()
		require.NoError(t, err, "%s: %s", line, out)
	}
}

// This covers the refusals and remedies that no state of the test above brings about.
func TestAdviceInTheSourceHasNoValueOfALayout(t *testing.T) {
	t.Parallel()
	paths := repository.LayerSources(t)
	var checked int
	for _, path := range paths {
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, 0)
		require.NoError(t, err)
		for _, text := range proseIn(file) {
			assert.NotRegexp(t, programWithArguments, text, "%s: make it an advice.Command", path)
		}
		for n := range ast.Preorder(file) {
			source, isShell := adviceIn(n)
			for _, text := range stringsIn(adminHostCommandIn(n)) {
				assert.NotRegexp(t, hostProgram, text, "%s: use show.OnHost or advice.RunOnHost", path)
			}
			if field, ok := n.(*ast.KeyValueExpr); ok && types.ExprString(field.Key) == "Manual" {
				for _, text := range stringsIn(field.Value) {
					assert.NotRegexp(t, commandInProse, text, "%s: give it to the Hint", path)
				}
			}
			for _, text := range stringsIn(source) {
				checked++
				assert.NotRegexp(t, foreignValue, text, "%s: build it from the host's values", path)
				if isShell {
					assert.NotRegexp(t, wordInCapitals, text, "%s: use a show.Value", path)
				}
			}
		}
	}
	require.NotZero(t, checked)
}

// proseIn returns the strings of a file, except those of which it builds commands.
func proseIn(file *ast.File) (all []string) {
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.CallExpr:
			pkg, _, _ := strings.Cut(types.ExprString(n.Fun), ".")
			return pkg != "shell" && pkg != "show"
		case *ast.BasicLit:
			all = append(all, stringsIn(n)...)
		}
		return true
	})
	return all
}

// adviceIn returns the expression in which a node has a command or a hint, or nil.
func adviceIn(n ast.Node) (source ast.Node, isShell bool) {
	switch n := n.(type) {
	case *ast.KeyValueExpr:
		if key, ok := n.Key.(*ast.Ident); ok && slices.Contains([]string{"Show", "Hint", "Manual"}, key.Name) {
			return n.Value, key.Name == "Show"
		}
	case *ast.CallExpr:
		switch types.ExprString(n.Fun) {
		case "advice.Say":
			return n, false
		case "advice.Shell", "show.Shell", "show.OnHost":
			return n, true
		}
	}
	return nil, false
}

// adminHostCommandIn returns the expression in which a node has a shell command without a host, or nil.
func adminHostCommandIn(n ast.Node) ast.Node {
	switch n := n.(type) {
	case *ast.KeyValueExpr:
		if _, isCall := n.Value.(*ast.CallExpr); !isCall && types.ExprString(n.Key) == "Show" {
			return n.Value
		}
	case *ast.CallExpr:
		if slices.Contains([]string{"show.Shell", "advice.Shell", "advice.RunLocal"}, types.ExprString(n.Fun)) {
			return n
		}
	}
	return nil
}

func stringsIn(source ast.Node) (all []string) {
	if source == nil {
		return nil
	}
	for n := range ast.Preorder(source) {
		if literal, ok := n.(*ast.BasicLit); ok && literal.Kind == token.STRING {
			text, _ := strconv.Unquote(literal.Value)
			all = append(all, text)
		}
	}
	return all
}
