package view

import (
	"fmt"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
)

// WritesCheckOf returns the result for a host, which is zero if there was nothing to compare.
func (v View) WritesCheckOf(name string) WritesCheck {
	if v.Survey == nil {
		return WritesCheck{}
	}
	return v.Survey.Writes[name]
}

// MissingWrites names the writes that the database on a host has and the cluster lacks, or returns "".
func MissingWrites(v View, name string) string {
	missing := v.WritesCheckOf(name).Missing
	if missing == 0 {
		return ""
	}
	save := callLine(v, advice.Snapshot().WithValue(advice.FlagFrom, name+":"+BackendPath(v.Spec(name).DataDir)))
	if MemberStateOn(v, name).Unit.Runs() { // silent, or in a crash loop
		save = callLine(v, advice.StopMember(name)) + save
	}
	return fmt.Sprintf("%s that the cluster lacks, in the database on %s; to save that copy first:%s", textfmt.Pluralize(missing, "write"), name, save)
}
