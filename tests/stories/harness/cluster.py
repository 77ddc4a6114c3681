"""A cluster of real synodd processes on loopback."""

import json
import os
import re
import subprocess

from .story import BUILD, DEADLINE_S, wait_until

SYNODD = BUILD / "node/synodd"
SYNODCTL = BUILD / "node/ctl/synodctl"


def template(name, values):
    """Returns `config new --template NAME` with its blanks filled. `values`
    maps a blank's example to its value; other blanks get their example."""
    text = subprocess.run([SYNODCTL, "config", "new", "--template", name],
                          text=True, capture_output=True, check=True).stdout
    blank = re.compile(r"FILL_IN\(([^()]*)\)")
    unknown = set(values) - set(blank.findall(text))
    assert not unknown, f"{name} has no blanks for {unknown}"
    return blank.sub(lambda found: str(values.get(found[1], found[1])), text)


class Cluster:
    """Starts the nodes n1 to nN and waits for a leader.

    `node_lines` is added to each node file, and `env` to each node's
    environment. With `hooks`, self.hook_urls[NODE] accepts webhooks.
    """

    def __init__(self, story, size=1, node_lines="", hooks=False, env=None):
        self.story = story
        self.names = [f"n{i + 1}" for i in range(size)]
        self.processes = {}
        self.hook_urls = {}
        self.env = {**os.environ, **(env or {})}
        self.secrets = story.dir / "secrets"
        self.secrets.mkdir(mode=0o700)
        members = {name: f"127.0.0.1:{story.port(2)}" for name in self.names}
        for name in self.names:
            config = {
                "synod": 1, "name": name, "cluster": "story",
                "data": str(story.dir / name), "members": members,
                "admin": {"socket": str(story.dir / f"{name}.sock")},
                "secrets": str(self.secrets),
                "outbound": {"allow": ["127.0.0.1"]},
            }
            if hooks:
                config["hooks"] = {"listen": f"127.0.0.1:{story.port()}"}
                self.hook_urls[name] = "http://" + config["hooks"]["listen"]
            (story.dir / f"{name}.yaml").write_text("".join(
                f"{key}: {json.dumps(value)}\n"
                for key, value in config.items()) + node_lines + "\n")
            self.start(name)
        story.reporters.append(self._report)
        self.wait_ready()
        # The first leader sets the feature version, and then the ID.
        for name in self.names:
            wait_until(lambda node=name: re.search(
                r'"cluster_id": *"\w', self.run("status", "-o", "json", node=node).stdout),
                "the cluster's ID")

    def start(self, name):
        path = str(self.story.dir / f"{name}.yaml")
        self.processes[name] = self.story.spawn(
            name, [SYNODD, "--config", path], env={**self.env, "SYNOD_CONFIG": path})

    def kill(self, name):
        """Sends SIGKILL. The node must not have ended by itself."""
        process = self.processes.pop(name)
        assert process.poll() is None, f"{name} exited: {process.returncode}"
        process.kill()
        process.wait()

    def restart(self, name):
        """Kills a node with SIGKILL and starts it again."""
        self.kill(name)
        self.start(name)
        self.wait_ready()

    def restart_owner(self, task):
        """Restarts the owner of a task: CONN/capture or SYNC/CONN/apply."""
        name = self.owner(task)
        self.restart(name)
        return name

    def wait_ready(self):
        """Waits until each started node responds and knows a leader."""
        for name in self.processes:
            wait_until(lambda: "leader" in self.run(
                "node", "list", "-o", "tsv", node=name).stdout,
                f"{name} to know a leader")

    def run(self, *args, stdin="", node=None, timeout=DEADLINE_S, cwd=None):
        """Runs synodctl and returns the CompletedProcess, even if it fails."""
        names = [node] if node else list(self.processes)
        endpoints = ",".join(f"ipc://{self.story.dir}/{n}.sock" for n in names)
        return subprocess.run(
            [SYNODCTL, *map(str, args)], input=stdin, text=True,
            capture_output=True, timeout=timeout, check=False, cwd=cwd,
            env={**os.environ, "SYNODCTL_ENDPOINT": endpoints,
                 "SYNODCTL_CONTEXT": "", "XDG_CONFIG_HOME": self.story.dir})

    def ctl(self, *args, **options):
        """Runs synodctl, which must succeed, and returns its JSON
        document, which has a "summary" and the rows in "result"."""
        done = self.run(*args, "-o", "json", **options)
        assert done.returncode == 0, f"{args}: {done.stdout}{done.stderr}"
        return json.loads(done.stdout)

    def secret(self, name, value):
        """Provides secret://NAME as a file that all nodes read."""
        path = self.secrets / name
        path.touch(mode=0o600)
        path.write_text(value)

    def plan(self, definition):
        """Returns the CompletedProcess of `config plan`."""
        return self.run("config", "plan", "-f", "-", stdin=definition)

    def apply(self, definition, *flags, wait=True):
        """Applies YAML text and waits until all syncs are running."""
        path = self.story.dir / "definition.yaml"
        path.write_text(definition)
        for _ in range(3):  # Synod may be revising the definition itself.
            done = self.run("config", "apply", "-f", path, "-y", *flags)
            if "[changed]" not in done.stderr:
                break
        assert done.returncode == 0, done.stdout + done.stderr
        if wait:
            self.wait_running()

    def wait_running(self):
        def are_running():
            states = {task["name"]: task["state"] for task in self.tasks()}
            assert set(states.values()) == {"running"}, states
            return True
        wait_until(are_running, "all tasks to run")

    def tasks(self):
        return self.ctl("status")["summary"]["tasks"]

    def owner(self, task):
        return wait_until(lambda: next(
            (t["node"] for t in self.tasks()
             if t["name"] == task and t["node"] in self.processes), None),
            f"an owner of {task}")

    def dead_letters(self):
        return self.ctl("dlq", "list", "--all")["result"]

    def logs(self):
        return "".join((self.story.dir / f"{name}.log").read_text(
            errors="replace") for name in self.names)

    def _report(self):
        parts = []
        for args in (["status"], ["dlq", "list", "-n", "20"]):
            done = self.run(*args)
            parts += [f"-- synodctl {' '.join(args)}", done.stdout + done.stderr]
        return "\n".join(parts)
