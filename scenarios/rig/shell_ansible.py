# A callback plugin that announces the tasks of a playbook to the lab. See shell_ansible.go.
#
# Ansible calls a plugin before it evaluates "when" and "delegate_to". It then forks a worker for each
# host, and that calls ActionBase.run only if the task really runs. So the workers announce the task.
import os

from ansible.plugins.action import ActionBase
from ansible.plugins.callback import CallbackBase

TOOLS = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))


class CallbackModule(CallbackBase):
    CALLBACK_VERSION = 2.0
    CALLBACK_TYPE = "aggregate"
    CALLBACK_NAME = "etcdrill_tasks"

    def __init__(self, *args, **kwargs):
        super().__init__(*args, **kwargs)
        self.kind, self.name, self.number = "task", "", 0
        self.announced = set()
        self.order = WorkerOrder()
        run = ActionBase.run

        def announce_and_run(action, *args, **kwargs):
            is_local = action._connection.transport == "local"
            self.announce_task("localhost" if is_local else action._play_context.remote_addr)
            return run(action, *args, **kwargs)

        ActionBase.run = announce_and_run

    # Only these two get the name with its variables filled in.
    def v2_playbook_on_task_start(self, task, is_conditional):
        self.begin("task", task)

    def v2_playbook_on_handler_task_start(self, task):
        self.begin("handler", task)

    def begin(self, kind, task):
        self.kind, self.name, self.number = kind, task.get_name(), self.number + 1
        self.announced = set()
        self.order.reset()

    def v2_runner_on_start(self, host, task):
        self.order.add_worker()

    # An include has no action.
    def v2_runner_on_ok(self, result):
        if result._task.action.endswith(("include", "include_tasks", "include_role")):
            self.order.reset()
            self.announce_task(result._host.vars.get("ansible_host", result._host.name))

    def v2_playbook_on_stats(self, stats):
        announce("end", "", "", "")

    def announce_task(self, host):
        if host in self.announced:  # a loop or a retry
            return
        self.announced.add(host)
        self.order.wait_for_earlier()
        announce(self.kind, "%d.%d" % (self.order.main, self.number), host, self.name)
        self.order.release()
        pass_gate()


class WorkerOrder:
    """Lets the workers of a task announce it in the order of their hosts, because a fault can target the
    first. Each worker has a pipe, which it closes when it has announced the task, or by exiting."""

    def __init__(self):
        self.main = os.getpid()
        self.readers, self.writer = [], None

    def add_worker(self):
        self.release()  # the worker before has its own copy
        reader, self.writer = os.pipe()
        self.readers.append(reader)

    def wait_for_earlier(self):
        for reader in self.readers[:-1]:
            os.read(reader, 1)

    def release(self):
        if self.writer is not None:
            os.close(self.writer)
        self.writer = None

    def reset(self):
        self.release()
        while self.readers:
            os.close(self.readers.pop())


def announce(kind, run, host, name):
    line = "ansible-task\t%s\t%s\t%s\t%s" % (kind, run, host, name[:400])
    with open(os.path.join(TOOLS, "calls"), "wb", 0) as calls:
        calls.write(line.encode("utf-8", "replace") + b"\0")


def pass_gate():
    for name in ("arrive", "proceed"):
        path = os.path.join(TOOLS, name)
        if os.path.exists(path):
            open(path, "wb").close()
