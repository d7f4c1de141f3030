package report

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/lab/workload"
)

// The grid of a chart. Operations that fall into one cell are drawn as one dot.
const (
	gridColumns = 600
	gridRows    = 80
)

// A chart is a lane with a vertical axis.
type chart struct {
	Name, Unit, Class string
	Series            []series
	Ticks             []tick // from the bottom
}

// A series is an SVG path on the grid.
type series struct{ Class, Path string }

func (a axis) charts(h *workload.History) []chart {
	if h == nil || len(h.Ops) == 0 {
		return nil
	}
	failed := func(o *workload.Op) bool { return o.Outcome != workload.OK }
	return []chart{
		a.rate(h, chart{Name: "Throughput", Unit: "writes/s", Class: "writes"}, (*workload.Op).Acked),
		a.latency(h),
		a.rate(h, chart{Name: "Client errors", Unit: "errors/s", Class: "errors"}, failed),
	}
}

// rate charts how many of some operations ended per second.
func (a axis) rate(h *workload.History, c chart, counts func(*workload.Op) bool) chart {
	// Enough operations in each bucket that chance does not look like a pause.
	buckets := min(max(h.Acked()/8, 40), 200)
	count := make([]float64, buckets)
	for i := range h.Ops {
		if o := &h.Ops[i]; counts(o) {
			count[a.cell(h.Base.Add(o.Return), buckets)]++
		}
	}
	perSecond := float64(buckets) / a.length().Seconds()
	top := roundUp(max(slices.Max(count)*perSecond, 1))
	var path strings.Builder
	fmt.Fprintf(&path, "M0 %d", gridRows)
	for i, n := range count {
		fmt.Fprintf(&path, "V%.1fH%.1f", gridRows*(1-n*perSecond/top), float64((i+1)*gridColumns)/float64(buckets))
	}
	fmt.Fprintf(&path, "V%dZ", gridRows)
	c.Series = []series{{"area", path.String()}}
	c.Ticks = []tick{{100, fmt.Sprint(top)}}
	if c.Class == "writes" {
		c.Ticks = append(c.Ticks, tick{50, fmt.Sprint(top / 2)})
	}
	return c
}

// latency plots each operation at the time of its call, on a logarithmic scale.
func (a axis) latency(h *workload.History) chart {
	log := func(o *workload.Op) float64 { return math.Log10(max(o.Return-o.Call, 100*time.Microsecond).Seconds()) }
	low, high := math.Inf(1), math.Inf(-1)
	for i := range h.Ops {
		l := log(&h.Ops[i])
		low, high = min(low, math.Floor(l)), max(high, math.Floor(l)+1)
	}
	var dots [workload.Unknown + 1][gridColumns][gridRows]bool
	for i := range h.Ops {
		o := &h.Ops[i]
		dots[o.Outcome][a.cell(h.Base.Add(o.Call), gridColumns)][int(gridRows*(log(o)-low)/(high-low))] = true
	}
	c := chart{Name: "Latency", Unit: "each request", Class: "latency"}
	for _, outcome := range []workload.Outcome{workload.OK, workload.Unknown, workload.Fail} {
		var path strings.Builder
		for x := range gridColumns {
			for y := range gridRows {
				if dots[outcome][x][y] {
					fmt.Fprintf(&path, "M%d %dh0", x, gridRows-1-y)
				}
			}
		}
		c.Series = append(c.Series, series{"dots op-" + outcome.String(), path.String()})
	}
	for e := low + 1; e <= high; e++ {
		c.Ticks = append(c.Ticks, tick{round(100 * (e - low) / (high - low)), milliseconds(1000 * math.Pow(10, e))})
	}
	return c
}

// cell is which of n equal parts of the axis a time lies in.
func (a axis) cell(t time.Time, n int) int { return min(int(a.percent(t)*float64(n)/100), n-1) }

// A clientError is the first of some nearly equal errors, and how often clients got them.
type clientError struct {
	Text        string
	Count       int
	First, Last string
}

// clientErrors gives the most frequent errors.
func (a axis) clientErrors(h *workload.History) []clientError {
	if h == nil {
		return nil
	}
	byKind, kinds := map[string]clientError{}, map[string]string{}
	for i := range h.Ops {
		o := &h.Ops[i]
		if o.Outcome == workload.OK {
			continue
		}
		at, text := a.clock(h.Base.Add(o.Return)), clip(cmp.Or(o.Error, "no reply"))
		kind, known := kinds[text]
		if !known {
			kind = kindOf(text)
			kinds[text] = kind
		}
		e := byKind[kind]
		byKind[kind] = clientError{cmp.Or(e.Text, text), e.Count + 1, cmp.Or(e.First, at), at}
	}
	all := slices.SortedFunc(maps.Values(byKind), func(a, b clientError) int {
		return cmp.Or(b.Count-a.Count, strings.Compare(a.Text, b.Text))
	})
	return all[:min(len(all), 10)]
}
