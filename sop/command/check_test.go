package command

import (
	"cmp"
	"go/ast"
	"go/parser"
	"go/token"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/repository"
	"github.com/etcdrill/etcdrill/sop/target"
)

func TestAccepted(t *testing.T) {
	for _, line := range []string{
		"",
		"-l",
		"-h",
		"--help",
		"-h addMember",
		"-h lab:up",
		"-v status",
		"-t 5m status",
		"-t=5m status",
		"status",
		"status -json",
		"createCluster -clean=false -safeguard=true",
		"createCluster -clean",
		"createcluster -PLAN",
		"addMember 10.10.10.13",
		"addMember 10.10.10.13 -plan -waive=spare,clocks -reason=CHG-7 -inventory=patch",
		"addMember 10.10.10.13 -reason=CHG-7 -notAfter=17:30",
		"restart -notafter=2026-01-02T15:04:05+02:00",
		"addMember 10.10.10.13 -expect=0123456789ab",
		"destroyCluster -confirm=70be3109ff97a55c",
		"restart -soak=1m30s",
		"reloadConfig -only=etcd.conf,10.10.10.11 -restart",
		"snapshot /tmp/x.db -json",
		"lab:up -inventory=x.yml -hosts=10.10.10.20,10.10.10.21",
		"lint test",
		"rehearse",
	} {
		require.NoError(t, Check(strings.Fields(line), target.All()), line)
	}
}

// Each usual spelling has the meaning of its canonical form.
func TestUsualSpellings(t *testing.T) {
	for line, want := range map[string]string{
		"addMember h --plan":                          "addMember h -plan",
		"add-member --dry-run h":                      "addMember h -plan",
		"ADD_MEMBER -dryRun=false h":                  "addMember h -plan=false",
		"addMember --reason text --waive disk h":      "addMember h -reason=text -waive=disk",
		"addMember --reason=-x=y -- h":                "addMember h -reason=-x=y",
		"addMember --reason false --plan h":           "addMember h -reason=false -plan",
		"addMember --reason status status":            "addMember status -reason=status",
		"replace-member a --json b --not-after 17:30": "replaceMember a b -json -notAfter=17:30",
		"-t 5m create-cluster --clean=false":          "-t 5m createCluster -clean=false",
		"rehearse --seed -5":                          "rehearse -seed=-5",
		"lab up --kind container":                     "lab:up -kind=container",
		"alarm-list":                                  "alarm:list",
		"scenario run a.yml b.yml --seed 1":           "scenario:run a.yml,b.yml -seed=1",
		"--version":                                   "version",
		"help lab:list":                               "help -topic=lab:list",
		"add-member --help":                           "help -topic=addMember",
		"destroyCluster -confirm=x -nonsense -h":      "help -topic=destroyCluster",
		"-h add-member":                               "-h addMember",
		// Patterns that were accepted before these words were targets.
		"scenario:list version":  "scenario:list -match=version",
		"scenario:list lab-list": "scenario:list -match=lab-list",
	} {
		got, err := Read(strings.Fields(line), target.All())
		require.NoError(t, err, line)
		require.Equal(t, strings.Fields(want), got.Words, line)
		canonical, err := Read(got.Words, target.All())
		require.NoError(t, err, line)
		require.Equal(t, canonical, got, line)
	}
	require.Equal(t, []string{"lab:exec", "etcdctl put 'a b' --help", "-name=x"},
		ForMage([]string{"lab:exec", "--name", "x", "--", "etcdctl", "put", "a b", "--help"}, target.All()))
}

