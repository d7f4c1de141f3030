package moment

import (
	"cmp"
	"strings"
	"unicode"
)

// TaskPrefix begins the step of a playbook's task or handler, as in "task:Restart etcd".
const TaskPrefix = "task:"

// CallOfTask is the Title of a call that Ansible makes to run a task.
const CallOfTask = "call of a task"

// IsTask reports whether a step is a task or a handler.
func IsTask(step string) bool {
	name, hasPrefix := strings.CutPrefix(step, TaskPrefix)
	return hasPrefix && taskSlug(name) != ""
}

// TaskStep returns the step of a task. It leaves out the role in a name such as "etcd : restart".
func TaskStep(name string) string {
	if _, own, hasRole := strings.Cut(name, " : "); hasRole {
		name = own
	}
	return TaskPrefix + cmp.Or(taskSlug(name), "unnamed")
}

// matchesTask reports whether a step names the task of a moment, with or without its role.
func matchesTask(step string, m Moment) bool {
	named := taskSlug(strings.TrimPrefix(step, TaskPrefix))
	own, isTask := strings.CutPrefix(string(m.StepID), TaskPrefix)
	return isTask && (named == own || named == taskSlug(m.Title))
}

// taskSlug joins the words of a name with hyphens, so that a fault spec can hold any name.
func taskSlug(name string) string {
	isSeparator := func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }
	return strings.Join(strings.FieldsFunc(strings.ToLower(name), isSeparator), "-")
}
