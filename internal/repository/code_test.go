package repository

import (
	"go/ast"
	"go/token"
	"path"
	"slices"
	"strings"
	"testing"
	"unicode"

	"github.com/stretchr/testify/require"
)

func TestOnlyFrontEndsReadArgumentsAndEnvironment(t *testing.T) {
	const why = "what a package does is said by its caller, so that a lab, a test and a command can say different things in one process"
	banned := map[string]string{
		"os.Args": why, "os.Getenv": why, "os.LookupEnv": why, "os.Environ": why, "os.ExpandEnv": why, "os.Setenv": why, "os.Unsetenv": why,
		"os.UserHomeDir": why, "os.UserCacheDir": why, "os.UserConfigDir": why,
		"os.Exit":   "exit statuses are a promise to scripts, and are chosen in one place",
		"log.Fatal": "it exits", "log.Fatalf": "it exits", "log.Fatalln": "it exits",
	}
	const early = "what it keeps from work reads the environment before main, and nothing else does"
	excused := exceptions{
		"lab/container/earlier/earlier.go os.LookupEnv": early, "lab/container/earlier/earlier.go os.Setenv": early,
		"lab/container/earlier/earlier.go os.Getenv": early, "lab/container/earlier/earlier.go os.Unsetenv": early,
		"lab/embedded/lab.go os.Exit":            "Main is the whole program of a process that the lab started from this binary",
		"lab/embedded/supervisor.go os.Exit":     "the supervisor is a process of its own, and this is its end",
		"lab/embedded/machine/member.go os.Exit": "MemberMain is the whole program of a member's process",
		"lab/embedded/machine/etcd.go os.Args":   "etcd's main function reads the arguments of its process",
		"lab/embedded/machine/etcd.go os.Setenv": "etcd's main function reads the environment of its process",
	}
	v := violations{}
	for _, f := range sources(t) {
		if f.test || f.path == "magefile.go" || within(f.dir, []string{"cmd", "internal/testenv"}) { // a test is a separate program
			continue
		}
		for _, imp := range f.ast.Imports {
			if p := unquote(imp.Path); p == "flag" && !excused.use(f.path+" flag") {
				v.add(f, imp, "imports flag: %s", why)
			}
		}
		f.uses(func(n ast.Node, name string) {
			if reason := banned[name]; reason != "" && !excused.use(f.path+" "+name) {
				v.add(f, n, "%s: %s", name, reason)
			}
		})
	}
	v.report(t)
	excused.allUsed(t)
}

func TestClocksAndSeedsArePassedIn(t *testing.T) {
	const clock = "a procedure is told what time it is: it runs under a fake clock in tests, and a rerun must be able to say when it began"
	const seed = "everything random comes from one seed that is printed, or the run cannot be played again"
	v := violations{}
	for _, f := range sources(t) {
		if f.test || within(f.dir, []string{"cmd"}) { // a front end draws the seed and reads the clock
			continue
		}
		inSOP := within(f.dir, []string{"sop"})
		if inSOP {
			for _, imp := range f.ast.Imports {
				if p := unquote(imp.Path); p == "crypto/rand" || p == "math/rand" || p == "math/rand/v2" {
					v.add(f, imp, "imports %s: a source of randomness is handed to procedures", p)
				}
			}
		}
		f.uses(func(n ast.Node, name string) {
			switch pkg, what, _ := strings.Cut(name, "."); {
			case inSOP && (name == "time.Now" || name == "time.Since" || name == "time.Until"):
				v.add(f, n, "%s: %s", name, clock)
			case (pkg == "math/rand" || pkg == "math/rand/v2") && !slices.Contains([]string{"New", "NewPCG", "NewChaCha8", "Rand", "Source", "PCG", "ChaCha8"}, what):
				v.add(f, n, "%s: %s", name, seed)
			}
		})
	}
	v.report(t)
}

