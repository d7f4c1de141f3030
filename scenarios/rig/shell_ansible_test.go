package rig

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
)

// The action debug connects to no host.
const conditionalPlaybook = `
- hosts: all
  gather_facts: false
  tasks:
    - {name: Everywhere, debug: {}}
    - {name: Nowhere, debug: {}, when: false}
    - {name: "Not on {{ 'a' }}", debug: {}, when: inventory_hostname != 'a', changed_when: true, notify: Handle}
    - {name: Delegated, debug: {}, delegate_to: "{{ groups.all[2] }}", run_once: true}
    - {name: Local, debug: {}, delegate_to: localhost, run_once: true}
    - {name: Loop, debug: {}, delegate_to: "{{ item }}", loop: [c, b, a, a], when: item != 'b', run_once: true}
    - {name: Include, include_tasks: included.yml, when: inventory_hostname == 'b'}
  handlers:
    - {name: Handle, debug: {}, when: inventory_hostname == 'c'}
`

func TestTasksCountOnTheHostsWhereTheyRun(t *testing.T) {
	testenv.Slow(t)
	testenv.NeedPrograms(t, "ansible-playbook")
	dir := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(dir, filepath.Dir(taskPluginFile)), 0o700))
	for name, content := range map[string]string{
		taskPluginFile: taskPlugin,
		"playbook.yml": conditionalPlaybook,
		"included.yml": "- {name: Included, debug: {}}\n",
		"hosts":        "a ansible_host=127.0.0.11\nb ansible_host=127.0.0.12\nc ansible_host=127.0.0.13\n",
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600))
	}
	require.NoError(t, syscall.Mkfifo(filepath.Join(dir, callsPipe), 0o600))
	calls, err := OpenCalls(dir)
	require.NoError(t, err)
	defer calls.Close()

	cmd := exec.CommandContext(t.Context(), "ansible-playbook", "-i", "hosts", "playbook.yml")
	cmd.Dir = dir
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + dir, "LC_ALL=C.UTF-8", "ANSIBLE_CALLBACK_PLUGINS=callbacks"}
	output, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", output)

	var runs, tasks []string
	for _, line := range calls.Lines() {
		notice, isTask := ParseTaskNotice(line)
		require.True(t, isTask, line)
		if !slices.Contains(runs, notice.Run) {
			runs = append(runs, notice.Run)
			tasks = append(tasks, fmt.Sprintf("%s %s:", notice.Kind, notice.Name))
		}
		tasks[len(tasks)-1] += " " + notice.Host
	}
	require.Equal(t, []string{
		"task Everywhere: 127.0.0.11 127.0.0.12 127.0.0.13",
		"task Not on a: 127.0.0.12 127.0.0.13",
		"task Delegated: 127.0.0.13",
		"task Local: localhost",
		"task Loop: 127.0.0.13 127.0.0.11",
		"task Include: 127.0.0.12",
		"task Included: 127.0.0.12",
		"handler Handle: 127.0.0.13",
		"end : ",
	}, tasks, "%s", output)
}
