package runner

import (
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/scenarios/execute"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
)

func TestAnsibleSkipsTheEmbeddedLab(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"wrapper.sh": "#!/bin/sh\ncd roles && ansible-playbook site.yml\n",
		"etcd.yml":   "#!/usr/bin/env ansible-playbook\n- hosts: etcd\n",
		"plain.sh":   "#!/bin/sh\n# replaces ansible-playbook site.yml\nsudo -u ansible true\n",
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o755))
	}
	script := func(line string) scenario.Scenario {
		return scenario.Scenario{Name: "a", Procedure: "script " + line, Dir: dir}
	}
	require.False(t, execute.CallsAnsible(script("./plain.sh")))
	var one execute.PlaySpec
	one.FallbackLock = &sync.Mutex{}
	for _, line := range []string{"ansible-playbook site.yml", "A=1 ansible etcd -m ping", "./wrapper.sh", "./etcd.yml"} {
		r := SuiteSpec{}.play(t.Context(), script(line), one) // this spec cannot create any lab
		require.Equal(t, result.Unknown, r.Verdict, line)
		require.Equal(t, execute.AnsibleLimit, r.Reasons[0])
		require.Contains(t, r.Reasons[1], "the container lab cannot run the scenario")
	}
}
