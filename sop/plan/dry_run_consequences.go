package plan

import (
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Consequences is Summary without the stages and the result: the warnings, what restarts, and what that means for
// PostgreSQL.
func (p Plan) Consequences(v view.View) string {
	var b strings.Builder
	for _, note := range p.noteLines(nil) {
		b.WriteString(textfmt.WrapText("", "  ", textfmt.Plain(note, false)))
	}
	return b.String() + strings.TrimSuffix(Outlook{}.text(v, markSteps(p, v), nil), resultText(nil))
}