func TestRefused(t *testing.T) {
	for line, want := range map[string]string{
		"addMembr h":                          `did you mean addMember?`,
		"lab:upp":                             `did you mean lab:up?`,
		"alarm":                               `use one of alarm:list, alarm:disarm`,
		"fly":                                 `"help" lists all targets`,
		"-h nosuchthing":                      `unknown target`,
		"--plan addMember h":                  `write the target first`,
		"--version destroyCluster":            `--version takes no target`,
		"-t":                                  `-t needs a duration`,
		"-t=soon status":                      `-t needs a duration`,
		"-l=perhaps":                          `takes no value`,
		"-- status":                           `unknown option "--"`,
		"addMember":                           `HOST is missing`,
		"addMember --reason h":                `HOST is missing`,
		"addMember h i":                       `unexpected argument "i"`,
		"addMember h plan":                    `did you mean -plan?`,
		"lab:exec etcdctl put a":              `in quotes, or after --`,
		"migrate a, b":                        `separate HOSTS with commas`,
		"addMember h -- -plan":                `an argument cannot begin with a dash`,
		"addMember h ---plan":                 `unknown option`,
		"addMember h --plam":                  `did you mean -plan?`,
		"addMember h -soak=1s":                `unknown option "-soak"`,
		"lab:down --dry-run":                  `unknown option "--dry-run"`,
		"addMember h -plan --dry-run":         `-plan is given twice`,
		"addMember h -waive":                  `-waive=VALUE`,
		"addMember h --reason --plan":         `-reason needs a value`,
		"addMember h --reason disk full":      `unexpected argument "full"`,
		"compact --keep --plan":               `-keep=--plan: use a whole number`,
		"addMember h -waive=":                 `the value of -waive is empty`,
		"addMember h -waive=all":              `all safeguards`,
		"addMember h -waive=spar":             `did you mean spare?`,
		"addMember h -waive=quorum":           `be waived`,
		"addMember h -waive=disk,,disk":       `an empty element`,
		"addMember h -waive=disk,disk":        `disk is listed twice`,
		"addMember h -waive=disk -plan":       `-waive requires -reason=TEXT`,
		"addMember h -fault=kill":             `-fault requires -rehearse`,
		"restart -notAfter=5pm":               `HH:MM`,
		"restart -notAfter=25:00":             `HH:MM`,
		"addMember h -inventory=keep":         `use one of edit, patch, none`,
		"addMember h -expect=xyz":             `12 hexadecimal digits`,
		"addMember h -plan=perhaps":           `use true or false`,
		"addMember h status":                  `addMember and status cannot be on one command line`,
		"lint createCluster":                  `cannot be on one command line`,
		"createCluster lint":                  `cannot be on one command line`,
		"createCluster help":                  `cannot be on one command line`,
		"createCluster -clean false":          `write -clean=false, as one word`,
		"create-cluster --clean No":           `write -clean=false, as one word`,
		"snapshot --survivors false":          `write -survivors=false, as one word`,
		"removeMember --dry-run true":         `write -plan=true, as one word`,
		"createCluster -clean -- false":       `unexpected argument "false"`,
		"createCluster -clean=no":             `use true or false`,
		"restart -soak=fast":                  `use a duration`,
		"restart -soak=-1s":                   `must not be negative`,
		"lab:up -kind=podman":                 `use one of embedded`,
		"lab:up -hosts=node-1":                `node-1 is not an IP address`,
		"bench -count=0":                      `1 or more`,
		"bench -only=LabDown":                 `LabDown is not a benchmark`,
		"rehearse -seed=99999999999999999999": `use a whole number`,
		"status -":                            `unknown option "-"`,
		"status -=x":                          `unknown option "-"`,
	} {
		err := Check(strings.Fields(line), target.All())
		require.ErrorIs(t, err, ErrUsage, line)
		require.ErrorContains(t, err, want, line)
	}
	// An unset variable once caused the removal of a whole cluster.
	require.ErrorContains(t, Check([]string{"removeMember", ""}, target.All()), "HOST is empty")
	require.NoError(t, Check([]string{"migrate", "", "-plan"}, target.All()), "a list without hosts is for the procedure to refuse, with status 3")
	require.ErrorContains(t, Check([]string{"removeMember", "a\nb"}, target.All()), "control character")
	require.ErrorContains(t, Check([]string{"removeMember", "a", "-expect=\x1b"}, target.All()), "control character")
}

func TestLineAndSet(t *testing.T) {
	require.Equal(t, []string{"addMember", "H", "-waive=Disk", "-rehearse"}, Line([]string{"-t", "1s", "ADDMEMBER", "H", "-Waive=Disk", "-REHEARSE"}, target.All()))
	for _, args := range [][]string{nil, {"-l"}, {"-h", "addMember"}} {
		require.Nil(t, Line(args, target.All()))
	}
	require.True(t, Set([]string{"addMember", "h", "-rehearse"}, "rehearse"))
	require.True(t, Set([]string{"addMember", "h", "-Rehearse=1"}, "rehearse"))
	require.False(t, Set([]string{"addMember", "h", "-rehearse=false"}, "rehearse"))
	require.False(t, Set([]string{"addMember", "rehearse"}, "rehearse"))
}

