package member

import (
	"bytes"
	"cmp"
	"path"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
)

// derive gives a host the most frequent installation of its siblings. Its own layout variables win.
func (n *node) derive(siblings []*node, isNew bool) {
	siblings = slices.DeleteFunc(slices.Clone(siblings), func(s *node) bool { return s == n })
	if len(siblings) == 0 {
		return
	}
	for _, f := range fields {
		if votes := n.votesOn(f, siblings); len(votes) > 0 && !n.Spec.IsSet(f.Variable) {
			*f.Of(&n.in) = mostFrequent(votes)
		}
	}
	if isNew {
		n.renameDirs(siblings)
	}
	for _, f := range fields {
		if n.keepsOwnLayout() && !n.Spec.IsSet(f.Variable) {
			*f.Of(&n.in) = cmp.Or(*f.Of(&n.Reading.Installation), *f.Of(&n.in))
		}
	}
	hasSameConf := func(s *node) bool { return s.in.Conf == n.in.Conf }
	if n.Spec.IsSet(varname.Conf) && !slices.ContainsFunc(siblings, hasSameConf) {
		n.in.Form = n.Declared.Form
	}
	if n.in.Form == config.Flags && path.Ext(n.in.Conf) == ".service" {
		n.in.Conf = n.in.UnitPath()
	}
	n.in.Origin = FromSibling

	isNoModel := func(s *node) bool { return s.in.Form != n.in.Form || s.Reading.Template.From == "" }
	if models := slices.DeleteFunc(siblings, isNoModel); len(models) > 0 {
		n.in.Template = n.usualTemplate(models)
	}
}

// renameDirs takes the siblings' numbered names out of the last part of the data directories. Several members can
// have one such name, if their files are copies. Other words and the parent directories may belong to the site.
func (n *node) renameDirs(siblings []*node) {
	isWord := func(pair [2]string) bool { return !strings.ContainsFunc(pair[0], unicode.IsDigit) }
	var names substitution
	for _, s := range siblings {
		names = append(names, slices.DeleteFunc(s.renaming(n), isWord)...)
	}
	for _, f := range fields {
		dir := f.Of(&n.in)
		if isData := dir == &n.in.DataDir || dir == &n.in.WALDir; isData && !n.Spec.IsSet(f.Variable) {
			parent, name := path.Split(*dir)
			*dir = parent + names.apply(name)
		}
	}
}

// votesOn returns the value of a field that each sibling suggests for a host. One that the inventory sets
// for the sibling is not passed on.
func (n *node) votesOn(f Field, siblings []*node) (votes []string) {
	for _, s := range siblings {
		value := *f.Of(&s.in)
		isFromVariable := s.Spec.IsSet(f.Variable) && value == *f.Of(&s.Declared)
		if isFromVariable && !n.isAnyHost() {
			continue
		}
		hasItToo := func(other *node) bool { return other != s && *f.Of(&other.in) == value }
		if !slices.ContainsFunc(siblings, hasItToo) {
			value = s.renaming(n).apply(value)
		}
		votes = append(votes, value)
	}
	return votes
}

// usualTemplate returns the most frequent version of each file. A file that few members have is an exception.
func (n *node) usualTemplate(models []*node) Template {
	var templates []Template
	var units []string
	var files []File
	for _, s := range models {
		t := s.templateFor(n, models)
		templates = append(templates, t)
		units = append(units, string(t.Unit.Content))
		files = append(files, t.Files...)
	}
	usual := templates[slices.Index(units, mostFrequent(units))]
	usual.Files = nil
	for _, f := range files {
		versions := versionsOf(f.Path, templates)
		isNeeded := 2*len(versions) > len(templates) || f.Path == n.in.Conf
		if _, isAdded := usual.File(f.Path); isNeeded && !isAdded {
			f.Content = []byte(mostFrequent(versions))
			usual.Files = append(usual.Files, f)
		}
	}
	return usual
}

func versionsOf(file string, templates []Template) (contents []string) {
	for _, t := range templates {
		if f, exists := t.File(file); exists {
			contents = append(contents, string(f.Content))
		}
	}
	return contents
}

