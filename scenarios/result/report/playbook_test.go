package report

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestReportOfAPlaybook(t *testing.T) {
	r := election()
	long := strings.Repeat("word ", 100) + "end"
	r.Verdict, r.Reasons, r.Incident = "violation", []string{long}, at(4)
	r.Commands[0].Script, r.Commands[0].Steps = true, []Step{
		{Span: Span{at(1), at(3)}, Title: `task "copy"`, Task: true},
		{Span: Span{at(3), at(7)}, Title: `handler "restart"`, Task: true},
	}
	page := html(t, r)
	require.Contains(t, page, "Failed: "+long+".")
	require.Contains(t, page, `It went wrong at <a href="#incident">4.00 s</a>`)
	require.Regexp(t, `(?s)<b>Tasks</b>.*"bar step"[^>]*><span>copy<.*"bar command violation"[^>]*><span>restart<`, page)

	r.Incident = time.Time{}
	page = html(t, r)
	require.Contains(t, page, "The moment that went wrong is not known")
	require.NotContains(t, page, "Operations around")
}

func TestGapOfAScriptMayOutlastIt(t *testing.T) {
	r := election()
	r.Faults, r.Commands[0].To = nil, at(5)
	require.InDelta(t, 1, r.LongestGap().Longest.Seconds(), 0.1)
	r.Commands[0].Script = true
	require.InDelta(t, 2, r.LongestGap().Longest.Seconds(), 0.1)
}
