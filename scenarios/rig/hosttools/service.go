package hosttools

import (
	"cmp"
	"context"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/etcdunit"
	"github.com/etcdrill/etcdrill/sop/host"
)

// A Service says which files etcd's unit uses on a host. Paths have their links resolved.
type Service struct {
	DataDirs []string // the data directory and any WAL directory
	Paths    []string // everything that the unit and etcd's settings name, and the unit's own files
	Text     string   // the unit and the settings, without comments

	unit       etcdunit.Unit
	read, logs []string // what etcd reads, and writes, as the unit's user
	directives []string // the keys in the unit's files
}

var (
	// pathSetting matches a directive, flag, variable or YAML key whose value is an absolute path.
	pathSetting   = regexp.MustCompile(`([\w-]+)["']?(?:=|:? +)["'\[-]*(/[^/\s"',\]][^\s"',\]]*)`)
	unitDirective = regexp.MustCompile(`(?m)^\s*([A-Z][a-z]\w*|[A-Z]{2,3}[a-z]\w*)\s*=`)
	commentLine   = regexp.MustCompile(`(?m)^\s*[#;].*$`)
)

// ReadService reads etcd's unit and settings on a host of any lab. It includes both what the
// service manager has loaded and what it would load at the next boot.
func ReadService(ctx context.Context, on host.Host) (Service, error) {
	found, err := etcdunit.Find(ctx, on)
	if err != nil {
		return Service{}, err
	}
	return readService(ctx, on, found)
}

func readService(ctx context.Context, on host.Host, u etcdunit.Unit) (Service, error) {
	unit := "/*/systemd/system/" + u.Name
	facts, err := on.Look(ctx, host.Question{Globs: []string{unit, unit + ".d/*.conf"}})
	if err != nil {
		return Service{}, err
	}
	s := Service{unit: u}
	unitFiles := slices.Concat([]string{s.unit.Path}, facts.Globs[unit], facts.Globs[unit+".d/*.conf"])
	unitFiles = slices.DeleteFunc(unitFiles, func(file string) bool { return file == "" })
	s.Paths = slices.Clone(unitFiles)

	dataDirs := map[string]string{} // the last value of a setting counts
	text := strings.Join(slices.Concat(s.unit.Env, s.unit.Args), " ")
	for _, file := range s.unit.EnvFiles { // the unit's text may name them with a specifier, as Debian's does
		text += " EnvironmentFile=" + file
	}
	for pending := unitFiles; len(pending) > 0; text = "" {
		if facts, err = on.Look(ctx, host.Question{Files: pending}); err != nil {
			return Service{}, err
		}
		for _, file := range pending {
			content := commentLine.ReplaceAllString(string(facts.Files[file].Content), "")
			if text += "\n" + content; slices.Contains(unitFiles, file) {
				for _, m := range unitDirective.FindAllStringSubmatch(content, -1) {
					s.directives = append(s.directives, m[1])
				}
			}
		}
		s.Text += text
		pending = s.addSettings(text, dataDirs)
	}
	s.DataDirs = slices.Sorted(maps.Values(dataDirs))
	return s, s.resolveLinks(ctx, on)
}

// addSettings adds the paths in a text, and returns those of new files that hold more settings.
func (s *Service) addSettings(text string, dataDirs map[string]string) (more []string) {
	for _, m := range pathSetting.FindAllStringSubmatch(text, -1) {
		key, file := strings.ReplaceAll(strings.ToLower(m[1]), "_", "-"), path.Clean(m[2])
		key = strings.TrimPrefix(strings.TrimLeft(key, "-"), "etcd-")
		if (key == "config-file" || key == "environmentfile") && !slices.Contains(s.Paths, file) {
			more = append(more, file)
		}
		switch s.Paths = append(s.Paths, file); {
		case key == "data-dir" || key == "wal-dir":
			dataDirs[key] = file
		case key == "log-outputs":
			s.logs = append(s.logs, file)
		case strings.HasSuffix(key, "-file") || key == "workingdirectory":
			s.read = append(s.read, file)
		}
	}
	return more
}

func (s *Service) resolveLinks(ctx context.Context, on host.Host) error {
	facts, err := on.Look(ctx, host.Question{Files: slices.Concat(s.DataDirs, s.read)})
	for _, files := range [][]string{s.DataDirs, s.Paths, s.read} {
		for i, file := range files {
			files[i] = cmp.Or(facts.Files[file].Real, file)
		}
	}
	return err
}

// simulatedDirectives are those that the lab's service manager follows, and those that cannot
// change a verdict.
const simulatedDirectives = `After Alias Before Conflicts Description Documentation Environment EnvironmentFile
	ExecReload ExecStart Group IOSchedulingClass IOSchedulingPriority KillMode LimitCORE LimitMEMLOCK LimitNOFILE
	LimitNPROC Nice NoNewPrivileges NotifyAccess OOMScoreAdjust PermissionsStartOnly RequiredBy Restart RestartSec
	StartLimitBurst StartLimitInterval StartLimitIntervalSec SyslogIdentifier TimeoutSec TimeoutStartSec
	TimeoutStopSec Type User WantedBy Wants WorkingDirectory CPUWeight IOWeight LockPersonality ProtectClock
	ProtectControlGroups ProtectHostname ProtectKernelLogs ProtectKernelModules RestrictRealtime RestrictSUIDSGID`

// checkDirectives fails if systemd would do more for the unit than the lab does.
func (s Service) checkDirectives() error {
	if names := s.unsimulatedDirectives(); len(names) > 0 {
		return unsupported(names[0] + "= in " + s.unit.Name)
	}
	return nil
}

func (s Service) unsimulatedDirectives() []string {
	isSimulated := func(name string) bool { return slices.Contains(strings.Fields(simulatedDirectives), name) }
	return slices.DeleteFunc(slices.Clone(s.directives), isSimulated)
}
