package cli

import (
	"context"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/lifecycle"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/target"
)

// localInventory names a cluster on this machine's loopback addresses, on ports where
// nothing listens.
const localInventory = `all:
  vars: { etcd_port: 2, ansible_connection: local, ansible_become: false }
  children:
    etcd:
      hosts:
        127.0.0.11: { etcd_seq: 1 }
      vars: { etcd_cluster: etcd, etcd_peer_port: 3 }
`

// A testProgram is a Program whose output is kept.
type testProgram struct {
	Program
	call           command.Call
	stdout, stderr strings.Builder
}

// programFor parses a command line, in a home directory of its own with localInventory.
func programFor(t *testing.T, line string) *testProgram {
	t.Helper()
	home := t.TempDir()
	path := filepath.Join(home, "pigsty.yml")
	require.NoError(t, os.WriteFile(path, []byte(localInventory), 0o600))
	t.Setenv("HOME", home)
	t.Setenv("XDG_CACHE_HOME", home)
	t.Setenv(envInventory, path)
	t.Setenv(envCluster, "")
	t.Setenv(envCalled, "etcdrill")
	read, err := command.Read(strings.Fields(line), target.All())
	require.NoError(t, err)
	calls := read.Calls
	p := &testProgram{call: calls[0]}
	p.Program = Program{Args: strings.Fields("etcdrill " + line), Stdin: strings.NewReader(""), Stdout: &p.stdout, Stderr: &p.stderr}
	return p
}

func (p *testProgram) session(t *testing.T) *session {
	t.Helper()
	s, err := p.open(t.Context(), p.call, readHosts())
	require.NoError(t, err)
	t.Cleanup(s.close)
	return s
}

func TestEveryTargetIsCarriedOut(t *testing.T) {
	unused := maps.Clone(handlers)
	for _, target := range target.All() {
		isCarriedOut := handlers[target.Name] != nil || target.IsProcedure()
		require.True(t, isCarriedOut, "%s needs Build in its declaration, or a handler", target.Name)
		delete(unused, target.Name)
	}
	require.Empty(t, unused)
}

// A Call gives the zero value for a flag that it does not have, so a misspelt name would
// go unnoticed, and so would a flag that nothing reads.
func TestFlagsThatAreReadAreThoseDeclared(t *testing.T) {
	declared, read := map[string]bool{}, map[string]bool{}
	for _, target := range target.All() {
		for _, f := range target.Flags {
			declared[f.Name] = true
		}
	}
	declared["resume"] = true // by a runbook, and this program has none
	files, err := filepath.Glob("*.go")
	require.NoError(t, err)
	declarations, err := filepath.Glob("../../sop/target/*.go")
	require.NoError(t, err)
	for _, name := range append(files, declarations...) {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, 0)
		require.NoError(t, err)
		for n := range ast.Preorder(file) {
			call, ok := n.(*ast.CallExpr)
			if !ok || len(call.Args) != 1 {
				continue
			}
			method, isMethod := call.Fun.(*ast.SelectorExpr)
			arg, isLiteral := call.Args[0].(*ast.BasicLit)
			if !isMethod || !isLiteral {
				continue
			}
			switch method.Sel.Name {
			case "Has", "Text", "List", "Bool", "Override", "Int", "Duration":
				flag, err := strconv.Unquote(arg.Value)
				require.NoError(t, err)
				read[flag] = true
			}
		}
	}
	require.Equal(t, declared, read)
}

func TestFlagsReachTheProcedure(t *testing.T) {
	for line, want := range map[string]func(s *session) plan.Procedure{
		"addMember h": func(*session) plan.Procedure { return membership.AddMember{Host: "h"} },
		"destroyCluster -clean=false": func(s *session) plan.Procedure {
			return lifecycle.DestroyCluster{Clean: new(false), Stamp: plan.Stamp(s.began)}
		},
		"replaceMember a b": func(s *session) plan.Procedure {
			return membership.ReplaceMember{Old: "a", New: "b", Stamp: plan.Stamp(s.began)}
		},
		"migrate a,b -stale=refuse": func(s *session) plan.Procedure {
			return membership.Migrate{Hosts: []string{"a", "b"}, Stamp: plan.Stamp(s.began)}
		},
		"restart":          func(s *session) plan.Procedure { return maintenance.Restart{Soak: plan.Soak, Since: s.began} },
		"restart -soak=0s": func(s *session) plan.Procedure { return maintenance.Restart{Since: s.began} },
		"upgrade v3.6.16 -downgrade -soak=1s": func(*session) plan.Procedure {
			return maintenance.Upgrade{Version: "3.6.16", Down: true, Soak: time.Second}
		},
		"defrag -least=2MiB":  func(*session) plan.Procedure { return maintenance.Defragment{Least: 2 << 20, Soak: plan.Soak} },
		"compact -revision=7": func(*session) plan.Procedure { return maintenance.Compact{Revision: 7} },
	} {
		t.Run(line, func(t *testing.T) {
			s := programFor(t, line).session(t)
			got, err := s.build(t.Context())
			require.NoError(t, err)
			require.Equal(t, want(s), got)
		})
	}
}

