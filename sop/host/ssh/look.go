package ssh

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/host"
)

// question returns one script that collects all requested facts. Calls that wait on programs
// or connections run concurrently with those that read files.
func question(q host.Question, known programs) (string, error) {
	var calls, waits []string
	var errs []error
	call := func(to *[]string, words ...string) {
		for _, w := range words {
			if strings.ContainsRune(w, 0) {
				errs = append(errs, fmt.Errorf("%q contains a NUL byte", w))
			}
		}
		*to = append(*to, quoteAll(words...))
	}
	if len(q.Units) > 0 {
		call(&calls, append([]string{"units"}, q.Units...)...)
	}
	if len(q.Processes) > 0 {
		comm, argument := processPatterns(q.Processes)
		call(&calls, "processes", comm, argument)
	}
	if q.System {
		call(&calls, "system")
	}
	all := func(name string, values ...string) {
		if len(values) > 0 {
			call(&calls, append([]string{name}, values...)...)
		}
	}
	all("stats", slices.Concat(q.Files, q.Dirs)...)
	all("files", q.Files...)
	all("sums", q.Sums...)
	all("dirs", q.Dirs...)
	all("free_space", q.Dirs...)
	for i, u := range q.Users {
		call(&calls, "user", strconv.Itoa(i), u)
	}
	if len(q.Ports) > 0 {
		words := []string{"listeners"}
		for _, p := range q.Ports {
			words = append(words, fmt.Sprintf(":%04X", p))
		}
		call(&calls, words...)
	}
	if len(q.Callers) > 0 {
		words := []string{"connections"}
		for _, p := range q.Callers {
			words = append(words, fmt.Sprintf("%04X", p))
		}
		call(&calls, words...)
	}
	for i, g := range q.Globs {
		if !path.IsAbs(g) {
			continue // a relative pattern matches nothing
		}
		call(&calls, "glob", strconv.Itoa(i))
		calls[len(calls)-1] += " " + globbed(g)
	}
	for i, unit := range q.Journals {
		call(&calls, "journal", strconv.Itoa(i), unit, strconv.Itoa(host.JournalBytes))
	}
	if q.Addrs {
		call(&calls, "addrs")
	}
	if q.Etcd != "" {
		call(&waits, "program", "0", q.Etcd, host.AsksVersion(q.Etcd), known[q.Etcd].stamp)
	}
	for i, p := range q.Programs {
		call(&waits, "program", strconv.Itoa(i+1), p, host.AsksVersion(p), known[p].stamp)
	}
	if q.Package != "" {
		call(&waits, "package_versions", q.Package)
	}
	for i, t := range q.Trials {
		exports := ""
		for _, variable := range t.Env {
			if shellVariable.MatchString(variable) { // etcd reads no others
				exports += "export " + Quote(variable) + "\n"
			}
		}
		words := []string{"trial", strconv.Itoa(i), base64.StdEncoding.EncodeToString(t.Config), exports, t.Program}
		if len(t.Config) > 0 {
			words = append(words, "--config-file=/dev/stdin")
		}
		call(&waits, append(words, t.Args...)...)
	}
	for i, d := range q.Dial {
		name, port, err := net.SplitHostPort(d)
		if err != nil {
			continue // answer reports the invalid address
		}
		call(&waits, "dial", strconv.Itoa(i), name, port)
	}
	for i, u := range q.HTTP {
		if strings.HasPrefix(u, "http://") || strings.HasPrefix(u, "https://") {
			call(&waits, "http", strconv.Itoa(i), u)
		}
	}
	for i, h := range q.TLS {
		name, port, err := net.SplitHostPort(h.Address)
		if err != nil {
			continue
		}
		kind := "hostname"
		if _, err := netip.ParseAddr(name); err == nil {
			kind = "ip"
		}
		call(&waits, "handshake", strconv.Itoa(i), name, port, kind, h.CA, h.Cert, h.Key)
	}
	script := "exec </dev/null\n" + preludeScript + lookScript + "requires stat head find grep sha256sum readlink id cat timeout\n"
	if len(waits) > 0 {
		script += "{\n" + strings.Join(waits, " &\n") + " &\nwait\n} | "
		if len(q.HTTP)+len(q.Trials) > 0 {
			calls = append(calls, "cat")
		} else {
			calls = append(calls, "lines")
		}
	}
	calls = append(calls, "boot") // last, so that the clock is read at the time of the response
	return script + "{\necho \"$mark\"\n" + strings.Join(calls, "\n") + "\n} | base64 -w 3000", errors.Join(errs...)
}

