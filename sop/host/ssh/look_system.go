package ssh

import (
	"cmp"
	"errors"
	"strconv"
	"strings"
	"time"
)

func (a *reading) clock(value string) error {
	up, now, _ := strings.Cut(value, " ")
	var err error
	if a.facts.Clock, err = UnixTime(now); err != nil {
		return err
	}
	ticks, err := strconv.ParseInt(up, 10, 64)
	if err != nil {
		return err
	}
	a.up, a.clocked = time.Duration(ticks)*10*time.Millisecond, true
	return nil
}

// duration parses the uptimes in seconds at which a script began and ended.
func (a *reading) duration(value string) error {
	first, last, _ := strings.Cut(value, " ")
	began, badFirst := time.ParseDuration(first + "s")
	ended, badLast := time.ParseDuration(last + "s")
	a.took = ended - began
	return errors.Join(badFirst, badLast)
}

// UnixTime parses seconds since 1970, with an optional fraction.
func UnixTime(text string) (time.Time, error) {
	sec, frac, _ := strings.Cut(text, ".")
	s, err := strconv.ParseInt(sec, 10, 64)
	if err != nil {
		return time.Time{}, err
	}
	ns, err := strconv.ParseInt((frac + "000000000")[:9], 10, 64)
	if err != nil {
		ns = 0 // no sub-second precision available
	}
	return time.Unix(s, ns), nil
}

// managerEnvironment parses the output of systemctl show-environment, once its exit status is known.
func (a *reading) managerEnvironment(status result) {
	s := &a.facts.System
	if status.value != "0" {
		s.Problem = "systemctl show-environment: " + cmp.Or(strings.TrimSpace(a.managerEnv), "failed")
		return
	}
	for l := range strings.SplitSeq(a.managerEnv, "\n") {
		_, text, ok := strings.Cut(l, "=")
		// systemd quotes special characters as $'...'. Old versions quote nothing.
		if w, _ := Words(l); strings.HasPrefix(text, "$'") && len(w) == 1 {
			l = w[0]
		}
		if ok {
			s.Env = append(s.Env, l)
		}
	}
}

func (a *reading) existingUser(r result) error {
	return update(a.facts.Users, a.q.Users, r, func(exists *bool, _ result) { *exists = true })
}

func (a *reading) missingGroup(r result) error {
	name, err := asked(a.q.Groups, r.index)
	a.facts.MissingGroups = append(a.facts.MissingGroups, name)
	return err
}
