package clients

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"strconv"

	"go.yaml.in/yaml/v3"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
)

// loginKeys has the paths of the user and the password in each kind's file.
var loginKeys = map[Kind][2][]string{
	Patroni:    {{"etcd3", "username"}, {"etcd3", "password"}},
	VIPManager: {{"etcd-user"}, {"etcd-password"}},
}

// WithLogin is WithOtherLogin for a file that gets its first password, so that other users lose their access.
func (c Client) WithLogin(facts host.Facts, user, password string) (host.File, error) {
	file, err := c.WithOtherLogin(facts, user, password)
	if err != nil {
		return host.File{}, err
	}
	return c.closedToOthers(facts, file)
}

// WithOtherLogin returns the client's file with a user and a password. All other lines stay as they are. It fails
// unless the client would then use that login.
func (c Client) WithOtherLogin(facts host.Facts, user, password string) (host.File, error) {
	file := facts.Files[c.Path]
	if !file.Exists {
		return host.File{}, errors.New("the file does not exist")
	}
	if unknown := c.Access(facts).Unknown; unknown != nil {
		return host.File{}, unknown
	}
	var err error
	if file.Content, err = SetLogin(c.Kind, file.Content, user, password); err != nil {
		return host.File{}, err
	}
	facts.Files = maps.Clone(facts.Files)
	facts.Files[c.Path] = file
	if r := c.Access(facts).Request; r.User != user || r.Password != password {
		return host.File{}, errors.New("a URL, a variable, an option or another file would override the login")
	}
	if source := c.otherLoginSource(facts, user, password); source != "" {
		return host.File{}, errors.New(source + " has another login, and may override the file")
	}
	return file, nil
}

// SetLogin sets the user and the password in the content of a file.
func SetLogin(kind Kind, before []byte, user, password string) (after []byte, err error) {
	keys := loginKeys[kind]
	after = before
	for i, value := range []string{user, password} {
		quoted := strconv.QuoteToASCII(value) // Patroni reads its file in the encoding of its locale
		if after, err = setKey(after, keys[i], quoted); err != nil {
			return nil, err
		}
	}
	if !differOnlyIn(before, after, keys[:]) {
		return nil, errors.New("other keys might change with the login")
	}
	return after, nil
}

// setKey is config.SetKey, which can also add a key to a section in brackets.
func setKey(content []byte, path []string, value string) ([]byte, error) {
	edited, refused := config.SetKey(content, path, value)
	if refused == nil {
		return edited, nil
	}
	top, err := yamlOf(string(content))
	if err != nil || len(top.Content) != 1 || len(path) != 2 {
		return nil, refused
	}
	section := entries(top.Content[0], map[*yaml.Node]bool{})[path[0]]
	if section == nil || section.Style&yaml.FlowStyle == 0 || len(section.Content) == 0 {
		return nil, refused
	}
	first, lines := section.Content[0], bytes.SplitAfter(content, []byte("\n"))
	if first.Line > len(lines) {
		return nil, refused
	}
	line := []rune(string(lines[first.Line-1]))
	at := min(first.Column-1, len(line))
	lines[first.Line-1] = fmt.Appendf(nil, "%s%s: %s, %s", string(line[:at]), path[1], value, string(line[at:]))
	return bytes.Join(lines, nil), nil
}

// differOnlyIn reports whether two files are valid YAML, and mean the same apart from some keys.
func differOnlyIn(a, b []byte, paths [][]string) bool {
	var parsed [2]map[string]any
	for i, content := range [][]byte{a, b} {
		if yaml.Unmarshal(content, &parsed[i]) != nil {
			return false
		}
		for _, path := range paths {
			section := parsed[i]
			for _, name := range path[:len(path)-1] {
				section, _ = section[name].(map[string]any)
			}
			delete(section, path[len(path)-1])
		}
	}
	return reflect.DeepEqual(parsed[0], parsed[1])
}

// closedToOthers takes all permissions from other users. If the client's user was one of those, it gets
// the file: by the group of its unit, or else as the owner.
func (c Client) closedToOthers(facts host.Facts, file host.File) (host.File, error) {
	const othersRead, groupReads, ownerReads = 0o004, 0o040, 0o400
	wasOpen := file.Mode&othersRead != 0
	file.Mode &^= 0o007
	user, group := c.runsAs(facts)
	switch {
	case !wasOpen, user == "root", user == file.Owner:
	case user == "":
		return host.File{}, errors.New("every user can read it, and it is unknown which of them has to")
	case user == file.Group && file.Mode&groupReads != 0:
	case group != "":
		file.Group, file.Mode = group, file.Mode|groupReads
	default:
		file.Owner, file.Mode = user, file.Mode|ownerReads
	}
	return file, nil
}

// runsAs returns the user that opens the client's files, or "", and the group that its unit names.
func (c Client) runsAs(facts host.Facts) (user, group string) {
	if c.Kind == Patroni {
		i := c.Patroni(facts)
		return i.RunsAs, i.RunsAsGroup
	}
	unit := facts.Units[c.Unit]
	return cmp.Or(c.process(facts).User, unit.User, "root"), unit.Group // it needs root to set an address
}