var shellVariable = regexp.MustCompile(`^[A-Za-z_]\w*=`)

// globbed quotes a pattern, except for * and ?.
func globbed(pattern string) string {
	var b strings.Builder
	rest := pattern
	for rest != "" {
		i := strings.IndexAny(rest, "*?")
		if i < 0 {
			i = len(rest)
		}
		if i > 0 {
			b.WriteString(Quote(rest[:i]))
		}
		if i < len(rest) {
			b.WriteByte(rest[i])
			i++
		}
		rest = rest[i:]
	}
	return b.String()
}

// programs caches the versions of a host's programs, by path. Querying etcd's version loads
// the whole binary, so it is repeated only when the file changes.
type programs map[string]cachedVersion

// cachedVersion is a program's cached version and the file's stamp at that time: device, inode, size,
// mode, mtime and ctime.
type cachedVersion struct {
	stamp  string
	binary host.Binary
}

// answer parses the output of the script from question, and records program versions in known.
func answer(q host.Question, out []byte, known programs) (host.Facts, error) {
	a := reading{q: q, facts: host.Facts{}, parts: map[int]string{}, tried: map[int]string{}, known: known}
	a.prepare()
	text, err := base64.StdEncoding.DecodeString(string(out)) // the decoder ignores newlines
	if err != nil {
		return host.Facts{}, fmt.Errorf("answer %.80q: %w", out, err)
	}
	mark, rest, _ := bytes.Cut(text, []byte("\n"))
	end := fmt.Appendf(nil, "\n%s\n", mark)
	for len(rest) > 0 {
		var line, value []byte
		line, rest, _ = bytes.Cut(rest, []byte("\n"))
		what, raw := bytes.CutPrefix(line, []byte("+"))
		if raw {
			if value, rest, raw = bytes.Cut(rest, end); !raw {
				return host.Facts{}, fmt.Errorf("answer %.80q: %w", line, errShort)
			}
		}
		if err := a.line(string(what), value); err != nil && bytes.HasSuffix(what, []byte(" problem")) {
			return host.Facts{}, err // it quotes the program that failed
		} else if err != nil {
			return host.Facts{}, fmt.Errorf("answer %.80q: %w", line, err)
		}
	}
	return a.facts, a.finish()
}

// errShort means that a script's output is incomplete.
var errShort = errors.New("the answer was truncated")

// A reading is the state of parsing a script's output.
type reading struct {
	q     host.Question
	facts host.Facts
	known programs

	up      time.Duration // uptime
	began   []uint64      // start time of each unit's process, in microseconds since boot
	mounts  []string
	stats   map[string][]string // by name: mode, owner, uid, group, gid, size, type, ctime
	files   []int               // indexes of the files in heads
	heads   []byte
	reals   map[string]string // resolved paths of directories
	at      map[string]string // the existing part of each directory's path
	spaces  map[string]int64
	listed  map[string]bool // whether find has reported each directory that it was given
	inodes  map[string]int  // ports by inode of the listening socket
	parts   map[int]string  // HTTP responses, in base64
	tried   map[int]string  // output of trials, in base64
	proc    procTree
	clocked bool
}

