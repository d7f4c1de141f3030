package main

import (
	"cmp"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

const module = "github.com/etcdrill/etcdrill/"

// A typeName identifies a type by the directory of its package, relative to the repository.
type typeName struct{ dir, name string }

type file struct {
	path, dir string
	source    []byte
	syntax    *ast.File
}

func (f *file) offset(p token.Pos) int { return int(p - f.syntax.FileStart) }

// nameOf returns the type that an expression such as T, *T or pkg.T names in this file.
func (f *file) nameOf(x ast.Expr) typeName {
	switch x := x.(type) {
	case *ast.StarExpr:
		return f.nameOf(x.X)
	case *ast.Ident:
		return typeName{f.dir, x.Name}
	case *ast.SelectorExpr:
		return typeName{f.importedAs(types.ExprString(x.X)), x.Sel.Name}
	}
	return typeName{}
}

func (f *file) importedAs(name string) (dir string) {
	for _, spec := range f.syntax.Imports {
		imported := strings.Trim(spec.Path.Value, `"`)
		if cmp.Or(spec.Name, ast.NewIdent(path.Base(imported))).Name == name {
			return strings.TrimPrefix(imported, module)
		}
	}
	return ""
}

// A declaration is that of one type.
type declaration struct {
	file  *file
	start token.Pos // without the comment
	doc   *ast.CommentGroup
	spec  *ast.TypeSpec
}

func (d *declaration) name() typeName { return d.file.nameOf(d.spec.Name) }

func (d *declaration) isAlias() bool { return d.spec.Assign.IsValid() }

func (d *declaration) commentRange() (from, to int) {
	to = d.file.offset(d.start)
	if d.doc == nil {
		return to, to
	}
	return d.file.offset(d.doc.Pos()), to
}

type method struct {
	file *file
	decl *ast.FuncDecl
}

// An api is a public package with its internal packages.
type api struct {
	types      map[typeName]*declaration
	methods    map[typeName][]method
	aliases    []*declaration          // the public types that stand for internal ones, in source order
	publicName map[*declaration]string // of those internal types
}

func readAPI(root, dir string) (*api, error) {
	a := &api{
		types:      map[typeName]*declaration{},
		methods:    map[typeName][]method{},
		publicName: map[*declaration]string{},
	}
	readInternal := func(name string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() {
			_, err = a.readPackage(root, name)
		}
		return err
	}
	layer, _, _ := strings.Cut(dir, "/") // sop/patroni uses the internal packages of sop
	if err := fs.WalkDir(os.DirFS(root), path.Join(layer, "internal"), readInternal); err != nil {
		return nil, err
	}
	public, err := a.readPackage(root, dir)
	if err != nil {
		return nil, err
	}
	for _, d := range public {
		if target := a.resolve(d.file, d.spec.Type); target != nil {
			a.aliases = append(a.aliases, d)
			a.publicName[target] = d.spec.Name.Name
		}
	}
	return a, nil
}

// resolve follows aliases to the declaration of a type. It returns nil for a type outside the api.
func (a *api) resolve(f *file, x ast.Expr) *declaration {
	d := a.types[f.nameOf(x)]
	if d == nil || !d.isAlias() {
		return d
	}
	return cmp.Or(a.resolve(d.file, d.spec.Type), d)
}

// readPackage adds the types and methods of a package, and returns the types.
func (a *api) readPackage(root, dir string) (declared []*declaration, err error) {
	entries, err := os.ReadDir(filepath.Join(root, dir))
	if err != nil {
		return nil, err
	}
	for _, entry := range slices.DeleteFunc(entries, isNotSource) {
		f := &file{path: filepath.Join(root, dir, entry.Name()), dir: dir}
		if f.source, err = os.ReadFile(f.path); err != nil {
			return nil, err
		}
		const mode = parser.ParseComments | parser.SkipObjectResolution
		if f.syntax, err = parser.ParseFile(token.NewFileSet(), f.path, f.source, mode); err != nil {
			return nil, err
		}
		a.addMethods(f)
		declared = append(declared, typesIn(f)...)
	}
	for _, d := range declared {
		a.types[d.name()] = d
	}
	return declared, nil
}

func isNotSource(entry os.DirEntry) bool {
	return path.Ext(entry.Name()) != ".go" || strings.HasSuffix(entry.Name(), "_test.go")
}

func (a *api) addMethods(f *file) {
	for _, decl := range f.syntax.Decls {
		if fn, isFunc := decl.(*ast.FuncDecl); isFunc && fn.Recv != nil {
			receiver := f.nameOf(fn.Recv.List[0].Type)
			a.methods[receiver] = append(a.methods[receiver], method{f, fn})
		}
	}
}

func typesIn(f *file) (declared []*declaration) {
	for _, decl := range f.syntax.Decls {
		group, isGroup := decl.(*ast.GenDecl)
		if !isGroup || group.Tok != token.TYPE {
			continue
		}
		for _, spec := range group.Specs {
			d := &declaration{file: f, start: group.Pos(), doc: group.Doc, spec: spec.(*ast.TypeSpec)}
			if group.Lparen.IsValid() {
				d.start, d.doc = spec.Pos(), d.spec.Doc
			}
			declared = append(declared, d)
		}
	}
	return declared
}
