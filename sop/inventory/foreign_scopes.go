package inventory

import (
	"path"
	"slices"
	"strings"
)

// scopePatterns parses a list of shell patterns, or a text with commas between them.
func scopePatterns(value any) (patterns []string, ok bool) {
	patterns, ok = textList(value)
	isInvalid := func(pattern string) bool {
		_, err := path.Match(pattern, "")
		return pattern == "" || err != nil
	}
	if !ok || slices.ContainsFunc(patterns, isInvalid) {
		return nil, false
	}
	return patterns, true
}

// textList parses a list, or a text with commas between its items. An item that is no text is empty.
func textList(value any) (items []string, ok bool) {
	switch value := value.(type) {
	case string:
		for item := range strings.SplitSeq(value, ",") {
			items = append(items, strings.TrimSpace(item))
		}
	case []any:
		for _, item := range value {
			text, _ := item.(string)
			items = append(items, text)
		}
	default:
		return nil, false
	}
	return items, true
}

// IsForeignScope reports whether ForeignScopes names a Patroni scope, by its name or by the prefix of its keys.
func (g *Group) IsForeignScope(name, prefix string) bool {
	return slices.ContainsFunc(g.ForeignScopes, func(pattern string) bool {
		matchesName, _ := path.Match(pattern, name) // scopePatterns has checked it
		matchesPrefix, _ := path.Match(path.Clean(pattern), path.Clean(prefix))
		return matchesName || matchesPrefix
	})
}
