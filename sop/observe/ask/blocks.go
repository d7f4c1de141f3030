package ask

import (
	"path"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/view"
)

// BlockQuestion asks which blocks a member's host has, and for those that an earlier answer has listed.
func BlockQuestion(h view.HostView) host.Question {
	q := host.Question{Globs: []string{view.BlockPattern}}
	for _, file := range h.Facts.Globs[view.BlockPattern] {
		q.Files = append(q.Files, file)
		q.Units = append(q.Units, path.Base(file))
	}
	return q
}
