package view

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
	"time"
)

// stopCluster leaves a file on each member's host, and startCluster removes it. So any admin host can
// distinguish a planned outage from a failure, while etcd cannot be asked.

const stopRecordHeader = "# etcdrill stopCluster has stopped the cluster with this ID. startCluster removes this file.\n"

// StopRecordPath returns where the record of a planned stop is on a host.
func (v View) StopRecordPath(name string) string {
	return StopRecordBeside(v.LayoutOn(name).UnitPath())
}

// StopRecordBeside returns that path for a member's unit file. Every user can read that directory, unlike
// the one with etcd's configuration. systemd ignores a file with this suffix.
func StopRecordBeside(unit string) string {
	return strings.TrimSuffix(unit, ".service") + ".etcdrill-stopped"
}

// StopRecord returns the content of that record for a cluster.
func StopRecord(clusterID uint64) []byte { return []byte(stopRecordHeader + ID(clusterID) + "\n") }

// HostsWithStopRecord returns the hosts on which a planned stop of this cluster is recorded. A record
// of an earlier cluster does not count, and neither does a path that only root can read.
func HostsWithStopRecord(v View) (names []string) {
	id := v.StoredClusterID()
	for _, h := range v.Wanted.Hosts {
		record := v.HostOrZero(h.Name).Facts.Files[v.StopRecordPath(h.Name)]
		mayBeOfThisCluster := id == 0 || bytes.Equal(record.Content, StopRecord(id))
		wasRead := bytes.HasPrefix(record.Content, []byte(stopRecordHeader))
		if wasRead && mayBeOfThisCluster {
			names = append(names, h.Name)
		}
	}
	return names
}

// StopTime returns when the newest of those records was written, by its host's clock.
func StopTime(v View) (newest time.Time) {
	for _, name := range HostsWithStopRecord(v) {
		if written := v.HostOrZero(name).Facts.Files[v.StopRecordPath(name)].Changed; written.After(newest) {
			newest = written
		}
	}
	return newest
}

// StoredClusterID is OwnClusterID, or else the one ID in the members' data. It is zero if there are several.
func (v View) StoredClusterID() uint64 {
	var stored uint64
	if ids := PresentClusters(v); len(ids) == 1 {
		stored = ids[0]
	}
	return cmp.Or(v.OwnClusterID(), stored)
}

// LiveScopes returns the keys of every Patroni scope in the cluster, and whether all were read. See
// Scope.ReadsLiveScopes.
func (v View) LiveScopes() (scopes []ScopeKeys, read bool) {
	return v.recovery.live, v.recovery.liveRead && v.Focus == nil
}

// WithLiveScopes returns v with what LiveScopes returns.
func WithLiveScopes(v View, scopes []ScopeKeys) View {
	v.recovery.live, v.recovery.liveRead = slices.Clip(scopes), true
	return v
}
