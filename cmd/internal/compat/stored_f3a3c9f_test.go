package compat

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/etcdrill/etcdrill/sop/capture"
)

// The capture of f3a3c9f is from a lab in which a cluster was created, 10.10.10.13 was added,
// a snapshot was saved, and 10.10.10.12 was stopped. 10.10.10.14 is a spare host.

func TestCaptureOpens(t *testing.T) {
	const path = "testdata/f3a3c9f/capture.yml"
	c, err := capture.Read(path)
	require.NoError(t, err)
	require.Equal(t, capture.Stopped, c.Host("10.10.10.12").Service)
	require.Nil(t, c.Host("10.10.10.14").Member)

	again, err := c.Marshal()
	require.NoError(t, err)
	requireWhole(t, yamlToJSON(t, read(t, path)), yamlToJSON(t, again))
}

func yamlToJSON(t *testing.T, content []byte) json.RawMessage {
	t.Helper()
	var value map[string]any
	require.NoError(t, yaml.Unmarshal(content, &value))
	encoded, err := json.Marshal(value)
	require.NoError(t, err)
	return encoded
}