func TestNothingSleeps(t *testing.T) {
	excused := exceptions{}
	v := violations{}
	for _, files := range packages(t) {
		fake := slices.ContainsFunc(files, func(f source) bool {
			return f.test && slices.ContainsFunc(f.ast.Imports, func(i *ast.ImportSpec) bool {
				return unquote(i.Path) == "testing/synctest" || unquote(i.Path) == module+"/"+fakes
			})
		})
		for _, f := range files {
			if f.test && fake {
				continue // synctest's fake clock does not really wait
			}
			f.uses(func(n ast.Node, name string) {
				if name == "time.Sleep" && !excused.use(f.path) {
					v.add(f, n, "time.Sleep: a wait ends when what it waits for is so, or when its context ends")
				}
			})
		}
	}
	v.report(t)
	excused.allUsed(t)
}

func TestNoPackageIsADrawer(t *testing.T) {
	drawers := []string{"util", "utils", "common", "helper", "helpers", "misc", "shared", "lib", "base", "tools", "types", "models"}
	v := violations{}
	for dir, files := range packages(t) {
		for _, name := range []string{path.Base(dir), files[0].ast.Name.Name} {
			if slices.Contains(drawers, strings.TrimSuffix(name, "_test")) {
				v.add(files[0], files[0].ast.Name, "package %s: a package is named for what it is about; a drawer takes in anything", name)
			}
		}
	}
	v.report(t)
}

func TestEveryPackageIsDocumented(t *testing.T) {
	v := violations{}
	for dir, files := range packages(t) {
		files = slices.DeleteFunc(slices.Clone(files), func(f source) bool { return f.test })
		if len(files) == 0 {
			continue
		}
		isDocumented := false
		for _, f := range files {
			switch {
			case f.ast.Doc == nil:
			case path.Base(f.path) == "doc.go", len(files) == 1: // a single-file package needs no doc.go
				isDocumented = true
			default:
				v.add(f, f.ast.Name, "a package comment outside of doc.go: there is one place where a package is explained")
			}
		}
		if !isDocumented {
			v = append(v, dir+": there is no package comment: a reader begins there")
		}
	}
	v.report(t)
}

func TestExportedIdentifiersAreDocumented(t *testing.T) {
	plain := []string{"String", "Error", "Is", "Unwrap"} // documented by their interfaces
	v := violations{}
	for _, f := range sources(t) {
		if f.test || f.dir == "." { // mage reads the magefile's doc comments
			continue
		}
		for _, d := range f.ast.Decls {
			switch d := d.(type) {
			case *ast.FuncDecl:
				if d.Doc == nil && d.Name.IsExported() && exportedReceiver(d) && !slices.Contains(plain, d.Name.Name) {
					v.add(f, d, "%s has no doc comment", d.Name.Name)
				}
			case *ast.GenDecl:
				for _, s := range d.Specs {
					switch s := s.(type) {
					case *ast.TypeSpec:
						if s.Name.IsExported() && d.Doc == nil && s.Doc == nil {
							v.add(f, s, "type %s has no doc comment", s.Name.Name)
						}
					case *ast.ValueSpec:
						if s.Names[0].IsExported() && d.Doc == nil && s.Doc == nil && s.Comment == nil {
							v.add(f, s, "%s has no doc comment", s.Names[0].Name)
						}
					}
				}
			}
		}
	}
	v.report(t)
}

func exportedReceiver(d *ast.FuncDecl) bool {
	name := receiver(d)
	return name == "" || ast.IsExported(name)
}

// receiver returns the name of a method's receiver type, or "" for a function.
func receiver(d *ast.FuncDecl) string {
	if d.Recv == nil {
		return ""
	}
	x := d.Recv.List[0].Type
	for {
		switch y := x.(type) {
		case *ast.StarExpr:
			x = y.X
		case *ast.IndexExpr:
			x = y.X
		case *ast.IndexListExpr:
			x = y.X
		case *ast.Ident:
			return y.Name
		default:
			return ""
		}
	}
}

