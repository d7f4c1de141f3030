package plan

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/view"
)

// TagPatroni writes the tag of a fence into Patroni's file, or removes it, and signals Patroni to read that file.
// It is one action, because only the record that it writes last shows that the signal was sent.
type TagPatroni struct {
	Host, File string // File is Patroni's configuration
	By         string // see view.Fence
	Remove     bool
}

func (a TagPatroni) String() string {
	if a.Remove {
		return "remove the tag nofailover from " + a.File + " on " + a.Host + ", and reload Patroni"
	}
	return "add the tag nofailover to " + a.File + " on " + a.Host + ", and reload Patroni"
}

// ByHand implements Act.
func (a TagPatroni) ByHand(v view.View) []string {
	edit := "   # under tags, set nofailover: true"
	if a.Remove {
		edit = "   # undo the lines with the comment \"etcdrill fence\""
	}
	i, _ := a.instance(v) // the commands are only shown
	return []string{
		CommandOnHost(v, a.Host, "vi "+a.File) + edit,
		CommandOnHost(v, a.Host, host.Systemctl{Verb: host.Hangup, Unit: i.Unit}.Commands()[0]),
	}
}

// Effects implements Act.
func (a TagPatroni) Effects(view.View) []Effect {
	return []Effect{WritesFile{Host: a.Host, Path: a.File, Role: RecordFile, IsSecret: true}, ReloadsPatroni{Host: a.Host}}
}

func (a TagPatroni) traits() ActionTraits {
	return TellPatroni{a.Host}.traits()
}

func (a TagPatroni) instance(v view.View) (clients.PatroniInstance, error) {
	all := v.HostOrZero(a.Host).PatroniInstances()
	at := slices.IndexFunc(all, func(i clients.PatroniInstance) bool { return i.Path == a.File })
	if at < 0 {
		return clients.PatroniInstance{}, fmt.Errorf("no Patroni on %s is known to read %s", a.Host, a.File)
	}
	return all[at], nil
}

// HostActs returns what the host has to do, in order. After any of those, the record covers all that was changed.
func (a TagPatroni) HostActs(v view.View) (acts []host.Act, err error) {
	i, err := a.instance(v)
	if err != nil {
		return nil, err
	}
	h := v.HostOrZero(a.Host)
	fence := view.FenceOf(h, i.Unit)
	fence.By = cmp.Or(fence.By, a.By)
	fence.Tagged = !a.Remove
	fence.SignaledPID = 0
	writes, err := a.writes(i, h.Facts)
	if err != nil {
		return nil, err
	}
	if len(writes) > 0 {
		fence.AddedTag = !a.Remove
	}
	pid := h.Facts.Units[i.Unit].PID
	isSignaled := pid != 0 && !i.RunsBelowScript(h.Facts)
	if _, err := view.InstanceStatus(v, h, i); isSignaled && err != nil {
		fence.Units = textfmt.AppendNew(fence.Units, i.Unit)
	}
	if fence.Tagged {
		acts = append(acts, FenceRecord(i.Unit, fence))
	}
	for _, w := range writes {
		acts = append(acts, w)
	}
	if isSignaled {
		acts = append(acts, host.Systemctl{Verb: host.Hangup, Unit: i.Unit})
		if fence.Tagged {
			fence.SignaledPID = pid
		}
	}
	return append(acts, FenceRecord(i.Unit, fence)), nil
}

func (a TagPatroni) writes(i clients.PatroniInstance, facts host.Facts) ([]host.WriteFile, error) {
	switch {
	case a.Remove:
		return i.WithoutFenceTag(facts)
	case i.NoFailover: // it only has to be loaded
		return nil, nil
	}
	write, err := i.WithFenceTag(facts)
	return []host.WriteFile{write}, err
}

// FenceRecord returns the write of the record of a fence.
func FenceRecord(unit string, f view.Fence) host.WriteFile {
	return host.WriteFile{Path: view.FenceRecordPath(unit), Content: f.Record(), Owner: "root", Group: "root", Mode: 0o644}
}
