package goapi

import (
	"fmt"
	"go/types"
	"slices"
	"strings"
)

// A spelling writes types as a client would. A type that a client can reach but cannot name is
// hidden. It is written as a type parameter: H0, H1 and so on.
type spelling struct {
	*generator
	hidden []*types.Named
}

func (s *spelling) of(t types.Type) string {
	switch t := types.Unalias(t).(type) {
	case *types.Named:
		return s.named(t)
	case *types.Pointer:
		return "*" + s.of(t.Elem())
	case *types.Slice:
		return "[]" + s.of(t.Elem())
	case *types.Array:
		return fmt.Sprintf("[%d]%s", t.Len(), s.of(t.Elem()))
	case *types.Map:
		return "map[" + s.of(t.Key()) + "]" + s.of(t.Elem())
	case *types.Chan:
		direction := map[types.ChanDir]string{types.SendRecv: "chan", types.SendOnly: "chan<-", types.RecvOnly: "<-chan"}
		return direction[t.Dir()] + " (" + s.of(t.Elem()) + ")"
	case *types.Signature:
		return "func" + s.tuple(t.Params(), t.Variadic()) + strings.TrimSuffix(" "+s.tuple(t.Results(), false), " ()")
	case *types.Struct:
		var fields []string
		for i := range t.NumFields() {
			field := s.of(t.Field(i).Type())
			if !t.Field(i).Embedded() {
				field = t.Field(i).Name() + " " + field
			}
			if t.Tag(i) != "" {
				field += fmt.Sprintf(" %q", t.Tag(i))
			}
			fields = append(fields, field)
		}
		return "struct{" + strings.Join(fields, "; ") + "}"
	case *types.Interface:
		var methods []string
		for m := range t.Methods() {
			methods = append(methods, m.Name()+strings.TrimPrefix(s.of(m.Type()), "func"))
		}
		return "interface{" + strings.Join(methods, "; ") + "}"
	default: // a basic type or a type parameter
		return t.String()
	}
}

func (s *spelling) named(t *types.Named) string {
	pkg := t.Obj().Pkg()
	switch {
	case s.publicNames[t] != "":
		return s.publicNames[t]
	case pkg == nil:
		return t.Obj().Name()
	case !t.Obj().Exported() || isInternal(pkg.Path()):
		if !slices.Contains(s.hidden, t) {
			s.hidden = append(s.hidden, t)
		}
		return fmt.Sprint("H", slices.Index(s.hidden, t))
	}
	var args []string
	for arg := range t.TypeArgs().Types() {
		args = append(args, s.of(arg))
	}
	if len(args) > 0 {
		return s.qualified(t.Obj()) + "[" + strings.Join(args, ", ") + "]"
	}
	return s.qualified(t.Obj())
}

func (s *spelling) tuple(t *types.Tuple, variadic bool) string {
	var all []string
	for v := range t.Variables() {
		all = append(all, s.of(v.Type()))
	}
	if variadic {
		all[len(all)-1] = "..." + strings.TrimPrefix(all[len(all)-1], "[]")
	}
	return "(" + strings.Join(all, ", ") + ")"
}

// typeParameters declares the hidden types that have been written.
func (s *spelling) typeParameters() string {
	var all []string
	for i, t := range s.hidden {
		constraint := "any"
		if types.Comparable(t) {
			constraint = "comparable"
		}
		all = append(all, fmt.Sprintf("H%d %s", i, constraint))
	}
	return "[" + strings.Join(all, ", ") + "]"
}
