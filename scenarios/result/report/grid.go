package report

import "io"

// A Grid is the report of a search for faults: moments by faults.
type Grid struct {
	Name, Verdict, Sentence string
	Coverage                []string // what was not tried
	Findings                []GridNote
	Columns                 []string
	Rows                    []GridRow
	Pairs                   []GridNote // the runs with several faults
}

// A GridRow is a moment, with a cell for each column.
type GridRow struct {
	Moment string
	Cells  []GridCell
}

// A GridCell is a run. It is zero for a fault that does not apply.
type GridCell struct {
	Status, Reason string
	Link           string // relative URL of its report; empty if there is none
}

// A GridNote is a run that is listed with its faults.
type GridNote struct {
	GridCell
	Faults string
	File   string // the scenario file that reproduces it, beside the page
}

// WriteHTML writes the page.
func (g Grid) WriteHTML(w io.Writer) error { return render(w, "grid.html", g) }
