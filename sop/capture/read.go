package capture

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/netip"
	"net/url"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/etcdrill/etcdrill/internal/yamltag"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// Read reads and checks a capture. Errors have the form "FILE:LINE: message".
func Read(path string) (*Capture, error) {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s is not a regular file", path)
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("read the capture: %w", err)
	}
	defer f.Close()
	content, err := io.ReadAll(io.LimitReader(f, MaxSiteBytes+1))
	if err != nil {
		return nil, fmt.Errorf("read the capture: %w", err)
	}
	return Parse(path, content)
}

var syntaxError = regexp.MustCompile(`(?s)^(?:yaml: )?(?:line (\d+): )?(.*)$`)

// Parse is Read for the content of a file.
func Parse(path string, content []byte) (*Capture, error) {
	r := &reader{path: path, lines: map[string]int{}}
	var doc, second yaml.Node
	if len(content) > MaxSiteBytes {
		r.fail(1, "a capture has at most %d MiB", MaxSiteBytes>>20)
		return nil, r.err()
	}
	d := yaml.NewDecoder(bytes.NewReader(content))
	if err := d.Decode(&doc); err != nil && !errors.Is(err, io.EOF) {
		m := syntaxError.FindStringSubmatch(err.Error())
		line, _ := strconv.Atoi(m[1]) // none is 0
		r.fail(line, "invalid YAML: %s", m[2])
	} else if err := d.Decode(&second); !errors.Is(err, io.EOF) {
		r.fail(second.Line, "a capture is one YAML document")
	}
	c := new(Capture)
	for _, stage := range []func(){
		func() { r.plain(&doc, 0) },
		func() { r.version(&doc) },
		func() { r.tags(content, &doc) },
		func() { r.value(doc.Content[0], reflect.ValueOf(c).Elem(), "", "") },
		func() { r.hosts(c) },
		func() { r.inventory(c) },
	} {
		if len(r.errs) == 0 {
			stage()
		}
	}
	if len(r.errs) > 0 {
		return nil, r.err()
	}
	return c, nil
}

// A reader collects the errors of one file.
type reader struct {
	path  string
	errs  []error
	lines map[string]int // of each value, by its place: ".hosts.0.name"
}

func (r *reader) fail(line int, format string, args ...any) {
	if len(r.errs) < 10 {
		r.errs = append(r.errs, fmt.Errorf("%s:%d: %s", r.path, max(line, 1), fmt.Sprintf(format, args...)))
	}
}

func (r *reader) err() error { return errors.Join(r.errs...) }

// plain refuses the features of YAML with which a small file becomes a large value.
func (r *reader) plain(n *yaml.Node, depth int) {
	switch {
	case n.Alias != nil || n.Anchor != "" || n.Tag == "!!merge":
		r.fail(n.Line, "a capture has no YAML anchors or aliases")
	case depth > 40 || len(n.Content) > 2*MaxSiteHosts:
		r.fail(n.Line, "this value is too deep or too long for a capture")
	default:
		for _, child := range n.Content {
			r.plain(child, depth+1)
		}
	}
}

// tags refuses the tags that the reader would drop.
func (r *reader) tags(content []byte, doc *yaml.Node) {
	for _, line := range yamltag.UnknownLines(content, doc.Content) {
		r.fail(line, "%v", yamltag.ErrUnknown)
	}
}

// version is checked first, because a later version may have other keys.
func (r *reader) version(doc *yaml.Node) {
	if len(doc.Content) == 1 && doc.Content[0].Kind == yaml.MappingNode {
		for pair := range slices.Chunk(doc.Content[0].Content, 2) {
			if pair[0].Value == "version" {
				if pair[1].Value != strconv.Itoa(Version) {
					r.fail(pair[1].Line, "this etcdrill reads captures of version %d, not %.20q; use a newer etcdrill", Version, pair[1].Value)
				}
				return
			}
		}
	}
	r.fail(1, "this is not a capture: it has no key version; write one with: etcdrill capture FILE")
}