func TestNoPackageVariables(t *testing.T) {
	excused := exceptions{
		"sop/target/registry.go registered":         "a program's targets are set once, and are the same for all its labs",
		"scenarios/internal/suite/all.go fromFiles": "it is what the embedded files say, and callers get copies",
		"internal/labcommand/doc.go Run":            "an init function sets it once, and it has no state",
		"cmd/etcdtest/kill.go oneSweep":             "it limits the labs of the whole process",
	}
	defer excused.allUsed(t)
	v := violations{}
	for _, f := range sources(t) {
		if f.test {
			continue
		}
		for _, d := range f.ast.Decls {
			g, ok := d.(*ast.GenDecl)
			if !ok || g.Tok != token.VAR {
				continue
			}
			for _, s := range g.Specs {
				s := s.(*ast.ValueSpec)
				if embeds(g.Doc) || embeds(s.Doc) {
					continue
				}
				for i, name := range s.Names {
					if name.Name == "_" || i < len(s.Values) && constantLike(name.Name, s.Values[i]) {
						continue
					}
					if excused.use(f.path + " " + name.Name) {
						continue
					}
					v.add(f, s, "package variable %s: two labs and a test share one process, so state lives in values; sentinels and tables of constants are excused", name.Name)
				}
			}
		}
	}
	v.report(t)
}

// embeds reports whether a comment has a go:embed directive.
func embeds(doc *ast.CommentGroup) bool {
	return doc != nil && slices.ContainsFunc(doc.List, func(c *ast.Comment) bool { return strings.HasPrefix(c.Text, "//go:embed ") })
}

// constantLike reports whether a variable is a sentinel error, a compiled regular expression,
// a memoized pure function or a table. Go cannot declare these as constants.
func constantLike(name string, value ast.Expr) bool {
	if table, ok := value.(*ast.CompositeLit); ok {
		return len(table.Elts) > 0
	}
	if other, ok := value.(*ast.SelectorExpr); ok { // the sentinel of an internal package
		return strings.HasPrefix(name, "Err") && other.Sel.Name == name
	}
	call, ok := value.(*ast.CallExpr)
	if !ok {
		return false
	}
	switch selector(call.Fun) {
	case "errors.New", "fmt.Errorf":
		return strings.HasPrefix(name, "Err") || strings.HasPrefix(name, "err")
	case "regexp.MustCompile", "memo.Of", "memo.ByKey":
		return true
	}
	return false
}

func TestOneProcedurePerFile(t *testing.T) {
	v := violations{}
	found := 0
	for _, f := range sources(t) {
		if f.test || !isLayered("sop", f.dir) {
			continue
		}
		for _, d := range f.ast.Decls {
			fn, ok := d.(*ast.FuncDecl)
			if !ok || fn.Name.Name != "Plan" || !takesView(fn) {
				continue
			}
			found++
			name := receiver(fn)
			if want := snake(name) + ".go"; !strings.HasPrefix(f.dir, "sop/procedure") || path.Base(f.path) != want {
				v.add(f, fn, "procedure %s belongs into a %s under sop/procedure: who looks for a procedure finds it by its name", name, want)
			}
		}
	}
	require.Greater(t, found, 5, "procedures were found at all")
	v.report(t)
}

func takesView(fn *ast.FuncDecl) bool {
	p := fn.Type.Params.List
	if fn.Recv == nil || len(p) != 1 {
		return false
	}
	return unqualified(p[0].Type) == "View"
}

// unqualified returns a name without its package, or "" if x is not a name.
func unqualified(x ast.Expr) string {
	switch x := x.(type) {
	case *ast.Ident:
		return x.Name
	case *ast.SelectorExpr:
		return x.Sel.Name
	}
	return ""
}

func snake(name string) string {
	var b strings.Builder
	for i, r := range name {
		if unicode.IsUpper(r) && i > 0 {
			b.WriteByte('_')
		}
		b.WriteRune(unicode.ToLower(r))
	}
	return b.String()
}