func TestLinesFit(t *testing.T) {
	for _, declared := range target.All() {
		err := Check([]string{declared.Name, "-nosuchflag"}, target.All())
		require.Error(t, err)
		_, usage, ok := strings.Cut(err.Error(), "\n")
		require.True(t, ok)
		for line := range strings.SplitSeq(usage, "\n") {
			require.LessOrEqual(t, len(line), 80, line)
		}
	}
}

// Mage's parameters and a parsed command line give the same call.
func TestParseAndBindAgree(t *testing.T) {
	read, err := Read([]string{"Scenario:Run", "pr", "-SEED=7", "-walk=1m30s", "-shrink", "-junit=a=b.xml"}, target.All())
	require.NoError(t, err)
	calls := read.Calls
	target, err := Find("scenario:run", target.All())
	require.NoError(t, err)
	given := map[string]any{"seed": new(7), "walk": new(90 * time.Second), "junit": new("a=b.xml"), "shrink": new(true)}
	params := []any{"pr"}
	for _, f := range target.Flags {
		params = append(params, cmp.Or(given[f.Name], any((*string)(nil))))
	}
	bound, err := Bind("scenario:run", params...)
	require.NoError(t, err)
	require.Equal(t, []Call{bound}, calls)
	require.Equal(t, []string{"pr"}, bound.Args)
	require.Equal(t, 7, bound.Int("seed"))
	require.Equal(t, 90*time.Second, bound.Duration("walk"))
	require.Equal(t, "a=b.xml", bound.Text("junit"))
	require.True(t, bound.Bool("shrink"))
	require.False(t, bound.Has("count"))

	_, err = Bind("scenario:run", "pr")
	require.ErrorContains(t, err, "go generate")
}

func TestOverrideKeepsFalseApartFromAbsent(t *testing.T) {
	read, err := Read([]string{"createCluster", "-clean=false"}, target.All())
	require.NoError(t, err)
	calls := read.Calls
	require.Equal(t, new(false), calls[0].Override("clean"))
	require.Nil(t, calls[0].Override("safeguard"))
	require.Nil(t, calls[0].List("waive"))
}

func TestOptionalArgument(t *testing.T) {
	for line, want := range map[string]string{
		"scenario:list":                    "scenario:list",
		"-v scenario:list add-* lint":      "-v scenario:list -match=add-* lint",
		"scenario:list restart":            "scenario:list -match=restart", // a target too, but none that could follow
		"scenario:list lab:list":           "scenario:list lab:list",
		"lint scenario:list -match=pr":     "lint scenario:list -match=pr",
		"scenario:check d scenario:list x": "scenario:check d scenario:list -match=x",
	} {
		require.NoError(t, Check(strings.Fields(line), target.All()), line)
		require.Equal(t, strings.Fields(want), ForMage(strings.Fields(line), target.All()))
	}
	require.ErrorContains(t, Check(strings.Fields("scenario:list a -match=b"), target.All()), "twice")
}

func TestEverythingHasHelp(t *testing.T) {
	for _, target := range target.All() {
		require.NotEmpty(t, target.Summary, target.Name)
		for _, arg := range target.Args {
			require.NotEmpty(t, arg.Help, "%s %s", target.Name, arg.Name)
		}
		for _, f := range target.Flags {
			require.NotEmpty(t, f.Help, "%s -%s", target.Name, f.Name)
		}
	}
}

// TestWaivable checks that Waivable lists exactly the safeguards that are passed to plan.Waivable.
func TestWaivable(t *testing.T) {
	paths := slices.Concat(repository.LayerSources(t), repository.ProductSources(t, "sop/runbook"))
	paths = slices.DeleteFunc(paths, func(path string) bool { // teams declare their own risks, and a forecast repeats one
		return strings.HasSuffix(path, "runbook/checks.go") || strings.HasSuffix(path, "runbook/forecast.go")
	})
	functions := map[string]ast.Node{}
	constants := map[string]string{} // of package safeguard
	var waivable []ast.Expr
	for _, path := range paths {
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, 0)
		require.NoError(t, err)
		ast.Inspect(file, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.FuncDecl:
				functions[n.Name.Name] = n
			case *ast.ValueSpec:
				for i, value := range n.Values {
					if literal, ok := value.(*ast.BasicLit); ok && file.Name.Name == "safeguard" {
						constants[n.Names[i].Name], _ = strconv.Unquote(literal.Value)
					}
				}
			case *ast.CallExpr:
				if typeName(n.Fun) == "Waivable" && len(n.Args) == 1 {
					waivable = append(waivable, n.Args[0])
				}
			case *ast.CompositeLit:
				require.Nil(t, safeguardField(n, "Risk"), "%s: call plan.Waivable; the text belongs in sop/plan/safeguard", path)
			}
			return true
		})
	}
	var names []string
	for _, arg := range waivable {
		var source ast.Node = arg
		if call, ok := arg.(*ast.CallExpr); ok && typeName(call.Fun) != "Check" {
			source = functions[typeName(call.Fun)] // it returns the safeguard
		}
		for n := range ast.Preorder(source) {
			if constant, ok := safeguardName(n).(*ast.SelectorExpr); ok {
				names = append(names, constants[constant.Sel.Name])
				break
			}
		}
	}
	require.Len(t, names, len(waivable), "each use of waivable names its safeguard")
	slices.Sort(names)
	require.Equal(t, slices.Compact(names), target.Waivable(), "safeguards with a Risk, and those that -waive= takes")
}