// pairs calls each with the keys and values of a mapping. An empty value is an empty mapping.
func (r *reader) pairs(n *yaml.Node, each func(key, value *yaml.Node)) {
	if n.Kind != yaml.MappingNode {
		if n.Tag != "!!null" {
			r.fail(n.Line, "expected a mapping")
		}
		return
	}
	seen := map[string]int{}
	for pair := range slices.Chunk(n.Content, 2) {
		if key := pair[0]; seen[key.Value] > 0 {
			r.fail(key.Line, "%.60q is already set in line %d", key.Value, seen[key.Value])
		} else {
			seen[key.Value] = key.Line
			each(key, pair[1])
		}
	}
}

func (r *reader) check(n *yaml.Node, what string, err error) {
	if err != nil {
		r.fail(n.Line, "%.60q: %v", what, err)
	}
}

// value reads a node into v.
func (r *reader) value(n *yaml.Node, v reflect.Value, place, rule string) {
	r.lines[place] = n.Line
	switch x := v.Addr().Interface().(type) {
	case *time.Time:
		var err error
		if *x, err = time.Parse(time.RFC3339, n.Value); err != nil {
			r.fail(n.Line, "expected a time such as 2025-01-31T12:00:00Z")
		}
		return
	case *Settings:
		*x = Settings{}
		r.pairs(n, func(key, value *yaml.Node) {
			r.check(key, key.Value, checkSetting(key.Value, value.Value))
			(*x)[key.Value] = value.Value
		})
		return
	case *Vars:
		*x = Vars{}
		r.pairs(n, func(key, value *yaml.Node) {
			r.check(key, key.Value, checkVariable(key.Value, value))
			(*x)[key.Value] = bare(value)
		})
		return
	case *Entries:
		r.pairs(n, func(key, value *yaml.Node) {
			r.check(key, key.Value, checkText("host", key.Value))
			h := Entry{Name: key.Value}
			r.value(value, reflect.ValueOf(&h.Vars).Elem(), place+"."+key.Value, "")
			*x = append(*x, h)
		})
		return
	}
	switch v.Kind() {
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		r.value(n, v.Elem(), place, rule)
	case reflect.Struct:
		r.fields(n, v, place)
	case reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
		r.pairs(n, func(key, value *yaml.Node) {
			r.check(key, key.Value, checkText(rule, key.Value))
			item := reflect.New(v.Type().Elem()).Elem()
			r.value(value, item, place+"."+key.Value, "")
			v.SetMapIndex(reflect.ValueOf(key.Value), item)
		})
	case reflect.Slice:
		if n.Kind != yaml.SequenceNode || len(n.Content) > MaxSiteHosts {
			r.fail(n.Line, "expected a list of at most %d items", MaxSiteHosts)
			return
		}
		v.Set(reflect.MakeSlice(v.Type(), len(n.Content), len(n.Content)))
		for i, item := range n.Content {
			r.value(item, v.Index(i), fmt.Sprint(place, ".", i), rule)
		}
	case reflect.String:
		r.check(n, n.Value, checkText(rule, n.Value))
		v.SetString(n.Value)
	case reflect.Bool:
		if v.SetBool(n.Value == "true"); n.Value != "true" && n.Value != "false" {
			r.fail(n.Line, "expected true or false")
		}
	default:
		i, err := strconv.ParseUint(n.Value, 10, 62)
		if v.SetInt(int64(i)); err != nil {
			r.fail(n.Line, "expected a whole number, 0 or more")
		}
	}
}

// bare returns a node without comments, which would be copied into the lab's inventory.
func bare(n *yaml.Node) yaml.Node {
	own := yaml.Node{Kind: n.Kind, Tag: n.Tag, Value: n.Value, Style: n.Style}
	for _, child := range n.Content {
		own.Content = append(own.Content, new(bare(child)))
	}
	return own
}