// templateFor returns a member's files for another host.
func (n *node) templateFor(to *node, models []*node) Template {
	moves := substitution{
		{n.in.JoinDropInDir(), to.in.JoinDropInDir()},
		{"User=" + n.in.User, "User=" + to.in.User},
		{"Group=" + n.in.User, "Group=" + to.in.User},
	}
	for _, f := range fields {
		if from, target := *f.Of(&n.in), *f.Of(&to.in); path.IsAbs(from) {
			moves = append(moves, [2]string{from, target})
		}
	}
	shared := func(text string) bool {
		return slices.ContainsFunc(models, func(o *node) bool {
			has := func(f File) bool { return f.Path == text || bytes.Contains(f.Content, []byte(text)) }
			return o != n && (has(o.in.Template.Unit) || slices.ContainsFunc(o.in.Template.Files, has))
		})
	}
	t := n.in.Template.rewritten(shared, n.renaming(to), moves)
	t.Unit.Path = to.in.UnitPath()
	if to.in.Unit != n.in.Unit || len(to.Reading.OtherMembers) > 0 {
		t.Unit.Content = aliasLine.ReplaceAll(t.Unit.Content, nil)
	}
	return t
}

// aliasLine matches a second name of a unit. systemd does not enable a copy while the original has that name.
var aliasLine = regexp.MustCompile(`(?m)^[ \t]*Alias[ \t]*=.*\n?`)

// rewritten applies moves to all paths and lines, and names to those that are not shared:
// a line that two members have alike is not about either of them.
func (t Template) rewritten(shared func(string) bool, names, moves substitution) Template {
	both := slices.Concat(moves, names)
	rewrite := func(text string) string {
		changed := both.apply(text)
		if changed != text && shared != nil && shared(text) {
			return moves.apply(text)
		}
		return changed
	}
	files := append([]File{t.Unit}, t.Files...)
	for i, f := range files {
		files[i].Path, files[i].Content = rewrite(f.Path), nil
		for line := range strings.Lines(string(f.Content)) {
			files[i].Content = append(files[i].Content, rewrite(line)...)
		}
	}
	t.Unit, t.Files = files[0], files[1:]
	return t
}

// commonWords occur in paths whatever a host is called.
var commonWords = []string{"etcd", "default", "localhost", "server", "member", "peer", "data", "local", "node", "ca"}

// renaming replaces what identifies a member by what identifies another.
func (n *node) renaming(to *node) substitution {
	if to.isAnyHost() {
		return nil
	}
	alias := to.Spec.Name
	if isIP(alias) && !isIP(n.Spec.Name) {
		alias = cmp.Or(to.shortHostname(), alias)
	}
	all := substitution{
		{n.peerAddress(), to.peerAddress()},
		{parseEndpoint(n.Declared.PeerURL).host, parseEndpoint(to.Declared.PeerURL).host},
		{n.Spec.Name, alias},
		{n.in.Name, to.in.Name},
		{n.hostname(), to.hostname()},
		{n.shortHostname(), to.shortHostname()},
	}
	return slices.DeleteFunc(all, func(pair [2]string) bool { return slices.Contains(commonWords, pair[0]) })
}

// A substitution is pairs of a word and its replacement.
type substitution [][2]string

// apply replaces words wherever no letter or digit is next to them.
func (s substitution) apply(text string) string {
	mayApply := func(pair [2]string) bool { return pair[0] != pair[1] && strings.Contains(text, pair[0]) }
	if !slices.ContainsFunc(s, mayApply) {
		return text
	}
	var b strings.Builder
	for i := 0; i < len(text); {
		word, replacement := s.wordAt(text, i)
		if word == "" {
			word, replacement = text[i:i+1], text[i:i+1]
		}
		b.WriteString(replacement)
		i += len(word)
	}
	return b.String()
}

// wordAt returns the word that begins at an offset, if any. The longest wins, and then the first.
func (s substitution) wordAt(text string, at int) (word, replacement string) {
	if isAlphanumericAt(text, at-1) {
		return "", ""
	}
	for _, pair := range s {
		from, to := pair[0], pair[1]
		isHere := strings.HasPrefix(text[at:], from) && !isAlphanumericAt(text, at+len(from))
		if isHere && to != "" && len(from) > len(word) {
			word, replacement = from, to
		}
	}
	return word, replacement
}

func isAlphanumericAt(text string, i int) bool {
	return i >= 0 && i < len(text) && (unicode.IsLetter(rune(text[i])) || unicode.IsDigit(rune(text[i])))
}

// ReplaceWord replaces a word wherever no letter or digit is next to it.
func ReplaceWord(text, word, with string) string { return substitution{{word, with}}.apply(text) }