func (a *reading) prepare() {
	q, f := a.q, &a.facts
	a.stats, a.reals, a.at = map[string][]string{}, map[string]string{}, map[string]string{}
	a.spaces, a.inodes, a.listed = map[string]int64{}, map[string]int{}, map[string]bool{}
	if len(q.Files) > 0 {
		f.Files = map[string]host.File{}
		for _, name := range q.Files {
			f.Files[name] = host.File{}
		}
	}
	if len(q.Sums) > 0 {
		f.Sums = map[string]string{}
	}
	if len(q.Dirs) > 0 {
		f.Dirs = map[string]host.Dir{}
		for _, name := range q.Dirs {
			f.Dirs[name] = host.Dir{}
		}
	}
	if len(q.Users) > 0 {
		f.Users = map[string]bool{}
		for _, name := range q.Users {
			f.Users[name] = false
		}
	}
	if len(q.Ports) > 0 {
		f.Ports = map[int]string{}
	}
	if len(q.Dial) > 0 {
		f.Dials = map[string]string{}
		for _, d := range q.Dial {
			f.Dials[d] = "it was not tried"
			if _, _, err := net.SplitHostPort(d); err != nil {
				f.Dials[d] = err.Error()
			}
		}
	}
	if q.Etcd != "" {
		f.Etcd.Path = q.Etcd
	}
	if len(q.Programs) > 0 {
		f.Programs = map[string]host.Binary{}
	}
	if len(q.Trials) > 0 {
		f.Trials = make([]host.Tried, len(q.Trials))
	}
	if len(q.Journals) > 0 {
		f.Journals = map[string]string{}
	}
	if len(q.Globs) > 0 {
		f.Globs = map[string][]string{}
	}
	if len(q.HTTP) > 0 {
		f.HTTP = map[string]host.Reply{}
		for _, u := range q.HTTP {
			f.HTTP[u] = host.Reply{Problem: "not an http or https URL"}
		}
	}
	if len(q.TLS) > 0 {
		f.Handshakes = make([]string, len(q.TLS))
		for i, h := range q.TLS {
			if _, _, err := net.SplitHostPort(h.Address); err != nil {
				f.Handshakes[i] = err.Error()
			} else {
				f.Handshakes[i] = "it was not tried"
			}
		}
	}
}

// asked returns the requested item that an output line refers to by index.
func asked[T any](all []T, i int) (T, error) {
	if i < 0 || i >= len(all) {
		var none T
		return none, fmt.Errorf("item %d was not requested", i)
	}
	return all[i], nil
}

