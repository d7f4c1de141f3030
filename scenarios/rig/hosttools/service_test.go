package hosttools

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
)

// A fixedHost gives one answer to every question.
type fixedHost struct {
	host.Host
	facts host.Facts
}

func (h fixedHost) Look(context.Context, host.Question) (host.Facts, error) { return h.facts, nil }

func TestSettingsFileMayBeNamedWithASpecifier(t *testing.T) {
	const unit, settings = "/lib/systemd/system/etcd.service", "/etc/default/etcd"
	debian := fixedHost{facts: host.Facts{
		Units: map[string]host.Unit{config.UnitName: {Path: unit, EnvFiles: []string{settings}}},
		Files: map[string]host.File{
			unit:     {Content: []byte("Environment=ETCD_DATA_DIR=/var/lib/etcd\nEnvironmentFile=-/etc/default/%p\n")},
			settings: {Content: []byte("ETCD_DATA_DIR=/run/etcd\n")},
		},
	}}
	service, err := ReadService(t.Context(), debian)
	require.NoError(t, err)
	require.Equal(t, []string{"/run/etcd"}, service.DataDirs)
}