// safeguardName returns the name if n is a call of plan.Check or a Safeguard literal.
func safeguardName(n ast.Node) ast.Expr {
	if call, ok := n.(*ast.CallExpr); ok && typeName(call.Fun) == "Check" {
		return call.Args[0]
	}
	return safeguardField(n, "Name")
}

// safeguardField returns the value of a field if n is a Safeguard literal that sets it.
func safeguardField(n ast.Node, field string) ast.Expr {
	lit, ok := n.(*ast.CompositeLit)
	if !ok || !strings.HasPrefix(typeName(lit.Type), "Safeguard") {
		return nil
	}
	for _, e := range lit.Elts {
		if kv, ok := e.(*ast.KeyValueExpr); ok && typeName(kv.Key) == field {
			return kv.Value
		}
	}
	return nil
}

func typeName(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.SelectorExpr:
		return e.Sel.Name
	}
	return ""
}

// asMage parses a command line as Mage's generated program does and returns the calls that it
// would make. ok is false if Mage would stop at any point.
func asMage(args []string, targets []target.Target) (calls []Call, ok bool) {
	for x := 0; x < len(args); {
		i := slices.IndexFunc(targets, func(t target.Target) bool { return strings.EqualFold(t.Name, args[x]) })
		if i < 0 {
			return calls, false
		}
		declared := targets[i]
		x++
		if x+len(declared.Args) > len(args) {
			return calls, false
		}
		call := Call{Target: declared.Name, Flags: map[string]string{}}
		for range declared.Args {
			call.Args = append(call.Args, args[x])
			x++
		}
		for len(declared.Flags) > 0 && x < len(args) && strings.HasPrefix(args[x], "-") {
			name, value, given := strings.Cut(args[x][1:], "=")
			name = strings.ToLower(name)
			j := slices.IndexFunc(declared.Flags, func(f target.Flag) bool { return strings.ToLower(f.Name) == name })
			if j < 0 {
				return calls, false
			}
			switch typ := declared.Flags[j].Type; {
			case !given && typ != "bool":
				return calls, false
			case !given:
				value = "true"
			case typ == "bool":
				if _, err := strconv.ParseBool(value); err != nil {
					return calls, false
				}
			case typ == "int":
				if _, err := strconv.Atoi(value); err != nil {
					return calls, false
				}
			case typ == "time.Duration":
				if _, err := time.ParseDuration(value); err != nil {
					return calls, false
				}
			}
			call.Flags[declared.Flags[j].Name] = value
			x++
		}
		calls = append(calls, call)
	}
	return calls, true
}

// FuzzCheck checks that Mage parses the whole canonical form of an accepted line and makes the
// same calls, and that parsing that form again changes nothing.
func FuzzCheck(f *testing.F) {
	for _, line := range []string{"add-member --dry-run h", "createCluster -clean false", "-t 5m status", "lint test", "restart --soak 1s -json", "-h x", "purgeHost  -plan", "scenario:list pr lab:list", "lab up --help"} {
		f.Add(line)
	}
	targets := target.All()
	f.Fuzz(func(t *testing.T, line string) {
		r, err := Read(strings.Split(line, " "), targets)
		if err != nil {
			require.ErrorIs(t, err, ErrUsage)
			return
		}
		again, err := Read(r.Words, targets)
		require.NoError(t, err)
		require.Equal(t, r, again)
		if r.mageHelp {
			return
		}
		calls, ok := asMage(Line(r.Words, targets), targets)
		require.True(t, ok, "Mage stops in the middle of %q", r.Words)
		require.Equal(t, r.Calls, calls)
	})
}
