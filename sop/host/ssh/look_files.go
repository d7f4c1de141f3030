package ssh

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/host"
)

// ofFile returns the parser of a result that changes the facts about a file.
func ofFile(set func(*host.File, result)) parser {
	return func(a *reading, r result) error { return update(a.facts.Files, a.q.Files, r, set) }
}

// fileProblem is also for a file whose existence could not be checked.
func fileProblem(f *host.File, r result) { f.Exists, f.Problem = true, r.value }

func (a *reading) fileInHeads(r result) error {
	a.files = append(a.files, r.index)
	_, err := asked(a.q.Files, r.index)
	return err
}

func (a *reading) sameFile(r result) error {
	name, err := asked(a.q.Files, r.index)
	if err != nil {
		return err
	}
	was, err := a.known.files.get(name, a.stats)
	a.cached[r.index] = bytes.Clone(was)
	return err
}

// unknownSum stands until sha256sum has reported the file.
func (a *reading) unknownSum(r result) error {
	return update(a.facts.Sums, a.q.Sums, r, func(sum *string, _ result) { *sum = "" })
}

func (a *reading) sameSum(r result) error {
	name, err := asked(a.q.Sums, r.index)
	if err == nil {
		a.facts.Sums[name], err = a.known.sums.get(name, a.stats)
	}
	return err
}

// readSums parses the output of sha256sum, which has no -z before 8.30.
func (a *reading) readSums(text string) {
	for l := range strings.SplitSeq(text, "\n") {
		l, escaped := strings.CutPrefix(l, `\`)
		sum, name, _ := strings.Cut(l, "  ")
		if escaped {
			name = strings.NewReplacer(`\\`, `\`, `\n`, "\n", `\r`, "\r").Replace(name)
		}
		if _, exists := a.facts.Sums[name]; exists {
			a.facts.Sums[name] = sum
		}
	}
}

// ofDir returns the parser of a result that changes the facts about a directory.
func ofDir(set func(*host.Dir, result)) parser {
	return func(a *reading, r result) error { return update(a.facts.Dirs, a.q.Dirs, r, set) }
}

func realDir(d *host.Dir, r result) {
	if r.value != path.Clean(r.subject) {
		d.Real = r.value
	}
}

func walHead(d *host.Dir, r result) {
	d.WAL = true
	if len(r.content) > 0 {
		d.WALHead = r.content
	}
}

func (a *reading) dirInListing(r result) error {
	return update(a.listed, a.q.Dirs, r, func(isReported *bool, _ result) { *isReported = false })
}

func (a *reading) existingPart(r result) error {
	return update(a.at, a.q.Dirs, r, func(part *string, r result) { *part = r.value })
}

func (a *reading) freeSpaces(r result) error {
	return records(r.content, 3, func(fields []string) error {
		blocks, err := strconv.ParseInt(fields[1], 10, 64)
		if err != nil {
			return err
		}
		size, err := strconv.ParseInt(fields[2], 10, 64)
		a.spaces[fields[0]] = blocks * size
		return err
	})
}

func (a *reading) mountPoints(r result) {
	for l := range strings.Lines(r.text()) {
		if f := strings.Fields(l); len(f) > 4 {
			a.mounts = append(a.mounts, unescaped(f[4]))
		}
	}
}

func (a *reading) mentions(r result) error {
	err := records(r.content, 1, func(fields []string) error {
		a.facts.Mentions = append(a.facts.Mentions, fields[0])
		return nil
	})
	slices.Sort(a.facts.Mentions)
	return err
}

func (a *reading) globMatch(r result) error {
	return update(a.facts.Globs, a.q.Globs, r, func(all *[]string, r result) { *all = append(*all, r.text()) })
}

// found parses the output of find for everything in the directories. Each record has the
// starting directory, the relative path, the type, the number of 512-byte blocks and the
// modification time.
func (a *reading) found(value []byte) error {
	a.listingBytes = len(value)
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
				if since, err = UnixTime(r[4]); err != nil {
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
			written, err := UnixTime(r[4])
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
			f.Exists, f.Owner, f.Group, f.Mode, f.Changed = true, st.owner, st.group, st.mode, st.changed
			switch content, read := contents[i]; {
			case f.Problem != "":
			case st.kind == "directory":
				f.Problem = "is a directory"
			case !strings.HasPrefix(st.kind, "regular"):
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
		if found, exists := a.listed[name]; exists && (!found || a.stats[name] == fileStat{}) {
			return fmt.Errorf("%w: %s", errChanged, name)
		}
		if st, ok := a.stats[name]; ok {
			d.Exists, d.Owner, d.Group, d.Mode, d.Modified = true, st.owner, st.group, st.mode, st.changed
			if st.kind != "directory" {
				d.Problem = "not a directory"
			}
		}
		if d.Problem != "not a directory" {
			d.FreeBytes = a.spaces[a.at[name]]
		}
		real := cmp.Or(d.Real, path.Clean(name))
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

// contents splits the output of head into files. Each has as many bytes as stat reported, both
// before and after it was read.
func (a *reading) contents() (map[int][]byte, error) {
	read := maps.Clone(a.cached)
	rest := a.heads
	for n, i := range a.files {
		name := a.q.Files[i]
		st, ok := a.stats[name]
		if !ok {
			return nil, fmt.Errorf("%w: %s", errChanged, name)
		}
		length := min(st.size, maxFile+1)
		keptLength := n < len(a.lengths) && a.lengths[n] == strconv.FormatInt(st.size, 10)
		if !keptLength || int64(len(rest)) < length {
			return nil, fmt.Errorf("%w: %s", errChanged, name)
		}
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

func split0(text []byte) []string {
	if len(text) == 0 {
		return nil
	}
	return strings.Split(strings.TrimSuffix(string(text), "\x00"), "\x00")
}

// fileSystems parses /proc/self/mounts.
func (a *reading) fileSystems(text string) {
	for l := range strings.Lines(text) {
		if f := strings.Fields(l); len(f) > 2 {
			m := host.Mount{Source: unescaped(f[0]), Path: unescaped(f[1]), Type: f[2]}
			a.facts.Mounts = append(a.facts.Mounts, m)
		}
	}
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
