// Package metrics writes the status of a cluster in Prometheus's text format, for node_exporter's textfile collector.
//
// It only formats what it is given. A value that is not known is left out, and is never written as zero.
package metrics

import (
	"fmt"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/status/report"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A File collects the metrics of one check.
type File struct {
	registry *prometheus.Registry
	site     prometheus.Labels
	success  prometheus.Gauge
}

// New returns the metrics of a check that has not produced a report yet. The inventory and the group label each
// metric, so that one admin host can check several clusters.
func New(inventory, group string, now time.Time) *File {
	f := &File{registry: prometheus.NewRegistry(), site: prometheus.Labels{"inventory": label(inventory), "group": label(group)}}
	f.gauge("check_timestamp_seconds", "When status ran.").Set(seconds(now))
	f.success = f.gauge("check_success", "1 if status produced a report, even one of an unreachable cluster.")
	return f
}

// Write replaces a file atomically.
func (f *File) Write(path string) error {
	if err := prometheus.WriteToTextfile(path, f.registry); err != nil {
		return fmt.Errorf("write the metrics to %s: %w", path, err)
	}
	return nil
}

// AddBackups adds the times of the cluster's newest backup and of its newest proven one. Either may be nil.
func (f *File) AddBackups(newest, proven *view.Saved) {
	f.gauge("last_backup_timestamp_seconds", "When the newest backup was taken; 0 if there is none.").Set(takenAt(newest))
	f.gauge("last_proven_backup_timestamp_seconds", "When the newest backup that has passed a trial restore was taken; 0 if there is none.").
		Set(takenAt(proven))
}

// AddReport adds what status has found.
func (f *File) AddReport(r report.Report, v view.View) {
	f.success.Set(1)
	findings := f.gauges("findings", "The diagnoses that status reports.", "id", "severity")
	for _, d := range r.Diagnoses {
		findings.WithLabelValues(d.ID, string(d.Severity)).Inc()
	}
	f.gauge("needs_action", "1 if status -check would fail.").Set(oneIf(r.NeedsAction()))
	f.gauge("skipped_checks", "How many things status could not check.").Set(float64(len(r.Unknown)))
	f.gauge("unfinished_runs", "The commands and runbooks that have begun on this admin host, and have not ended.").
		Set(float64(unfinishedRuns(v.Admin)))
	f.addVoters(r)
	f.addCertificates(v)
	f.addPostgres(r, v)
}

func (f *File) addVoters(r report.Report) {
	f.gauge("quorum", "1 if a quorum was seen.").Set(oneIf(r.Quorum))
	if r.Voters == 0 {
		return
	}
	f.gauge("voters", "The voters in the member list.").Set(float64(r.Voters))
	f.gauge("alive_voters", "The voters that serve.").Set(float64(r.Alive))
	f.gauge("spare_voters", "How many more voters may fail; negative without a quorum.").Set(float64(r.Spare))
}

func (f *File) addCertificates(v view.View) {
	expiry := f.gauges("certificate_expiry_timestamp_seconds", "When a certificate expires. The admin host's have no host.", "host", "file")
	add := func(host, file string, pem []byte) {
		if ends := pki.NotAfter(pem); !ends.IsZero() {
			expiry.WithLabelValues(label(host), label(file)).Set(seconds(ends))
		}
	}
	add("", v.Admin.PKIDir.CACertPath(), v.Admin.Signer)
	add("", v.Admin.Own.Files.Cert, v.Admin.Own.Cert)
	for _, h := range v.Wanted.Hosts {
		for _, pair := range view.ConfiguredPairs(v, h.Name) {
			add(h.Name, pair.Cert, pair.CertOnHost(v))
		}
	}
}

func (f *File) addPostgres(r report.Report, v view.View) {
	fences := f.gauges("postgres_fences", "The PostgreSQL instances on a host that etcdrill keeps from being promoted.", "host")
	for _, i := range recovery.FencedInstances(v) {
		fences.WithLabelValues(label(i.Host)).Inc()
	}
	for _, name := range recovery.BlockedHosts(view.Blocks(v)) {
		fences.WithLabelValues(label(name)).Inc()
	}
	paused := f.gauges("postgres_paused", "1 if Patroni is paused, so that there is no failover.", "postgres_cluster")
	for _, p := range r.Postgres {
		if isKnown := p.Paused || len(p.Unanswered) < len(p.Hosts); isKnown {
			paused.WithLabelValues(label(p.Name)).Set(oneIf(p.Paused))
		}
	}
}

func unfinishedRuns(a view.AdminView) int {
	n := len(a.UnfinishedRunbooks)
	if a.UnfinishedRun.Procedure != "" {
		n++
	}
	if a.Restoring != nil && !a.Restoring.Done {
		n++
	}
	return n
}

func (f *File) gauge(name, help string) prometheus.Gauge {
	return f.gauges(name, help).WithLabelValues()
}

func (f *File) gauges(name, help string, labels ...string) *prometheus.GaugeVec {
	g := prometheus.NewGaugeVec(prometheus.GaugeOpts{Namespace: "etcdrill", Name: name, Help: help, ConstLabels: f.site}, labels)
	f.registry.MustRegister(g)
	return g
}

// label replaces what Prometheus rejects. A path may have any bytes.
func label(value string) string { return strings.ToValidUTF8(value, "?") }

func takenAt(saved *view.Saved) float64 {
	if saved == nil {
		return 0
	}
	return seconds(saved.Taken)
}

func seconds(t time.Time) float64 { return float64(t.Unix()) }

func oneIf(condition bool) float64 {
	if condition {
		return 1
	}
	return 0
}
