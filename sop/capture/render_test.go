package capture

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFlagsReplaceTheConfigurationFile(t *testing.T) {
	unit, conf := Installation{Form: "flags", Binary: "/usr/bin/etcd", User: "etcd", DataDir: "/data"}.Render(Settings{"name": "a"})
	require.Contains(t, string(unit), "ExecStart=/usr/bin/etcd \\\n  --name=a\n")
	require.Nil(t, conf)
}
