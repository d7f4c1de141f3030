package member

import (
	"bytes"
	"cmp"
	"path"
	"slices"
	"strings"
	"unicode"

	"github.com/etcdrill/etcdrill/sop/config"
)

// derive gives a host the most frequent installation of its siblings. Its own layout
// variables win, and those that are set only for a sibling are not passed on.
func (n *node) derive(siblings []*node) {
	siblings = slices.DeleteFunc(slices.Clone(siblings), func(s *node) bool { return s == n })
	if len(siblings) == 0 {
		return
	}
	for _, f := range fields {
		var values []string
		for _, s := range siblings {
			value := *f.Of(&s.in)
			if s.Spec.IsSet(f.Variable) && value == *f.Of(&s.Declared) && n.Spec.Name != "" {
				continue
			}
			if !slices.ContainsFunc(siblings, func(o *node) bool { return o != s && *f.Of(&o.in) == value }) {
				value = s.renaming(n).apply(value)
			}
			values = append(values, value)
		}
		if len(values) > 0 && !n.Spec.IsSet(f.Variable) {
			*f.Of(&n.in) = mostFrequent(values)
		}
	}
	if n.Spec.IsSet("etcd_conf") && !slices.ContainsFunc(siblings, func(s *node) bool { return s.in.Conf == n.in.Conf }) {
		n.in.Form = n.Declared.Form
	}
	if n.in.Form == config.Flags && path.Ext(n.in.Conf) == ".service" {
		n.in.Conf = n.in.UnitPath()
	}
	n.in.Origin = FromSibling

	models := slices.DeleteFunc(siblings, func(s *node) bool { return s.in.Form != n.in.Form || s.Reading.Template.From == "" })
	var templates []Template
	var units []string
	for _, s := range models {
		t := s.templateFor(n, models)
		templates, units = append(templates, t), append(units, string(t.Unit.Content))
	}
	if len(templates) == 0 {
		return
	}
	// A file that few members have is an exception. Of the others, the most frequent version counts.
	t := templates[slices.Index(units, mostFrequent(units))]
	t.Files = nil
	for _, candidate := range templates {
		for _, f := range candidate.Files {
			var versions []string
			for _, other := range templates {
				if same, ok := other.File(f.Path); ok {
					versions = append(versions, string(same.Content))
				}
			}
			if _, has := t.File(f.Path); !has && (2*len(versions) > len(templates) || f.Path == n.in.Conf) {
				f.Content = []byte(mostFrequent(versions))
				t.Files = append(t.Files, f)
			}
		}
	}
	n.in.Template = t
}

// templateFor returns a member's files for another host.
func (n *node) templateFor(to *node, models []*node) Template {
	moves := substitution{{n.in.JoinDropInDir(), to.in.JoinDropInDir()}, {"User=" + n.in.User, "User=" + to.in.User}, {"Group=" + n.in.User, "Group=" + to.in.User}}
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
	return t
}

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
	if to.Spec.Name == "" {
		return nil
	}
	alias := to.Spec.Name
	if isIP(alias) && !isIP(n.Spec.Name) {
		alias = cmp.Or(shortName(to.hostname()), alias)
	}
	all := substitution{
		{parseEndpoint(n.in.PeerURL).host, parseEndpoint(to.in.PeerURL).host},
		{parseEndpoint(n.Declared.PeerURL).host, parseEndpoint(to.Declared.PeerURL).host},
		{n.Spec.Name, alias}, {n.in.Name, to.in.Name}, {n.hostname(), to.hostname()}, {shortName(n.hostname()), shortName(to.hostname())},
	}
	return slices.DeleteFunc(all, func(pair [2]string) bool { return slices.Contains(commonWords, pair[0]) })
}

// A substitution is pairs of a word and its replacement.
type substitution [][2]string

// apply replaces words wherever no letter or digit is next to them. The longest word wins,
// and then the first.
func (s substitution) apply(text string) string {
	if !slices.ContainsFunc(s, func(p [2]string) bool { return p[0] != "" && p[0] != p[1] && strings.Contains(text, p[0]) }) {
		return text
	}
	inWord := func(i int) bool {
		return i >= 0 && i < len(text) && (unicode.IsLetter(rune(text[i])) || unicode.IsDigit(rune(text[i])))
	}
	var b strings.Builder
	for i := 0; i < len(text); {
		var best [2]string
		for _, p := range s {
			if len(p[0]) > len(best[0]) && p[1] != "" && strings.HasPrefix(text[i:], p[0]) && !inWord(i-1) && !inWord(i+len(p[0])) {
				best = p
			}
		}
		if best[0] == "" {
			best = [2]string{text[i : i+1], text[i : i+1]}
		}
		b.WriteString(best[1])
		i += len(best[0])
	}
	return b.String()
}

// ReplaceWord replaces a word wherever no letter or digit is next to it.
func ReplaceWord(text, word, with string) string { return substitution{{word, with}}.apply(text) }
