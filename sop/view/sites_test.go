package view_test

import (
	"errors"
	"maps"
	"testing"
	"time"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/copies"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	. "github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/view"
)

// This file has what several tables use. Most rows are about the host C.

const database = DataDir + "/member/snap/db"

// onC begins a table of a query about C.
func onC[T any](t *testing.T, query func(view.View, string) T) Row[T] {
	return Rows(t, func(v view.View) T { return query(v, C) })
}

// stateOfC begins a table of a method of MemberState.
func stateOfC(t *testing.T, is func(view.MemberState, view.View) bool) Row[bool] {
	return RowsOn(t, C, func(v view.View, s view.MemberState) bool { return is(s, v) })
}

// saysOfC begins a table of a finding about C. A row wants a part of its text, or "" for none.
func saysOfC(t *testing.T, find func(view.View, string) string) Row[string] {
	return ErrorRows(t, func(v view.View) error {
		if text := find(v, C); text != "" {
			return errors.New(text)
		}
		return nil
	})
}

// counts begins a table of how many items a query returns.
func counts[T any](t *testing.T, query func(view.View) []T) Row[int] {
	return Rows(t, func(v view.View) int { return len(query(v)) })
}

func hasFile(name string, f host.File) func(*Node) { return func(n *Node) { n.Facts.Files[name] = f } }
func hasText(name, text string) func(*Node)        { return hasFile(name, TextFile(text)) }
func hasDir(name string, d host.Dir) func(*Node)   { return func(n *Node) { n.Facts.Dirs[name] = d } }
func hasDataOf(id uint64) func(*Node)              { return func(n *Node) { n.SetData(ClusterID, id) } }
func answersAs(id uint64) func(*Node)              { return func(n *Node) { n.Look.MemberID = id } }
func hasVar(name, value string) func(*Node)        { return func(n *Node) { n.Spec.Vars[name] = value } }
func advertises(urls ...string) func(*Node)        { return func(n *Node) { n.Entry.ClientURLs = urls } }

func hasProcess(p host.Process) func(*Node) {
	return func(n *Node) { n.Facts.Processes[member.Program] = []host.Process{p} }
}

func hasBinary(version string) func(*Node) {
	return func(n *Node) { n.Facts.Etcd = host.Binary{Path: n.Installation.Binary, Version: version} }
}

// runsAsConfigured shows that the process has the settings so far.
func runsAsConfigured(n *Node) {
	n.Installation.Running = &settings.Config{Values: maps.Clone(n.Installation.Next.Values)}
}

func runsWithDefaults(n *Node)   { n.Installation.Running = &settings.Config{} }
func brokenConfig(n *Node)       { n.Installation.Problem = errors.New("not valid YAML") }
func editedConfig(n *Node)       { n.Facts.Files[config.ConfPath] = host.File{Exists: true, Changed: Now()} }
func noSurvey(v *view.View)      { v.Survey = nil }
func intact(*copies.Copy)        {}
func finished(r *view.Restoring) { r.Done = true }

func removedAgo(d time.Duration, name string) Change {
	return func(v *view.View) {
		v.Admin.Removed = view.MergeFacts(v.Admin.Removed, map[string]time.Time{name: Now().Add(-d)})
	}
}

func addedAgo(d time.Duration, name string) Change {
	return func(v *view.View) { v.Admin.Added = map[string]time.Time{name: Now().Add(-d)} }
}

// alsoAnswersAt repeats the answer of C at another URL.
func alsoAnswersAt(url string) Change {
	return func(v *view.View) {
		second := view.ReportOn(*v, C)
		second.Endpoint = url
		v.Looks = append(v.Looks, second)
	}
}
