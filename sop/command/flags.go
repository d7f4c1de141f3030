package command

import (
	"errors"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop"
)

// A Flag is an option, typed -name=value.
type Flag struct {
	Name string
	Type string // of the magefile's parameter: "string", "int", "bool" or "time.Duration"
	// Check says what is wrong with a value; nil takes any that is not empty.
	Check func(value string) error
	// Beside names a flag that has to stand beside this one; empty for none.
	Beside string
	// Bare marks an optional argument: the value may stand alone, as the first word after
	// the other arguments. Mage knows only mandatory ones.
	Bare bool
	// Help is the line that describes it.
	Help string
}

// about gives the flag with its line of help.
func (f Flag) about(help string) Flag {
	f.Help = help
	return f
}

func boolean(name string) Flag {
	return Flag{Name: name, Type: "bool", Check: func(v string) error {
		if _, err := strconv.ParseBool(v); err != nil {
			return errors.New("give true or false")
		}
		return nil
	}}
}

func duration(name string) Flag {
	return Flag{Name: name, Type: "time.Duration", Check: func(v string) error {
		d, err := time.ParseDuration(v)
		if err != nil {
			return errors.New("give a duration, such as 10s or 1m30s")
		}
		if d < 0 {
			return errors.New("a duration is not negative")
		}
		return nil
	}}
}

func whole(name string) Flag {
	return Flag{Name: name, Type: "int", Check: func(v string) error {
		if _, err := strconv.Atoi(v); err != nil {
			return fmt.Errorf("give a whole number from %d to %d", math.MinInt, math.MaxInt)
		}
		return nil
	}}
}

func positive(name string) Flag {
	return Flag{Name: name, Type: "int", Check: func(v string) error {
		if n, err := strconv.Atoi(v); err != nil || n < 1 {
			return errors.New("give a whole number from 1")
		}
		return nil
	}}
}

func size(name string) Flag {
	return Flag{Name: name, Type: "string", Check: func(v string) error {
		_, err := sop.ParseBytes(v)
		return err
	}}
}

func natural(name string) Flag {
	return Flag{Name: name, Type: "int", Check: func(v string) error {
		if n, err := strconv.Atoi(v); err != nil || n < 0 {
			return errors.New("give a whole number from 0")
		}
		return nil
	}}
}

func text(name string) Flag { return Flag{Name: name, Type: "string"} }

func choice(name string, of ...string) Flag {
	return Flag{Name: name, Type: "string", Check: func(v string) error {
		if !slices.Contains(of, v) {
			return fmt.Errorf("give one of %s", strings.Join(of, ", "))
		}
		return nil
	}}
}

// each checks every element of a comma-separated list, none of which is empty
// or given twice.
func each(name string, check func(element string) error) Flag {
	return Flag{Name: name, Type: "string", Check: func(v string) error {
		var seen []string
		for _, e := range strings.Split(v, ",") {
			switch {
			case e == "":
				return errors.New("an element is empty")
			case slices.Contains(seen, e):
				return fmt.Errorf("%s stands there twice", e)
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
		return fmt.Errorf("%s is no IP address", s)
	}
	return nil
}

func benchmark(name string) error {
	all := []string{"LabUp", "LabThroughput", "LabRecording", "CreateCluster", "AddMember", "RemoveFollower", "ReloadRestart", "RollingRestart", "RemoveLeader", "Migrate", "MigrateData", "Upgrade", "Drill"}
	if slices.Contains(all, name) {
		return nil
	}
	return fmt.Errorf("%s is no benchmark; there are %s", name, strings.Join(all, ", "))
}

func bare(f Flag) Flag {
	f.Bare = true
	return f
}

func beside(f Flag, other string) Flag {
	f.Beside = other
	return f
}

// moment takes what sop.ParseMoment reads.
func moment(v string) error {
	_, err := sop.ParseMoment(v, time.Time{})
	return err
}

func anyElement(string) error { return nil }

func digest(v string) error {
	if len(v) != 12 || strings.Trim(v, "0123456789abcdef") != "" {
		return errors.New("give the plan's hash as -plan prints it, 12 hexadecimal digits")
	}
	return nil
}