// fields reads a struct. A key is required unless it may be omitted when it is written.
func (r *reader) fields(n *yaml.Node, v reflect.Value, place string) {
	fields := fieldsOf(v.Type())
	keys := slices.Sorted(maps.Keys(fields))
	r.pairs(n, func(key, value *yaml.Node) {
		if f, ok := fields[key.Value]; ok {
			r.value(value, v.FieldByIndex(f.Index), place+"."+key.Value, f.Tag.Get("rule"))
		} else {
			r.fail(key.Line, "unknown key %.60q; use one of %s", key.Value, strings.Join(keys, ", "))
		}
	})
	for _, key := range keys {
		if r.lines[place+"."+key] == 0 && !strings.Contains(fields[key].Tag.Get("yaml"), "omitempty") {
			r.fail(n.Line, "the key %s is missing", key)
		}
	}
}

// hosts checks that everything refers to a host of the capture, and so to a host of the lab.
func (r *reader) hosts(c *Capture) {
	refer := func(place string, needsInstallation bool, names ...string) {
		for _, name := range names {
			if h := c.Host(name); h == nil && name != "" {
				r.fail(r.lines[place], "%s is not in hosts", name)
			} else if h != nil && needsInstallation && h.Installation == nil {
				r.fail(r.lines[place], "host %s has no installation", name)
			}
		}
	}
	refer(".leader", true, c.Leader)
	owners, members := map[string]int{}, 0
	for i, h := range c.Hosts {
		place := fmt.Sprint(".hosts.", i)
		names := []string{h.Name, h.Address}
		refer(place+".cut-off-from", false, h.CutOff...)
		for j, client := range h.Clients {
			refer(fmt.Sprint(place, ".clients.", j, ".endpoints"), true, client.Endpoints...)
		}
		for j, d := range h.Dependents {
			isNamed := func(other Dependent) bool { return other.Unit == d.Through }
			if d.Through != "" && !slices.ContainsFunc(h.Dependents, isNamed) {
				r.fail(r.lines[fmt.Sprint(place, ".dependents.", j, ".through")], "%s is not in this host's dependents", d.Through)
			}
		}
		if h.Member != nil || h.Data != "" || slices.Contains(h.Has, SetAside) {
			refer(place, true, h.Name)
			if members++; members == MaxMembers+1 {
				r.fail(r.lines[place], "a capture has at most %d hosts with a member or with data", MaxMembers)
			}
		}
		if in := h.Installation; in != nil {
			refer(place+".installation.initial-cluster", true, in.Initial...)
			names = append(names, HostIn(in.PeerURL), HostIn(in.ClientURL))
		}
		for _, name := range names {
			if other, taken := owners[name]; taken && other != i {
				r.fail(r.lines[place], "%s also belongs to the host in line %d", name, r.lines[fmt.Sprint(".hosts.", other)])
			} else if _, err := netip.ParseAddr(name); err == nil && name != h.Address {
				r.fail(r.lines[place], "%s is not the address of this host, %s", name, h.Address)
			}
			owners[name] = i
		}
	}
}

// HostIn returns the host name or the address in a URL.
func HostIn(text string) string {
	if u, err := url.Parse(text); err == nil {
		return u.Hostname()
	}
	return ""
}

// inventory checks that commands in a lab would contact only hosts of the capture.
func (r *reader) inventory(c *Capture) {
	g, err := c.EtcdGroup()
	if err != nil {
		r.fail(r.lines[".inventory"], "%v", err)
		return
	}
	byName := map[string]*Host{}
	for i := range c.Hosts {
		byName[c.Hosts[i].Name] = &c.Hosts[i]
	}
	for _, listed := range slices.Concat(g.Hosts, g.Others) {
		if h := byName[listed.Name]; h == nil {
			r.fail(r.lines[".inventory"], "%s is in the inventory and not in hosts", listed.Name)
		} else if listed.IP != "" && listed.IP != h.Address {
			r.fail(r.lines[".inventory"], "the inventory gives %s the address %s, and hosts gives it %s", h.Name, listed.IP, h.Address)
		}
	}
}

// EtcdGroup returns the cluster's group in the capture's inventory.
func (c *Capture) EtcdGroup() (*inventory.Group, error) {
	text, err := c.InventoryFile(nil)
	if err != nil {
		return nil, err
	}
	inv, err := inventory.Parse("of the capture", text)
	if err != nil {
		return nil, err
	}
	return inv.Group(c.Group)
}
