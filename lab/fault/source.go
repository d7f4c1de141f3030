package fault

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/lab/embedded/netswitch"
)

// The Source methods format faults as Go source, for printing scenarios.

func (r Role) source() string {
	if slices.Contains(Roles(), r) {
		if r == Admin {
			return "fault.Admin"
		}
		return "fault." + strings.ToUpper(string(r[:1])) + string(r[1:])
	}
	return fmt.Sprintf("%q", string(r))
}

// DurationSource formats a duration as Go source, for example "1500 * time.Millisecond". It
// uses the largest unit, up to a second, that divides d evenly.
func DurationSource(d time.Duration) string {
	for _, unit := range []struct {
		of   time.Duration
		name string
	}{{time.Second, "Second"}, {time.Millisecond, "Millisecond"}, {time.Microsecond, "Microsecond"}} {
		if d%unit.of == 0 {
			return fmt.Sprintf("%d * time.%s", d/unit.of, unit.name)
		}
	}
	return fmt.Sprintf("%d * time.Nanosecond", d)
}

// ruleSource formats a rule as Go source, omitting zero fields.
func ruleSource(r netswitch.Rule) string {
	var fields []string
	for _, f := range []struct {
		on    bool
		name  string
		value any
	}{
		{r.Cut, "Cut", r.Cut},
		{r.Delay != 0, "Delay", DurationSource(r.Delay)}, {r.Jitter != 0, "Jitter", DurationSource(r.Jitter)},
		{r.Loss != 0, "Loss", r.Loss}, {r.Duplicate != 0, "Duplicate", r.Duplicate}, {r.Reorder != 0, "Reorder", r.Reorder},
		{r.Rate != 0, "Rate", r.Rate}, {len(r.Ports) > 0, "Ports", fmt.Sprintf("%#v", r.Ports)},
	} {
		if f.on {
			fields = append(fields, fmt.Sprintf("%s: %v", f.name, f.value))
		}
	}
	return "netswitch.Rule{" + strings.Join(fields, ", ") + "}"
}

func (k kill) Source() string {
	if k.down {
		return fmt.Sprintf("fault.Crash(%s)", k.who.source())
	}
	return fmt.Sprintf("fault.Kill(%s)", k.who.source())
}

func (p pause) Source() string    { return fmt.Sprintf("fault.Pause(%s)", p.who.source()) }
func (p powerOff) Source() string { return fmt.Sprintf("fault.PowerOff(%s)", p.who.source()) }
func (c cycle) Source() string    { return fmt.Sprintf("fault.PowerCycle(%s)", c.off.who.source()) }

func (c crashAt) Source() string {
	return fmt.Sprintf("fault.CrashAt(%s, %q)", c.who.source(), string(c.point))
}

func (w waitAt) Source() string {
	return fmt.Sprintf("fault.WaitAt(%s, %q, %s)", w.who.source(), string(w.point), DurationSource(w.d))
}

func (v visit) Source() string {
	return fmt.Sprintf("fault.Visit(%s, %s)", v.off.who.source(), DurationSource(v.d))
}

func (o operator) Source() string { return o.source }

func (l links) Source() string {
	switch l.kind {
	case "cut":
		if len(l.rule.Ports) == 0 {
			return fmt.Sprintf("fault.Cut(%s, %s)", l.from.source(), l.to.source())
		}
	case "one-way cut":
		return fmt.Sprintf("fault.CutOneWay(%s, %s)", l.from.source(), l.to.source())
	case "isolation":
		return fmt.Sprintf("fault.Isolate(%s)", l.from.source())
	case "firewall":
		return fmt.Sprintf("fault.Firewall(%s, %d)", l.from.source(), l.rule.Ports[0])
	}
	return fmt.Sprintf("fault.Degrade(%s, %s, %s)", l.from.source(), l.to.source(), ruleSource(l.rule))
}

func (s shape) Source() string {
	if s.kind == "ring" {
		return "fault.Ring()"
	}
	return "fault.Bridge()"
}

func (d damage) Source() string {
	verb, file := "Flip", "fault.WAL"
	if d.how == "truncate" {
		verb = "Truncate"
	}
	if d.file == Backend {
		file = "fault.Backend"
	}
	return fmt.Sprintf("fault.%s(%s, %s)", verb, d.who.source(), file)
}

func (i image) Source() string {
	if i.back {
		return fmt.Sprintf("fault.RestoreImage(%s)", i.who.source())
	}
	return fmt.Sprintf("fault.TakeImage(%s)", i.who.source())
}

func (s stale) Source() string {
	return fmt.Sprintf("fault.Stale(%s, %s)", s.who.source(), s.from.source())
}
func (c corrupt) Source() string { return fmt.Sprintf("fault.Corrupt(%s)", c.who.source()) }
func (r revive) Source() string  { return fmt.Sprintf("fault.Revive(%s)", r.who.source()) }
func (f foreign) Source() string { return fmt.Sprintf("fault.Foreign(%s)", f.who.source()) }
func (e edit) Source() string {
	return fmt.Sprintf("fault.Edit(%s, %q, %q, %q)", e.who.source(), e.path, e.old, e.new)
}
func (unseat) Source() string       { return "fault.Unseat()" }
func (l lead) Source() string       { return fmt.Sprintf("fault.Lead(%s)", l.who.source()) }
func (compaction) Source() string   { return "fault.Compact()" }
func (w waste) Source() string      { return fmt.Sprintf("fault.Waste(%d)", w.mebibytes) }
func (fillQuota) Source() string    { return "fault.FillQuota()" }
func (emptyQuota) Source() string   { return "fault.EmptyQuota()" }
func (awaitedAlarm) Source() string { return "fault.AwaitAlarm()" }
func (s smallQuota) Source() string {
	return fmt.Sprintf("fault.SmallQuota(%s, %d)", s.who.source(), s.bytes)
}

func (a ailing) Source() string {
	if a.fault.Full {
		return fmt.Sprintf("fault.DiskFull(%s)", a.who.source())
	}
	return fmt.Sprintf("fault.SlowSync(%s, %s)", a.who.source(), DurationSource(a.fault.SyncDelay))
}
func (p powerLoss) Source() string { return fmt.Sprintf("fault.PowerLoss(%s)", p.off.who.source()) }

func (t trust) Source() string {
	if t.kind == "wrong CA" {
		return fmt.Sprintf("fault.WrongCA(%s)", t.who.source())
	}
	return fmt.Sprintf("fault.Expired(%s)", t.who.source())
}

func (c clock) Source() string {
	return fmt.Sprintf("fault.ClockOff(%s, %s)", c.who.source(), DurationSource(c.offset))
}
func (b beside) Source() string { return b.source }
func (auth) Source() string     { return "fault.EnableAuth()" }
