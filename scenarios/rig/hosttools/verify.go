package hosttools

import (
	"context"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/internal/etcdunit"
	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/sop/host"
)

// Recorded returns the first command that was not simulated, or "". It is cheap.
func (i *Installed) Recorded() string {
	text, err := os.ReadFile(filepath.Join(i.Tools, unsupportedFile))
	if err != nil {
		return "deleting " + embedded.ToolsDir
	}
	first, _, _ := strings.Cut(string(text), "\n")
	return first
}

// Unsupported is like Recorded, for a script that has ended. It also finds what the script has
// left on the hosts, and the lab would treat differently than a real host.
func (i *Installed) Unsupported(ctx context.Context) string {
	if i.ByHand || i.Recorded() != "" {
		return i.Recorded()
	}
	if i.programsState() != i.programs {
		return "changing a program in /usr/bin"
	}
	for _, name := range i.lab.Info().Hosts {
		if what := i.leftOn(ctx, name); what != "" {
			return what + " on " + name
		}
	}
	return i.Recorded()
}

func (i *Installed) leftOn(ctx context.Context, name string) string {
	if due, err := os.ReadFile(filepath.Join(i.Tools, recordsDir, name+rebootRecord)); err == nil {
		if at, _ := time.Parse(time.RFC3339Nano, string(due)); time.Now().Before(at) {
			return "a reboot after the end of the script"
		}
	}
	if slices.ContainsFunc(i.builtIn, func(p programFile) bool { return p.host == name && p.overwritten() }) {
		return "overwriting etcd in place"
	}
	if all := Unsimulated(ctx, i.lab.Host(name)); len(all) > 0 {
		return all[0]
	}
	if _, err := os.Stat(filepath.Join(i.Tools, recordsDir, name+loginRecord)); err == nil {
		check := i.Confined(name, root, path.Join(embedded.ToolsDir, "libexec", Name), checkOwnersTool)
		if p, err := i.lab.Confine(ctx, check, nil, nil, nil); err == nil {
			_, _ = p.Wait() // it records what it finds
		}
	}
	return ""
}

// unsupportedInUnit matches the types of service that the lab's service manager does not run, and etcdutl,
// which is only a stand-in for a service.
var unsupportedInUnit = regexp.MustCompile(`(?m)^\s*(Type\s*=\s*(oneshot|forking|dbus|idle)|ExecStart\s*=.*etcdutl)\b`)

// unsupportedUnit names such a service that a real host would start at a boot, or together with etcd.
func unsupportedUnit(ctx context.Context, on host.Host, etcd Service) string {
	const units, links = "/etc/systemd/system/*.service", "/etc/systemd/system/*.*s/*.service" // .wants and .requires
	found, _ := on.Look(ctx, host.Question{Globs: []string{units, links}})
	facts, _ := on.Look(ctx, host.Question{Files: found.Globs[units]})
	for _, file := range found.Globs[units] {
		name := path.Base(file)
		isLinked := slices.ContainsFunc(found.Globs[links], func(link string) bool { return path.Base(link) == name })
		isStarted := isLinked || strings.Contains(etcd.Text, name)
		if match := unsupportedInUnit.FindSubmatch(facts.Files[file].Content); match != nil && isStarted {
			return fmt.Sprintf("%s in %s", match[1], name)
		}
	}
	return ""
}

// programsState changes when a script adds, removes or overwrites a program of the hosts.
func (i *Installed) programsState() string {
	var state strings.Builder
	entries, _ := os.ReadDir(filepath.Join(i.Tools, programsDir)) // if it is gone, that is a change
	for _, e := range entries {
		if fmt.Fprintln(&state, e); e.Type().IsRegular() {
			info, err := e.Info()
			if err == nil {
				fmt.Fprintln(&state, info.ModTime(), info.Size())
			}
		}
	}
	return state.String()
}

// A programFile is an etcd program on a host, and the state in which a script has found it.
type programFile struct {
	host, path string
	was        fs.FileInfo
}

// builtInEtcds returns the small scripts that stand for the built-in etcd, on the hosts where it may run.
// The kernel refuses to overwrite a real program while it runs, but not these.
func builtInEtcds(ctx context.Context, lab *embedded.Lab) (found []programFile) {
	for _, name := range lab.Info().Hosts {
		if u, err := etcdunit.Find(ctx, lab.Host(name)); err == nil && !u.Runs() {
			continue
		}
		for _, file := range []string{"/usr/bin/etcd", "/usr/local/bin/etcd"} {
			file = filepath.Join(lab.Root(name), file)
			if info, err := os.Lstat(file); err == nil && info.Size() < 1<<10 {
				found = append(found, programFile{name, file, info})
			}
		}
	}
	return found
}

func (p programFile) overwritten() bool {
	now, err := os.Lstat(p.path)
	return err == nil && os.SameFile(now, p.was) && !now.ModTime().Equal(p.was.ModTime())
}

// Unsimulated lists what a real host would act on, and the embedded lab does not. Each entry continues "the lab
// does not support". It is empty for a host that cannot be reached, which is left to the checks.
func Unsimulated(ctx context.Context, on host.Host) (all []string) {
	facts, _ := on.Look(ctx, host.Question{Globs: []string{"/etc/fstab", "/etc/tmpfiles.d/*", "/etc/rc.local"}})
	for _, pattern := range slices.Sorted(maps.Keys(facts.Globs)) {
		for _, file := range facts.Globs[pattern] {
			all = append(all, "applying "+file+" at boot")
		}
	}
	service, _ := ReadService(ctx, on)
	for _, name := range service.unsimulatedDirectives() {
		all = append(all, name+"= in "+service.unit.Name)
	}
	return textfmt.AppendNew(all, unsupportedUnit(ctx, on, service))
}