func TestIgnoringStaleClientsWaivesTheirSafeguard(t *testing.T) {
	require.Equal(t, []string{"disk", "stale-clients"}, waived(programFor(t, "migrate a -stale=ignore -waive=disk -reason=x").call))
	require.Empty(t, waived(programFor(t, "migrate a -stale=wait").call))
}

func TestWrongUsage(t *testing.T) {
	testenv.Slow(t)
	for line, want := range map[string]string{
		"compact":                                "compact: give either -revision=N or -keep=N",
		"compact -keep=1 -revision=2":            "compact: give either -revision=N or -keep=N",
		"rotateCerts -ca=trust -clients":         "-clients requires -ca=sign",
		"clientEnv -check -install":              "-check cannot be combined",
		"lab:up -kind=container -etcd=3.6.16":    "-etcd= is for labs of kind embedded",
		"lab:up -inventory=no-such-file":         "no-such-file",
		"restart -rehearse -fault=pause@promote": "restart has no step promote",
		"scenario:run pr -shard=3/2":             "3/2",
		"scenario:mutants -shard=half":           "use I/N",
	} {
		t.Run(line, func(t *testing.T) {
			p := programFor(t, line)
			err := p.Run(t.Context(), p.call)
			require.ErrorContains(t, err, want)
			require.Equal(t, output.ExitUsage, ExitStatus(err))
			require.Empty(t, p.stdout.String())
		})
	}
}

func TestEmptyInventoryVariableIsNotProduction(t *testing.T) {
	p := programFor(t, "status")
	t.Chdir(os.Getenv("HOME")) // which has a pigsty.yml
	t.Setenv(envInventory, "")
	err := p.Run(t.Context(), p.call)
	require.ErrorContains(t, err, "INVENTORY is empty")
	require.Equal(t, output.ExitUsage, ExitStatus(err))
}

func TestHooksWorkOnlyInLabs(t *testing.T) {
	p := programFor(t, "restart")
	points := filepath.Join(t.TempDir(), "points")
	all := map[string]string{
		"ETCDRILL_KILL": "1", "ETCDRILL_POINTS": points, "ETCDRILL_MUTANT": "no-such-mutant",
		"ETCDRILL_GATE": filepath.Join(t.TempDir(), "gate"), "ETCDRILL_ELECTING": "1ms",
	}
	for name, value := range all {
		t.Setenv(name, value)
	}
	s := p.session(t)
	require.Zero(t, s.hooks)
	require.Equal(t, plan.StandardDeadlines(), s.site.Deadlines)
	require.NoFileExists(t, points)
	for name := range all {
		require.Contains(t, p.stderr.String(), name+" is ignored")
	}

	s.inLab = true
	t.Setenv("ETCDRILL_MUTANT", "")
	t.Setenv("ETCDRILL_GATE", "")
	h, err := s.openHooks()
	require.NoError(t, err)
	require.NotNil(t, h.point)
	require.FileExists(t, points)
	require.Equal(t, time.Millisecond, s.site.Deadlines[plan.Electing])
}

func TestExitStatusOfVerdicts(t *testing.T) {
	broken := errors.New("broken")
	interrupted, cancel := context.WithCancel(t.Context())
	cancel()
	for _, c := range []struct {
		ctx     context.Context
		verdict result.Verdict
		err     error
		want    int
	}{
		{t.Context(), result.Pass, nil, 0},
		{t.Context(), result.Violation, nil, 1},
		{t.Context(), result.Unknown, broken, 4},
		{t.Context(), result.Infra, nil, 5},
		{t.Context(), result.Pass, broken, 5},
		{t.Context(), "", nil, 4},
		{interrupted, result.Pass, nil, 130},
		{interrupted, result.Violation, nil, 1},
	} {
		require.Equal(t, c.want, ExitStatus(judged(c.ctx, c.verdict, c.err)), fmt.Sprint(c.verdict, c.err, c.ctx.Err()))
	}
}
