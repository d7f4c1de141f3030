# A callback plugin that announces the tasks of a playbook to the lab. See shell_ansible.go.
import os

from ansible.plugins.callback import CallbackBase

TOOLS = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))


class CallbackModule(CallbackBase):
    CALLBACK_VERSION = 2.0
    CALLBACK_TYPE = "aggregate"
    CALLBACK_NAME = "etcdrill_tasks"

    kind = "task"
    name = ""

    # Only these two get the name with its variables filled in.
    def v2_playbook_on_task_start(self, task, is_conditional):
        self.kind, self.name = "task", task.get_name()

    def v2_playbook_on_handler_task_start(self, task):
        self.kind, self.name = "handler", task.get_name()

    # Ansible calls this before it starts the task's worker for a host.
    def v2_runner_on_start(self, host, task):
        announce(self.kind, host.vars.get("ansible_host", host.name), self.name)
        if self.kind != "host":
            pass_gate()
        self.kind = "host"

    def v2_playbook_on_stats(self, stats):
        announce("end", "", "")


def announce(kind, host, name):
    line = "ansible-task\t%s\t%s\t%s" % (kind, host, name[:400])
    with open(os.path.join(TOOLS, "calls"), "wb", 0) as calls:
        calls.write(line.encode("utf-8", "replace") + b"\0")


def pass_gate():
    for name in ("arrive", "proceed"):
        path = os.path.join(TOOLS, name)
        if os.path.exists(path):
            open(path, "wb").close()
