package ssh

import (
	"maps"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdrill/etcdrill/sop/host"
)

// processPatterns returns the regular expressions with which the script narrows down a host's
// processes: one for the kernel's name of a process, and one for its arguments.
func processPatterns(programs []string) (comm, argument string) {
	const commLength = 15
	var short, whole []string
	for _, name := range programs {
		short = append(short, regexp.QuoteMeta(name[:min(len(name), commLength)]))
		whole = append(whole, regexp.QuoteMeta(name))
	}
	return `^(` + strings.Join(short, "|") + `|` + host.Interpreters + `)`, `(^|/)(` + strings.Join(whole, "|") + `)(\.py)?($|[ :])`
}

// A procTree holds what the script read below /proc. Keys are relative paths: "812/exe".
type procTree struct {
	owners map[int]string // by PID
	links  map[string]string
	files  map[string][]string // the NUL-separated parts of each file
}

// readLinks parses records of a path, its owner and, for a readable link, its target.
func (t *procTree) readLinks(content []byte) error {
	t.owners, t.links = map[int]string{}, map[string]string{}
	return records(content, 3, func(r []string) error {
		if pid, err := strconv.Atoi(r[0]); err == nil {
			t.owners[pid] = r[1]
		}
		t.links[r[0]] = r[2]
		return nil
	})
}

// readFiles parses the output of grep -zH.
func (t *procTree) readFiles(content []byte) {
	t.files = map[string][]string{}
	for _, record := range split0(content) {
		name, part, _ := strings.Cut(record, ":")
		t.files[name] = append(t.files[name], part)
	}
}

// processes returns the processes of the programs.
func (t *procTree) processes(programs []string) map[string][]host.Process {
	found := map[string][]host.Process{}
	for _, pid := range slices.Sorted(maps.Keys(t.owners)) {
		dir := strconv.Itoa(pid) + "/"
		name := host.ProgramOf(t.files[dir+"cmdline"])
		if !slices.Contains(programs, name) || t.inContainer(dir) || t.isProbe(dir) {
			continue
		}
		p := host.Process{
			PID: pid, Unit: serviceOf(strings.Join(t.files[dir+"cgroup"], "")), User: t.owners[pid],
			Args: t.files[dir+"cmdline"], Env: t.files[dir+"environ"],
			Exe: strings.TrimSuffix(t.links[dir+"exe"], deletedSuffix), Dir: strings.TrimSuffix(t.links[dir+"cwd"], deletedSuffix),
		}
		p.Stopped = strings.Contains(strings.Join(t.files[dir+"status"], ""), "\nState:\tT")
		if strings.Join(p.Args[1:], "") == "" { // a title is padded with NULs
			p.Args = p.Args[:1]
		}
		for link, target := range t.links {
			switch file, deleted := strings.CutSuffix(target, deletedSuffix); {
			case !strings.HasPrefix(link, dir+"fd/") || target == "":
			case deleted:
				p.Deleted = append(p.Deleted, file)
			case !slices.Contains(p.Open, target):
				p.Open = append(p.Open, target)
			}
		}
		slices.Sort(p.Open)
		switch {
		case p.Exe == "":
			p.Problem = "Permission denied"
		case len(p.Env) > 0 && !strings.Contains(p.Env[0], "="):
			p.Env, p.Problem = nil, "the process has overwritten its environment with its title"
		}
		found[name] = append(found[name], p)
	}
	return found
}

// deletedSuffix ends a link in /proc to a file that no longer has that name.
const deletedSuffix = " (deleted)"

// isProbe reports whether a process is a version query or a host.Trial. Observations start
// those themselves, in parallel with listing the processes.
func (t *procTree) isProbe(dir string) bool {
	return slices.Contains(t.files[dir+"cmdline"], "--version") || slices.Contains(t.files[dir+"environ"], "ETCDRILL_TRIAL=1")
}

// inContainer reports whether a process is in another PID namespace. The link needs root,
// and the line NSpid needs Linux 4.1.
func (t *procTree) inContainer(dir string) bool {
	if its, ours := t.links[dir+"ns/pid"], t.links["self/ns/pid"]; its != "" && ours != "" {
		return its != ours
	}
	_, rest, _ := strings.Cut(strings.Join(t.files[dir+"status"], ""), "\nNSpid:")
	pids, _, _ := strings.Cut(rest, "\n")
	return len(strings.Fields(pids)) > 1
}

// aSession matches the units of programs that a person or a job started. Without
// pam_systemd, those stay in the service of the login.
var aSession = regexp.MustCompile(`\.scope$|^(sshd?|crond?|atd|(serial-)?getty)(@.*)?\.service$`)

// serviceOf returns the system service that the text of /proc/PID/cgroup names, or "".
func serviceOf(cgroups string) string {
	_, rest, legacy := strings.Cut(cgroups, ":name=systemd:")
	if !legacy {
		_, rest, _ = strings.Cut(cgroups, "0::")
	}
	group, _, _ := strings.Cut(rest, "\n")
	if strings.Contains(group, "/user@") { // a user's own service manager
		return ""
	}
	// Search from the end: a host that is itself a container has an outer unit first.
	for _, part := range slices.Backward(strings.Split(group, "/")) {
		switch {
		case aSession.MatchString(part):
			return ""
		case path.Ext(part) == ".service":
			return part
		}
	}
	return ""
}
