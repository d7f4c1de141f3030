package judge

import (
	"context"
	"path"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/scenarios/judge/rules"
	"github.com/etcdrill/etcdrill/sop/host"
)

func startsAtBoot(ctx context.Context, ev *Evidence) error {
	for _, name := range ev.Members {
		setting, err := readBootSetting(ctx, name, ev.Rig.UnitOn(name), ev.Rig.Backend.Host(name).Look)
		if err != nil {
			return err
		}
		if err := rules.StartsAtBoot(setting); err != nil {
			return err
		}
	}
	return nil
}

type lookFunc func(context.Context, host.Question) (host.Facts, error)

func readBootSetting(ctx context.Context, name, unit string, look lookFunc) (rules.BootSetting, error) {
	wants := "/etc/systemd/system/*.wants/" + unit
	requires := "/etc/systemd/system/*.requires/" + unit
	facts, err := look(ctx, host.Question{Units: []string{unit}, Globs: []string{wants, requires}})
	b := rules.BootSetting{Host: name, Unit: unit, State: facts.Units[unit].Enabled}
	for _, link := range slices.Concat(facts.Globs[wants], facts.Globs[requires]) {
		dir := path.Base(path.Dir(link))
		b.WantedBy = append(b.WantedBy, strings.TrimSuffix(dir, path.Ext(dir)))
	}
	if len(b.WantedBy) == 0 || slices.ContainsFunc(b.WantedBy, rules.IsBootTarget) {
		return b, err
	}
	facts, err = look(ctx, host.Question{Units: b.WantedBy})
	for _, other := range b.WantedBy {
		if facts.Units[other].Load == "not-found" {
			b.NotFound = append(b.NotFound, other)
		}
	}
	return b, err
}
