package clients

import (
	"cmp"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/host"
)

// RunsIn returns the unit whose stop ends the client. That may be a supervisor's.
func (c Client) RunsIn(facts host.Facts) string { return cmp.Or(c.Unit, c.process(facts).Unit) }

// RequiredUnits returns the units without which the client's unit cannot start, as far as the facts show.
func (c Client) RequiredUnits(facts host.Facts) []string {
	units := []string{c.Unit}
	for i := 0; i < len(units); i++ {
		units = textfmt.AppendNew(units, facts.Units[units[i]].Requires...)
	}
	return units[1:]
}
