package file

import (
	"cmp"
	"context"
	"strconv"

	"go.yaml.in/yaml/v3"

	"github.com/etcdrill/etcdrill/lab/container/postgres"
	"github.com/etcdrill/etcdrill/scenarios/judge/rules"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
)

// postgres reads true, false, or a mapping with Patroni's settings.
func (f *reader) postgres(n *yaml.Node) {
	settings := postgres.DefaultSettings()
	if on, ok := asBoolean(n); ok {
		if on {
			f.sc.Start.Postgres = &settings
		}
		return
	}
	f.sc.Start.Postgres = &settings
	if n.Kind != yaml.MappingNode {
		f.fail(n, "expected true, false, or Patroni's settings, such as {ttl: 30, failsafe_mode: false}")
		return
	}
	keys, errs := yamlKeys{}, len(f.errs)
	for _, name := range postgres.SettingNames() {
		keys[name] = func(n *yaml.Node) {
			value := unquoted(n).Value
			if on, ok := asBoolean(n); ok {
				value = strconv.FormatBool(on)
			}
			if err := settings.Set(name, value); err != nil {
				f.fail(n, "%v", err)
			}
		}
	}
	f.mapping(n, keys)
	if err := settings.Check(); err != nil && len(f.errs) == errs {
		f.fail(n, "%v", err)
	}
}

func (f *reader) maxSQLGap(n *yaml.Node) {
	f.sc.PostgresLimits.MaxGap = f.duration(n, "max-sql-gap", "10s or 500ms")
}

// fitPostgres checks the keys that depend on postgres, and notes PostgreSQL's hosts, which
// faults may name. The commands must have been read.
func (f *reader) fitPostgres(ctx context.Context) {
	switch start := f.sc.Start; {
	case start.Postgres == nil:
		for _, key := range []string{rules.FailoversCheck, rules.DemotionsCheck, rules.SQLGapCheck} {
			if n := f.at[key]; n != nil {
				f.fail(n, "%s needs PostgreSQL; add postgres: true", key)
			}
		}
	case f.sc.Lab == rig.EmbeddedLab:
		f.fail(f.at["lab"], "PostgreSQL runs only in the container lab; remove lab or postgres")
	case start.Blank:
		f.fail(f.at["postgres"], "Patroni needs an etcd cluster, and this scenario starts without one; remove postgres")
	default:
		if start.Capture != nil && f.at["postgres"].Kind != yaml.MappingNode {
			f.sc.Start.Postgres = cmp.Or(rig.CapturedPatroni(start.Capture.Capture), start.Postgres)
		}
		if t, err := scenario.TwinOf(ctx, start); err == nil { // else read reports it
			f.postgresHosts = t.PostgresHosts(scenario.GroupOf(start))
		}
	}
}
