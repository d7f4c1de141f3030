package postgres

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Settings are the parts of Patroni's dynamic configuration that decide what an outage of etcd
// does to PostgreSQL, and Patroni's version. Times are in seconds.
type Settings struct {
	TTL, LoopWait, RetryTimeout int
	FailsafeMode                bool
	// Version is "4.0" or "4.1". The default is the newest, that of Debian testing.
	Version string
}

// versions are the versions of Patroni in the lab's image.
var versions = []string{"4.0", "4.1"}

// DefaultSettings returns the settings of Pigsty's OLTP template.
func DefaultSettings() Settings {
	return Settings{TTL: 30, LoopWait: 10, RetryTimeout: 10, FailsafeMode: true}
}

// SettingNames returns the names of the settings. All but "version" are Patroni's.
func SettingNames() []string {
	return []string{"ttl", "loop_wait", "retry_timeout", "failsafe_mode", "version"}
}

// ParseSettings returns the default settings, changed by pairs of the form NAME=VALUE.
func ParseSettings(pairs ...string) (Settings, error) {
	s := DefaultSettings()
	for _, pair := range pairs {
		name, value, _ := strings.Cut(pair, "=")
		if err := s.Set(name, value); err != nil {
			return s, err
		}
	}
	return s, s.Check()
}

// Set changes the setting that has this name in SettingNames.
func (s *Settings) Set(name, value string) error {
	if name == "version" {
		if !slices.Contains(versions, value) {
			return fmt.Errorf("version is %s, not %q", strings.Join(versions, " or "), value)
		}
		s.Version = value
		return nil
	}
	if name == "failsafe_mode" {
		if value != "true" && value != "false" {
			return fmt.Errorf("failsafe_mode is true or false, not %q", value)
		}
		s.FailsafeMode = value == "true"
		return nil
	}
	field := map[string]*int{"ttl": &s.TTL, "loop_wait": &s.LoopWait, "retry_timeout": &s.RetryTimeout}[name]
	if field == nil {
		return fmt.Errorf("unknown setting %q; use one of %s", name, strings.Join(SettingNames(), ", "))
	}
	const most = 3600
	seconds, err := strconv.Atoi(value)
	if err != nil || seconds < 1 || seconds > most {
		return fmt.Errorf("%s is a whole number of seconds from 1 to %d, not %q", name, most, value)
	}
	*field = seconds
	return nil
}

// Check rejects settings that Patroni would replace with others, because a run would then not
// test what it was asked to.
func (s Settings) Check() error {
	switch {
	case s.TTL < 20 || s.LoopWait < 1 || s.RetryTimeout < 3:
		return fmt.Errorf("%s: Patroni needs a ttl of at least 20, a loop_wait of at least 1 and a retry_timeout of at least 3", s)
	case s.LoopWait+2*s.RetryTimeout > s.TTL:
		return fmt.Errorf("%s: Patroni needs loop_wait + 2 * retry_timeout <= ttl; raise ttl to %d, or lower the others", s, s.LoopWait+2*s.RetryTimeout)
	}
	return nil
}

// String lists the settings with Patroni's names.
func (s Settings) String() string {
	text := fmt.Sprintf("ttl %d, loop_wait %d, retry_timeout %d, failsafe_mode %t", s.TTL, s.LoopWait, s.RetryTimeout, s.FailsafeMode)
	if s.Version != "" {
		text += ", version " + s.Version
	}
	return text
}