// line parses one result: a line and the raw content that follows it, if any.
func (a *reading) line(l string, content []byte) error {
	if l == "" {
		return nil
	}
	kind, rest, _ := strings.Cut(l, " ")
	number, rest, _ := strings.Cut(rest, " ")
	word, value, _ := strings.Cut(rest, " ")
	i, err := strconv.Atoi(number)
	if err != nil {
		return err
	}
	switch kind {
	case "units":
		return a.units(word, string(content))
	case "proclinks":
		return a.proc.readLinks(content)
	case "procfiles":
		a.proc.readFiles(content)
		return nil
	case "system":
		a.system(word, value, string(content))
		return nil
	case "file":
		return a.file(i, word, value)
	case "sum":
		name, err := asked(a.q.Sums, i)
		if err == nil {
			a.facts.Sums[name] = "" // unknown, until sha256sum has reported it
		}
		return err
	case "dir":
		return a.dir(i, word, value, content)
	case "stats":
		return records(content, 9, func(r []string) error {
			a.stats[r[0]] = r[1:]
			return nil
		})
	case "heads":
		a.heads = content
		return nil
	case "sums":
		for l := range strings.SplitSeq(string(content), "\n") {
			l, escaped := strings.CutPrefix(l, `\`) // before 8.30, sha256sum has no -z
			sum, name, _ := strings.Cut(l, "  ")
			if escaped {
				name = strings.NewReplacer(`\\`, `\`, `\n`, "\n", `\r`, "\r").Replace(name)
			}
			if _, exists := a.facts.Sums[name]; exists {
				a.facts.Sums[name] = sum
			}
		}
		return nil
	case "found":
		return a.found(content)
	case "spaces":
		return records(content, 3, func(r []string) error {
			blocks, err := strconv.ParseInt(r[1], 10, 64)
			if err != nil {
				return err
			}
			size, err := strconv.ParseInt(r[2], 10, 64)
			a.spaces[r[0]] = blocks * size
			return err
		})
	case "mounts":
		for l := range strings.Lines(string(content)) {
			if f := strings.Fields(l); len(f) > 4 {
				a.mounts = append(a.mounts, unescaped(f[4]))
			}
		}
		return nil
	case "user":
		name, err := asked(a.q.Users, i)
		if err == nil {
			a.facts.Users[name] = true
		}
		return err
	case "port":
		port, err := strconv.ParseUint(word, 16, 16)
		if err != nil {
			return err
		}
		a.inodes[value] = int(port)
		if _, known := a.facts.Ports[int(port)]; !known {
			a.facts.Ports[int(port)] = unnamed
		}
		return nil
	case "holder":
		// Until it executes its program, a process that systemd starts has its parent's
		// sockets and a name in parentheses.
		if port, ok := a.inodes[word]; ok && value != "" && !strings.HasPrefix(value, "(") {
			a.facts.Ports[port] = value
		}
		return nil
	case "callers":
		a.facts.Callers, err = host.CallersIn(string(content), a.q.Callers)
		return err
	case "journal":
		unit, err := asked(a.q.Journals, i)
		if err == nil {
			a.facts.Journals[unit] = string(content)
		}
		return err
	case "glob":
		pattern, err := asked(a.q.Globs, i)
		if err != nil {
			return err
		}
		if names := split0(content); len(names) > 0 {
			slices.Sort(names)
			a.facts.Globs[pattern] = names
		}
		return nil
	case "addr":
		text, _, _ := strings.Cut(word+value, "/")
		text = strings.TrimPrefix(text, "is")
		text, _, _ = strings.Cut(text, "%")
		addr, err := netip.ParseAddr(text)
		if err == nil && !addr.IsLoopback() && !addr.IsLinkLocalUnicast() && !slices.Contains(a.facts.Addrs, addr.String()) {
			a.facts.Addrs = append(a.facts.Addrs, addr.String())
		}
		return nil // ignore other words in the output of ip
	case "program":
		return a.program(i, word, value)
	case "offer":
		a.facts.Offers = append(a.facts.Offers, value)
		return nil
	case "trial":
		return a.trial(i, word, value)
	case "dial":
		address, err := asked(a.q.Dial, i)
		if err != nil {
			return err
		}
		a.facts.Dials[address], err = connectionError(value)
		if s := a.facts.Dials[address]; s != "" {
			a.facts.Dials[address] = refusalIn(s)
		}
		return err
	case "handshake":
		if _, err := asked(a.q.TLS, i); err != nil {
			return err
		}
		a.facts.Handshakes[i], err = connectionError(value)
		return err
	case "http":
		a.parts[i] += value
		return nil
	case "boot":
		a.facts.BootID = value
		return nil
	case "clock":
		return a.clock(value)
	}
	return errors.New("unknown kind of answer")
}

// unnamed stands for a listener whose process cannot be inspected.
const unnamed = "another program"

func (a *reading) clock(value string) error {
	now, up, _ := strings.Cut(value, " ")
	var err error
	if a.facts.Clock, err = unixTime(now); err != nil {
		return err
	}
	ticks, err := strconv.ParseInt(up, 10, 64)
	if err != nil {
		return err
	}
	a.up, a.clocked = time.Duration(ticks)*10*time.Millisecond, true
	return nil
}

// unixTime parses seconds since 1970, with an optional fraction.
func unixTime(text string) (time.Time, error) {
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

func (a *reading) file(i int, word, value string) error {
	name, err := asked(a.q.Files, i)
	if err != nil {
		return err
	}
	f := a.facts.Files[name]
	switch word {
	case "real":
		f.Real = value
	case "read":
		a.files = append(a.files, i)
	case "problem":
		f.Exists, f.Problem = true, value // existence could not be checked
	}
	a.facts.Files[name] = f
	return nil
}

func (a *reading) dir(i int, word, value string, head []byte) error {
	name, err := asked(a.q.Dirs, i)
	if err != nil {
		return err
	}
	d := a.facts.Dirs[name]
	switch word {
	case "real":
		a.reals[name] = value
	case "listed":
		a.listed[name] = false
	case "at":
		a.at[name] = value
	case "problem":
		d.Problem = value
	case "wal":
		d.WAL = true
		if len(head) > 0 {
			d.WALHead = head
		}
	}
	a.facts.Dirs[name] = d
	return nil
}

// found parses the output of find for everything in the directories. Each record has the
// starting directory, the relative path, the type, the number of 512-byte blocks and the
// modification time.
func (a *reading) found(value []byte) error {
	asides := map[string]*host.Aside{} // by path
	dirs := map[string]string{}        // parent directory, by path
	err := records(value, 5, func(r []string) error {
		dir, below, kind := r[0], r[1], r[2]
		if below == "" {
			a.listed[dir] = true
			return nil
		}
		d := a.facts.Dirs[dir]
		var bytes int64
		if kind != "d" {
			blocks, err := strconv.ParseInt(r[3], 10, 64)
			if err != nil {
				return err
			}
			bytes = 512 * blocks
		}
		d.UsedBytes += bytes
		top, _, deep := strings.Cut(below, "/")
		stamp, aside := strings.CutPrefix(top, host.AsidePrefix)
		switch at := path.Join(dir, top); {
		case aside && !deep:
			since, err := time.Parse("20060102T150405Z", stamp)
			if err != nil {
				if since, err = unixTime(r[4]); err != nil {
					return err
				}
				since = since.Truncate(time.Second)
			}
			asides[at], dirs[at] = &host.Aside{Path: at, Bytes: bytes, Since: since}, dir
		case aside:
			if known := asides[at]; known != nil { // find lists a directory before its contents
				known.Bytes += bytes
			}
		case !deep:
			d.Entries = append(d.Entries, top)
		}
		if !aside && kind != "d" {
			written, err := unixTime(r[4])
			if err != nil {
				return err
			}
			if written.After(d.Changed) {
				d.Changed = written
			}
		}
		a.facts.Dirs[dir] = d
		return nil
	})
	for at, aside := range asides {
		d := a.facts.Dirs[dirs[at]]
		d.Aside = append(d.Aside, *aside)
		a.facts.Dirs[dirs[at]] = d
	}
	return err
}

// records parses NUL-terminated values in groups of n. A truncated record at the end is
// ignored.
func records(text []byte, n int, each func([]string) error) error {
	values := split0(text)
	if len(text) > 0 && text[len(text)-1] != 0 {
		values = values[:len(values)-1]
	}
	for ; len(values) >= n; values = values[n:] {
		if err := each(values[:n]); err != nil {
			return err
		}
	}
	return nil
}

// ownerAndMode parses the mode, owner and group in the output of stat.
func ownerAndMode(f []string) (owner, group string, mode fs.FileMode, err error) {
	bits, err := strconv.ParseUint(f[0], 8, 32)
	owner, group = f[1], f[3]
	if owner == "UNKNOWN" {
		owner = f[2]
	}
	if group == "UNKNOWN" {
		group = f[4]
	}
	return owner, group, fs.FileMode(bits).Perm(), err
}

// maxFile is the maximum size of a file that is read.
const maxFile = 8 << 20

// errChanged means that a file changed while it was read and should be read again.
var errChanged = errors.New("a file changed while it was read, or stat, head or find failed on it")

// combine combines the output of stat, head and find for files and directories.
func (a *reading) combine() error {
	contents, err := a.contents()
	if err != nil {
		return err
	}
	for i, name := range a.q.Files {
		f := a.facts.Files[name]
		if f.Real == "" && f.Problem == "" {
			f.Real = path.Clean(name)
		}
		if st, ok := a.stats[name]; ok {
			f.Exists = true
			if f.Owner, f.Group, f.Mode, err = ownerAndMode(st); err != nil {
				return fmt.Errorf("stat of %s: %w", name, err)
			}
			if f.Changed, err = unixTime(st[7]); err != nil {
				return fmt.Errorf("stat of %s: %w", name, err)
			}
			switch content, read := contents[i]; {
			case f.Problem != "":
			case st[6] == "directory":
				f.Problem = "is a directory"
			case !strings.HasPrefix(st[6], "regular"):
				f.Problem = "not a regular file"
			case len(content) > maxFile:
				f.Problem = "it is larger than 8 MiB"
			case read:
				f.Content = content
			default:
				return fmt.Errorf("%w: %s", errChanged, name)
			}
			if f.Real == "" {
				f.Real = path.Clean(name) // the file exists but cannot be read
			}
		}
		a.facts.Files[name] = f
	}
	for _, name := range a.q.Dirs {
		d := a.facts.Dirs[name]
		if found, exists := a.listed[name]; exists && (!found || a.stats[name] == nil) {
			return fmt.Errorf("%w: %s", errChanged, name)
		}
		if st, ok := a.stats[name]; ok {
			d.Exists = true
			if d.Owner, d.Group, d.Mode, err = ownerAndMode(st); err != nil {
				return fmt.Errorf("stat of %s: %w", name, err)
			}
			if st[6] != "directory" {
				d.Problem = "not a directory"
			}
		}
		if d.Problem != "not a directory" {
			d.FreeBytes = a.spaces[a.at[name]]
		}
		real := a.reals[name]
		if real == "" {
			real = path.Clean(name)
		}
		d.Mount = d.Exists && slices.Contains(a.mounts, real)
		for _, m := range a.mounts {
			if in, below := strings.CutPrefix(m, real+"/"); below && d.Exists && !strings.HasPrefix(in, host.AsidePrefix) {
				d.Below = append(d.Below, m)
			}
		}
		slices.Sort(d.Below)
		slices.Sort(d.Entries)
		slices.SortFunc(d.Aside, func(x, y host.Aside) int {
			return cmp.Or(x.Since.Compare(y.Since), strings.Compare(x.Path, y.Path))
		})
		a.facts.Dirs[name] = d
	}
	return nil
}

// contents splits the output of head into files. Each file has a header line with its name,
// followed by as many bytes as stat reported. An empty line precedes every header but the
// first.
func (a *reading) contents() (map[int][]byte, error) {
	read := map[int][]byte{}
	rest := a.heads
	for n, i := range a.files {
		name := a.q.Files[i]
		st, ok := a.stats[name]
		if !ok {
			return nil, fmt.Errorf("%w: %s", errChanged, name)
		}
		length, err := strconv.ParseInt(st[5], 10, 64)
		if err != nil {
			return nil, fmt.Errorf("stat of %s: %w", name, err)
		}
		head := "==> " + name + " <==\n"
		if n > 0 {
			head = "\n" + head
		}
		length = min(length, maxFile+1)
		if !bytes.HasPrefix(rest, []byte(head)) || int64(len(rest)-len(head)) < length {
			return nil, fmt.Errorf("%w: %s", errChanged, name)
		}
		rest = rest[len(head):]
		if length > 0 {
			read[i] = rest[:length:length]
		} else {
			read[i] = nil
		}
		rest = rest[length:]
	}
	if len(rest) > 0 {
		return nil, errChanged
	}
	return read, nil
}

func (a *reading) system(word, value, content string) {
	s := &a.facts.System
	switch word {
	case "name":
		s.Hostname = value
	case "platform":
		s.Platform = value
	case "problem":
		s.Problem = "systemctl show-environment: " + cmp.Or(strings.TrimSpace(content), "failed")
	case "env":
		for l := range strings.SplitSeq(content, "\n") {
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
}

// units parses the output of systemctl show, which has one block per unit.
func (a *reading) units(word, text string) error {
	if word != "are" {
		return fmt.Errorf("systemctl show: %s", strings.TrimSpace(text))
	}
	blocks := strings.Split(strings.TrimSpace(text), "\n\n")
	if len(blocks) != len(a.q.Units) {
		return fmt.Errorf("systemctl show reported %d units instead of %d", len(blocks), len(a.q.Units))
	}
	a.facts.Units = map[string]host.Unit{}
	for i, block := range blocks {
		u, began, err := unitOf(block)
		if err != nil {
			return fmt.Errorf("unit %s: %w", a.q.Units[i], err)
		}
		a.facts.Units[a.q.Units[i]] = u
		a.began = append(a.began, began)
	}
	return nil
}

func unitOf(block string) (u host.Unit, began uint64, err error) {
	for l := range strings.Lines(block) {
		key, value, _ := strings.Cut(strings.TrimRight(l, "\n"), "=")
		var bad error
		switch key {
		case "LoadState":
			u.Load = value
		case "ActiveState":
			u.Active = value
		case "SubState":
			u.Sub = value
		case "UnitFileState":
			u.Enabled = value
		case "MainPID":
			u.PID, bad = strconv.Atoi(value)
		case "ExecMainStartTimestampMonotonic":
			began, bad = strconv.ParseUint(value, 10, 64)
		case "ExecMainStatus":
			u.Exit, bad = strconv.Atoi(value)
		case "FragmentPath":
			u.Path = value
		case "User":
			u.User = value
		case "Group":
			u.Group = value
		case "WorkingDirectory":
			u.Dir = strings.TrimLeft(value, "!-") // marks a directory that may be missing
		case "NeedDaemonReload":
			u.Stale = value == "yes"
		case "Environment":
			if u.Env, bad = Words(value); bad != nil {
				value = "..." // it may contain passwords
			}
		case "EnvironmentFiles", "EnvironmentFile": // one line per file; old systemd uses the singular
			if i := strings.LastIndex(value, " (ignore_errors="); i > 0 {
				u.EnvFiles = append(u.EnvFiles, value[:i])
			}
		case "ExecStart":
			if _, command, ok := strings.Cut(value, " argv[]="); ok {
				command, _, _ = strings.Cut(command, " ; ignore_errors=")
				u.Args = strings.Fields(command)
			}
		case "DropInPaths":
			u.DropIns, bad = Words(value)
		}
		if bad != nil {
			err = fmt.Errorf("%s=%s: %w", key, value, bad)
		}
	}
	return u, began, err
}

func (a *reading) program(i int, word, value string) error {
	name := a.q.Etcd
	if i > 0 {
		var err error
		if name, err = asked(a.q.Programs, i-1); err != nil {
			return err
		}
	}
	b := host.Binary{Path: name}
	switch word {
	case "problem":
		b.Problem = value
	case "same":
		was, ok := a.known[name]
		if !ok {
			return fmt.Errorf("%s is reported as unchanged, but was never read", name)
		}
		b = was.binary
	case "exited":
		status, rest, _ := strings.Cut(value, " ")
		stamp, text, _ := strings.Cut(rest, " ")
		out, err := decode(text)
		if err != nil {
			return err
		}
		if b.Version = host.VersionIn(string(out)); b.Version == "" {
			b.Problem = "it does not print its version"
			if status != "0" {
				b.Problem += ": exit status " + status
			}
		} else if a.known != nil {
			a.known[name] = cachedVersion{stamp, b}
		}
	}
	if i == 0 {
		a.facts.Etcd = b
	} else {
		a.facts.Programs[name] = b
	}
	return nil
}

func (a *reading) trial(i int, word, value string) error {
	if _, err := asked(a.q.Trials, i); err != nil {
		return err
	}
	if word == "part" {
		a.tried[i] += value
		return nil
	}
	out, err := decode(a.tried[i])
	if err != nil {
		return err
	}
	n, err := strconv.Atoi(value)
	a.facts.Trials[i] = host.Tried{Status: n, Said: string(out)}
	return err
}

// connectionError parses the exit status and output of a connection attempt. It returns "" on success.
func connectionError(value string) (string, error) {
	status, text, _ := strings.Cut(value, " ")
	words, err := decode(text)
	switch {
	case err != nil:
		return "", err
	case status == "0":
		return "", nil
	case status == "124" && len(words) == 0:
		return "connection timed out", nil
	case len(words) == 0:
		return "exit status " + status, nil
	}
	return strings.TrimSpace(string(words)), nil
}

// refusalIn extracts the reason from bash's connection error: the end of its first line.
func refusalIn(text string) string {
	l := strings.Split(text, "\n")
	last := l[0]
	if i := strings.LastIndex(last, ": "); i >= 0 && strings.HasPrefix(last, "bash") || strings.Contains(last, "/dev/tcp/") {
		last = last[i+2:]
	}
	return strings.TrimSpace(last)
}

// finish computes the facts that depend on more than one line.
func (a *reading) finish() error {
	if !a.clocked {
		return errShort
	}
	if err := a.combine(); err != nil {
		return err
	}
	for i, began := range a.began {
		name := a.q.Units[i]
		u := a.facts.Units[name]
		if u.PID != 0 && began > 0 {
			// Use the monotonic start time, because the wall clock may have been set since.
			u.Since = a.facts.Clock.Add(time.Duration(began)*time.Microsecond - a.up)
		}
		a.facts.Units[name] = u
	}
	if len(a.q.Processes) > 0 {
		a.facts.Processes = a.proc.processes(a.q.Processes)
	}
	slices.Sort(a.facts.Addrs)
	for i, text := range a.parts {
		url, err := asked(a.q.HTTP, i)
		if err != nil {
			return err
		}
		b, err := decode(text)
		if err != nil {
			return fmt.Errorf("reply of %s: %w", url, err)
		}
		a.facts.HTTP[url] = replyOf(b)
	}
	return nil
}

// maxBody is the maximum number of bytes kept of a response body.
const maxBody = 64 << 10

// replyOf parses the output of curl -i: header, empty line, body. The script appends a line
// with the exit status, which is missing if the body was truncated.
func replyOf(b []byte) host.Reply {
	text := string(b)
	status := "0"
	if i := strings.LastIndex(text, "\netcdrill:"); i >= 0 && len(text)-i < 20 {
		text, status = text[:i], strings.TrimSpace(text[i+len("\netcdrill:"):])
	}
	for strings.HasPrefix(text, "HTTP/") {
		head, body, ok := cutHead(text)
		f := strings.Fields(head)
		if !ok || len(f) < 2 {
			break
		}
		code, err := strconv.Atoi(f[1])
		if err != nil {
			break
		}
		if code < 200 {
			text = body // 100 Continue precedes the final response
			continue
		}
		return host.Reply{Status: code, Body: []byte(body[:min(len(body), maxBody)])}
	}
	problem := strings.TrimSpace(text)
	if problem == "" {
		problem = "exit status " + status
	}
	return host.Reply{Problem: problem}
}

func cutHead(text string) (head, body string, ok bool) {
	i, j := strings.Index(text, "\r\n\r\n"), strings.Index(text, "\n\n")
	switch {
	case i >= 0 && (j < 0 || i < j):
		return text[:i], text[i+4:], true
	case j >= 0:
		return text[:j], text[j+2:], true
	}
	return text, "", false
}

func decode(text string) ([]byte, error) {
	b, err := base64.StdEncoding.DecodeString(text)
	if len(b) == 0 {
		b = nil
	}
	return b, err
}

func split0(text []byte) []string {
	if len(text) == 0 {
		return nil
	}
	return strings.Split(strings.TrimSuffix(string(text), "\x00"), "\x00")
}

// unescaped decodes the octal escapes of /proc/self/mountinfo.
func unescaped(name string) string {
	var b strings.Builder
	for i := 0; i < len(name); i++ {
		if name[i] == '\\' && i+3 < len(name) {
			if n, err := strconv.ParseUint(name[i+1:i+4], 8, 8); err == nil {
				b.WriteByte(byte(n))
				i += 3
				continue
			}
		}
		b.WriteByte(name[i])
	}
	return b.String()
}
