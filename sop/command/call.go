package command

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/target"
)

// A Call is one target with the values that it was given. The methods that read a
// flag give the zero value for one that is absent.
type Call struct {
	Target string            // its name as in Targets
	Args   []string          // positional arguments
	Flags  map[string]string // values of the flags that were given, by their names in Targets
}

// Bind makes a Call from the parameters of a Mage target: its arguments as strings,
// then a pointer for each of its flags, nil for one that is absent.
func Bind(name string, params ...any) (Call, error) {
	t, err := Find(name, target.All())
	if err != nil {
		return Call{}, err
	}
	if want := len(t.Args) + len(t.Flags); len(params) != want {
		return Call{}, fmt.Errorf("%s takes %d parameters and was given %d: run go generate ./cmd/... to update the magefile", t.Name, want, len(params))
	}
	c := Call{Target: t.Name, Flags: map[string]string{}}
	for _, p := range params[:len(t.Args)] {
		c.Args = append(c.Args, fmt.Sprint(p))
	}
	for i, f := range t.Flags {
		switch p := params[len(t.Args)+i].(type) {
		case *string:
			bind(c, f, p)
		case *bool:
			bind(c, f, p)
		case *int:
			bind(c, f, p)
		case *time.Duration:
			bind(c, f, p)
		default:
			return Call{}, fmt.Errorf("%s: -%s was given as %T, not as *%s", t.Name, f.Name, p, f.Type)
		}
	}
	return c, nil
}

func bind[T any](c Call, f target.Flag, value *T) {
	if value != nil {
		c.Flags[f.Name] = fmt.Sprint(*value)
	}
}

// Has reports whether a flag was given.
func (c Call) Has(flag string) bool {
	_, ok := c.Flags[flag]
	return ok
}

// Text is the value of a flag.
func (c Call) Text(flag string) string { return c.Flags[flag] }

// List is the value of a flag, split at commas.
func (c Call) List(flag string) []string {
	if !c.Has(flag) {
		return nil
	}
	return strings.Split(c.Flags[flag], ",")
}

// Bool reports whether a boolean flag was given and is true.
func (c Call) Bool(flag string) bool {
	on, _ := strconv.ParseBool(c.Flags[flag])
	return on
}

// Override is the value of a boolean flag, or nil if it is absent.
func (c Call) Override(flag string) *bool {
	if !c.Has(flag) {
		return nil
	}
	return new(c.Bool(flag))
}

// Int is the value of an integer flag.
func (c Call) Int(flag string) int {
	n, _ := strconv.Atoi(c.Flags[flag])
	return n
}

// Duration is the value of a duration flag.
func (c Call) Duration(flag string) time.Duration {
	d, _ := time.ParseDuration(c.Flags[flag])
	return d
}
