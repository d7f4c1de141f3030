package scenario

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

// WithFailingNegations makes a command such as "! grep -q old" fail like any other. bash -e ignores its
// failure. Each becomes "{ ! grep -q old || false; }", which has the same status and the same line numbers.
func WithFailingNegations(script string) (string, error) {
	if !strings.Contains(script, "!") {
		return script, nil
	}
	parsed, err := syntax.NewParser(syntax.Variant(syntax.LangBash)).Parse(strings.NewReader(script), "")
	if err != nil {
		return "", fmt.Errorf("cannot parse the shell command: %w; correct it, or move it into a script of its own", err)
	}
	type insertion struct {
		offset uint
		text   string
	}
	var insertions []insertion
	syntax.Walk(parsed, func(node syntax.Node) bool {
		if s, isStatement := node.(*syntax.Stmt); isStatement && isNegated(s) {
			insertions = append(insertions, insertion{s.Pos().Offset(), "{ "}, insertion{endOfCommand(s), " || false; }"})
		}
		_, isSubstitution := node.(*syntax.CmdSubst) // -e does not apply there
		return !isSubstitution
	})
	slices.SortStableFunc(insertions, func(a, b insertion) int { return cmp.Compare(a.offset, b.offset) })
	for _, in := range slices.Backward(insertions) {
		script = script[:in.offset] + in.text + script[in.offset:]
	}
	return script, nil
}

// isNegated is also true for "!(command)", which the parser takes for a pattern.
func isNegated(s *syntax.Stmt) bool {
	if call, isCall := s.Cmd.(*syntax.CallExpr); isCall && len(call.Args) > 0 {
		if pattern, isPattern := call.Args[0].Parts[0].(*syntax.ExtGlob); isPattern && pattern.Op == syntax.GlobExcept {
			return true
		}
	}
	return s.Negated
}

// endOfCommand returns the offset after a statement, without its terminator and the text of its here-documents.
func endOfCommand(s *syntax.Stmt) (end uint) {
	if pipeline, isPipeline := s.Cmd.(*syntax.BinaryCmd); isPipeline {
		end = endOfCommand(pipeline.Y)
	} else if s.Cmd != nil {
		end = s.Cmd.End().Offset()
	}
	for _, r := range s.Redirs {
		end = max(end, r.Word.End().Offset())
	}
	return end
}
