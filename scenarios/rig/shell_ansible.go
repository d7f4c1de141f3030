package rig

import (
	_ "embed"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
)

// taskPlugin writes each task to callsPipe, and then waits at the gate. Ansible's output would not
// do, because a playbook chooses its format, and a script may redirect it.
//
//go:embed shell_ansible.py
var taskPlugin string

// taskPluginFile is that plugin in the tools directory.
const taskPluginFile = "callbacks/etcdrill_tasks.py"

var pluginSetting = regexp.MustCompile(`(?m)^callback_plugins\s*[=:]\s*(\S+)`)

// ansibleEnv returns Ansible's settings for a shell on a container lab.
func (r *Rig) ansibleEnv(spec ShellSpec) map[string]string {
	env := map[string]string{
		"ANSIBLE_INVENTORY": r.Inventory(),
		// The default is in the user's real home, which a task on localhost cannot write to.
		"ANSIBLE_REMOTE_TEMP": "$HOME/.ansible/tmp",
	}
	if !spec.Traced {
		return env
	}
	own := "/usr/share/ansible/plugins/callback"
	config, _ := os.ReadFile(filepath.Join(spec.Dir, "ansible.cfg")) // there need not be one
	if set := pluginSetting.FindSubmatch(config); set != nil {
		own = string(set[1])
	}
	env["ANSIBLE_CALLBACK_PLUGINS"] = toolPath(path.Dir(taskPluginFile)) + ":" + own
	return env
}

// A TaskNoticeKind says what a TaskNotice reports.
type TaskNoticeKind string

// The kinds of notice.
const (
	TaskBegins    TaskNoticeKind = "task"
	HandlerBegins TaskNoticeKind = "handler"
	PlaybookEnds  TaskNoticeKind = "end"
)

// A TaskNotice is what taskPlugin writes, once for each host on which a task runs.
type TaskNotice struct {
	Kind TaskNoticeKind
	Run  string // the same for all hosts of one run of a task
	Host string // after delegation; localhost is the admin host
	Name string
}

// ParseTaskNotice reads a line of a CallReader. It returns false for an ordinary call.
func ParseTaskNotice(line string) (TaskNotice, bool) {
	fields := strings.SplitN(line, "\t", 5)
	if len(fields) < 5 || fields[0] != "ansible-task" {
		return TaskNotice{}, false
	}
	return TaskNotice{Kind: TaskNoticeKind(fields[1]), Run: fields[2], Host: fields[3], Name: fields[4]}, true
}
