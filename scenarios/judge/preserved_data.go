package judge

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/scenarios/judge/rules"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// WriteMarker writes a marker that must be found again after the cluster is destroyed. If the cluster
// accepts no writes, the previous marker remains in effect.
func (ev *Evidence) WriteMarker(ctx context.Context) {
	dial, err := ev.Rig.Dial(embedded.Client)
	if err != nil {
		return // no cluster was ever created
	}
	value := fmt.Sprintf("mark-%d-%d", ev.Seed, time.Now().UnixNano())
	for _, h := range ev.Members {
		if ev.Rig.TryWrite(ctx, dial, h, value) == nil {
			ev.marker = value
			return
		}
	}
}

// CheckDataSetAside checks that a destroyed cluster left its data on its hosts. Each member must have
// a backend and a WAL, and the WALs of a quorum must contain the last acknowledged marker.
func (ev *Evidence) CheckDataSetAside(ctx context.Context, hosts []string) error {
	if ev.marker == "" && len(hosts) > 0 {
		ev.NoteUntested("the content of the data that was set aside: the cluster accepted no write to look for")
	}
	marked := 0
	for _, name := range hosts {
		_, spec, err := ev.Rig.InventoryHost(name)
		if err != nil {
			return err
		}
		found, err := setAsideWALContains(ctx, ev.Rig.Backend.Host(name), spec, ev.marker)
		if err != nil {
			return err
		}
		if found {
			marked++
		}
	}
	return rules.MarkerSetAside(marked, len(hosts))
}

// setAsideWALContains reports whether a member's set-aside WAL contains text. It returns an error if
// the set-aside WAL or backend is missing.
func setAsideWALContains(ctx context.Context, h host.Host, spec inventory.Host, text string) (bool, error) {
	aside := path.Join(cmp.Or(spec.DataDir, config.DefaultDataDir), host.AsidePrefix+"*", "member")
	backend, log := path.Join(aside, "snap", "db"), path.Join(aside, "wal", "*.wal")
	if spec.WALDir != "" {
		log = path.Join(config.LogIn(path.Join(spec.WALDir, host.AsidePrefix+"*")), "*.wal")
	}
	f, err := h.Look(ctx, host.Question{Globs: []string{backend, log}})
	if err != nil {
		return false, fmt.Errorf("look for the data that was set aside on %s: %w", h.Name(), err)
	}
	for _, kept := range []string{backend, log} {
		if len(f.Globs[kept]) == 0 {
			return false, fmt.Errorf("the data of the member on %s was not set aside: there is no %s", h.Name(), kept)
		}
	}
	search := finder{text: []byte(text)}
	for _, file := range f.Globs[log] {
		if err := h.Fetch(ctx, file, &search); err != nil {
			return false, fmt.Errorf("read the data that was set aside on %s: %w", h.Name(), err)
		}
	}
	return search.found, nil
}

// A finder searches the data that is written to it for a text.
type finder struct {
	text, tail []byte
	found      bool
}

// Write implements io.Writer.
func (f *finder) Write(p []byte) (int, error) {
	all := append(f.tail, p...)
	f.found = f.found || bytes.Contains(all, f.text) // an empty text always matches
	f.tail = slices.Clone(all[max(0, len(all)-len(f.text)):])
	return len(p), nil
}
