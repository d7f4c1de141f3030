package textfmt

import (
	"regexp"
	"strings"
)

// sentenceEnd matches a full stop and the space after it. The dots in paths and addresses have none.
var sentenceEnd = regexp.MustCompile(`\.\s+`)

// Said is the set of sentences that an output has printed. A renderer passes its prose through it,
// so that no sentence is printed twice. The zero value is ready for use.
type Said struct{ sentences map[string]bool }

// Fresh returns a text without the sentences that were said before, and records the others.
func (s *Said) Fresh(text string) string {
	if s.sentences == nil {
		s.sentences = map[string]bool{}
	}
	var b strings.Builder
	for _, sentence := range Sentences(text) {
		key := strings.ToLower(strings.TrimSuffix(strings.Join(strings.Fields(sentence), " "), "."))
		if !s.sentences[key] {
			s.sentences[key] = true
			b.WriteString(sentence)
		}
	}
	return strings.TrimRight(b.String(), " ")
}

// Sentences returns the sentences of a text, each with the space that follows it.
func Sentences(text string) (sentences []string) {
	from := 0
	for _, end := range sentenceEnd.FindAllStringIndex(text, -1) {
		sentences = append(sentences, text[from:end[1]])
		from = end[1]
	}
	return append(sentences, text[from:])
}
