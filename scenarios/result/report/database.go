package report

import "fmt"

// A Database is what happened to PostgreSQL during a run.
type Database struct {
	Span            // the time for which it was observed
	Sentence        string
	Primaries, VIPs []Tenure
	Pauses          []Span // without an acknowledged insert
	NoVIP           bool
}

// A Tenure is a period in which an instance was the primary, or had the virtual IP.
type Tenure struct {
	Span
	Instance string
}

// databaseLanes draws the primary, the virtual IP and the SQL writes.
func (a axis) databaseLanes(d *Database) []lane {
	if d == nil {
		return nil
	}
	tenures := func(name, none string, all []Tenure) lane {
		l, covered := lane{Name: name}, d.From
		for _, t := range append(all[:len(all):len(all)], Tenure{Span: Span{d.To, d.To}}) {
			// The observations start and end at slightly different times.
			if gap := t.From.Sub(covered); gap > d.To.Sub(d.From)/200 || gap > 0 && covered != d.From && t.Instance != "" {
				l.Bars = append(l.Bars, a.bars(Span{covered, t.From}, "fault", none, none)...)
			}
			if t.Instance != "" {
				l.Bars = append(l.Bars, a.bars(t.Span, "leader", t.Instance, name+": "+t.Instance)...)
			}
			if t.To.After(covered) {
				covered = t.To
			}
		}
		return l
	}
	writes := lane{Name: "SQL writes", Bars: a.bars(d.Span, "leader", "acknowledged", "SQL clients write to the primary")}
	for _, p := range d.Pauses {
		text := fmt.Sprintf("none for %.1f s", p.To.Sub(p.From).Seconds())
		writes.Bars = append(writes.Bars, a.bars(p, "fault", text, "SQL writes: "+text)...)
	}
	primary := tenures("PostgreSQL primary", "no primary", d.Primaries)
	if d.NoVIP {
		return []lane{primary, writes}
	}
	return []lane{primary, tenures("Virtual IP", "on no host", d.VIPs), writes}
}
