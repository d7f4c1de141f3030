package target

import (
	"errors"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/plan"
)

// A Flag is a command-line option, written -name=value.
type Flag struct {
	Name string
	Type string // type of the magefile's parameter: "string", "int", "bool" or "time.Duration"
	// Check validates a value. If it is nil, any value that is not empty is valid.
	Check func(value string) error
	// Beside names a flag that this one requires; empty for none.
	Beside string
	// Bare marks an optional argument, which Mage does not have: the value may be given
	// without the flag's name, after the other arguments.
	Bare bool
	// Help is the line that describes it, and More a further sentence for the manual.
	Help, More string
	// Choices are all valid values, if there is a fixed list.
	Choices []string
}

// about gives the flag with its line of help.
func (f Flag) about(help string) Flag {
	f.Help = help
	return f
}

// more gives the flag with a further sentence for the manual.
func (f Flag) more(text string) Flag {
	f.More = text
	return f
}

func boolean(name string) Flag {
	return Flag{Name: name, Type: "bool", Check: func(v string) error {
		if _, err := strconv.ParseBool(v); err != nil {
			return errors.New("use true or false")
		}
		return nil
	}}
}

func duration(name string) Flag {
	return Flag{Name: name, Type: "time.Duration", Check: func(v string) error {
		d, err := time.ParseDuration(v)
		if err != nil {
			return errors.New("use a duration, such as 10s or 1m30s")
		}
		if d < 0 {
			return errors.New("the duration must not be negative")
		}
		return nil
	}}
}

func whole(name string) Flag {
	return Flag{Name: name, Type: "int", Check: func(v string) error {
		if _, err := strconv.Atoi(v); err != nil {
			return fmt.Errorf("use a whole number from %d to %d", math.MinInt, math.MaxInt)
		}
		return nil
	}}
}

func positive(name string) Flag {
	return Flag{Name: name, Type: "int", Check: func(v string) error {
		if n, err := strconv.Atoi(v); err != nil || n < 1 {
			return errors.New("use a whole number, 1 or more")
		}
		return nil
	}}
}

func size(name string) Flag {
	return Flag{Name: name, Type: "string", Check: func(v string) error {
		_, err := textfmt.ParseBytes(v)
		return err
	}}
}

func natural(name string) Flag {
	return Flag{Name: name, Type: "int", Check: func(v string) error {
		if n, err := strconv.Atoi(v); err != nil || n < 0 {
			return errors.New("use a whole number, 0 or more")
		}
		return nil
	}}
}

func text(name string) Flag { return Flag{Name: name, Type: "string"} }

func choice(name string, of ...string) Flag {
	return Flag{Name: name, Type: "string", Choices: of, Check: func(v string) error {
		if !slices.Contains(of, v) {
			return fmt.Errorf("use one of %s", strings.Join(of, ", "))
		}
		return nil
	}}
}

// each returns a flag whose value is a comma-separated list. Every element must pass check,
// and none may be empty or repeated.
func each(name string, check func(element string) error) Flag {
	return Flag{Name: name, Type: "string", Check: func(v string) error {
		var seen []string
		for _, e := range strings.Split(v, ",") {
			switch {
			case e == "":
				return errors.New("the list has an empty element")
			case slices.Contains(seen, e):
				return fmt.Errorf("%s is listed twice", e)
			}
			seen = append(seen, e)
			if err := check(e); err != nil {
				return err
			}
		}
		return nil
	}}
}

func address(s string) error {
	if _, err := netip.ParseAddr(s); err != nil {
		return fmt.Errorf("%s is not an IP address", s)
	}
	return nil
}

func benchmark(name string) error {
	all := []string{"LabUp", "LabThroughput", "LabRecording", "CreateCluster", "AddMember", "RemoveFollower", "ReloadRestart", "RollingRestart", "RemoveLeader", "Migrate", "MigrateData", "Memory", "Upgrade", "Drill"}
	if slices.Contains(all, name) {
		return nil
	}
	return fmt.Errorf("%s is not a benchmark; use one of %s", name, strings.Join(all, ", "))
}

func bare(f Flag) Flag {
	f.Bare = true
	return f
}

func beside(f Flag, other string) Flag {
	f.Beside = other
	return f
}

// moment accepts what plan.ParseMoment reads.
func moment(v string) error {
	_, err := plan.ParseMoment(v, time.Time{})
	return err
}

func anyElement(string) error { return nil }

func digest(v string) error {
	if len(v) != 12 || strings.Trim(v, "0123456789abcdef") != "" {
		return errors.New("use the hash that -plan prints: 12 hexadecimal digits")
	}
	return nil
}
