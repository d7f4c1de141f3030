package goapi

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const releasedPackage = `package p

type Point struct{ X, Y int }
func (p Point) Add(q Point) Point { return p }
func (p *Point) Reset() {}

type Shape struct { Name string; Style *style; base }
type base struct{ ID int }
type style struct{ Width int }

type Drawer interface{ Draw(Shape) error }
type Act interface{ act() }
type Stop struct{}
func (Stop) act() {}

type Kind int
const Round Kind = 1
const Limit = 10
var Origin Point

func Scale(p Point, by ...float64) Point { return p }
func As[T any](s Shape) (x T) { return }
`

// example returns a module with the public package m/p and the package m/internal/q.
func example(t *testing.T, public, internal string) *module {
	t.Helper()
	m := newModule()
	m.add(t, "m/p", "p.go", []byte(public))
	m.add(t, "m/internal/q", "q.go", []byte(internal))
	return m
}

func brokenLabels(t *testing.T, m *module, client string) (labels []string) {
	t.Helper()
	for _, b := range compile(t, m, client) {
		labels = append(labels, b.label)
	}
	return slices.Compact(labels)
}

func TestIncompatibleChangesAreFound(t *testing.T) {
	released := example(t, releasedPackage, "package q")
	client := generateClient(t, released)
	require.Empty(t, compile(t, released, client))
	for name, c := range map[string]struct{ old, new, breaks string }{
		"removed field":           {"Name string;", "", "p.Shape.Name"},
		"changed signature":       {"by ...float64", "by []float64", "p.Scale"},
		"changed method":          {"Add(q Point)", "Add(q *Point)", "p.Point.Add"},
		"changed generic":         {"As[T any]", "As[T comparable]", "p.As"},
		"changed field type":      {"Name string", "Name []byte", "p.Shape.Name"},
		"removed promoted field":  {"ID int", "", "p.Shape.ID"},
		"field of a hidden type":  {"Width int", "Width uint", "p.Shape.Style#0.Width"},
		"field made promoted":     {"Name string; Style *style; base }\ntype base struct{", "Style *style; base }\ntype base struct{ Name string;", "p.Shape"},
		"swapped fields":          {"X, Y int", "Y, X int", "p.Point{}"},
		"new private field":       {"X, Y int", "X, Y, z int", "p.Point{}"},
		"no longer comparable":    {"ID int", "ID int; tags []string", "p.Shape"},
		"pointer receiver":        {"(p Point) Add(q Point) Point { return p }", "(p *Point) Add(q Point) Point { return q }", "p.Point.Add"},
		"removed method":          {"Reset()", "reset()", "p.Point.Reset"},
		"larger interface":        {"Draw(Shape) error", "Draw(Shape) error; Close()", "p.Drawer"},
		"smaller interface":       {"Draw(Shape) error", "", "p.Drawer.Draw"},
		"no longer implements":    {"func (Stop) act() {}", "", "p.Stop"},
		"changed underlying type": {"Kind int", "Kind uint8", "p.Kind"},
		"changed constant":        {"Kind = 1", "Kind = 2", "p.Round"},
		"constant gets a type":    {"Limit = 10", "Limit int = 10", "p.Limit"},
		"changed variable":        {"Origin Point", "Origin *Point", "p.Origin"},
	} {
		t.Run(name, func(t *testing.T) {
			require.Contains(t, releasedPackage, c.old)
			changed := example(t, strings.Replace(releasedPackage, c.old, c.new, 1), "package q")
			changed.public(t) // it must be valid Go
			require.Contains(t, brokenLabels(t, changed, client), c.breaks)
		})
	}
}

const facade = `package p

import "m/internal/q"

type (
	Point = q.Point
	Shape = q.Shape
	Drawer = q.Drawer
	Act = q.Act
	Stop = q.Stop
	Kind = q.Kind
)
const Round, Limit = q.Round, q.Limit
var Origin Point

func Scale(p Point, by ...float64) Point { return q.Scale(p, by...) }
func As[T any](s Shape) T { return q.As[T](s) }
`

func TestTypesMayMoveBehindAliases(t *testing.T) {
	client := generateClient(t, example(t, releasedPackage, "package q"))
	internal := strings.NewReplacer("package p", "package q", "style", "LineStyle").Replace(releasedPackage)
	moved := example(t, facade, internal+"func Helper() {}")
	require.Empty(t, compile(t, moved, client))
	require.Empty(t, unreleased(generateClient(t, moved), client))

	// What is exported for other internal packages becomes public through the aliases.
	leaking := example(t, facade+"func New() {}", strings.Replace(internal, "ID int", "ID, Cache int", 1)+`
func (*Point) Normalize() {}
func (LineStyle) Dashed() bool { return false }`)
	require.Empty(t, compile(t, leaking, client))
	require.ElementsMatch(t, []string{"p.New", "p.Point.Normalize", "p.Shape.Cache", "p.Shape.Style#0.Dashed"},
		unreleased(generateClient(t, leaking), client))
}
