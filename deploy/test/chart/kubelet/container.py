"""One container: its process, its probes and its restarts."""
import http.client
import re
import shlex
import ssl
import subprocess
import threading
import time
from pathlib import Path

import network
import volumes
from api import Api, Json, now

IMAGE_ENV = {
    "CPNODE_DATA_DIR": "/var/lib/cpnode/data",
    "KUBERNETES_SERVICE_HOST": network.GATEWAY,
    "KUBERNETES_SERVICE_PORT": "6443",
    "GODEBUG": "netdns=go",  # as in a static binary
}
IMAGE_USER = 65532
FIRST_BACKOFF, MAX_BACKOFF = 10, 300

unverified = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
unverified.check_hostname = False
unverified.verify_mode = ssl.CERT_NONE


class Container:
    def __init__(self, api: Api, work: Path, number: int, spec: Json, log: Path) -> None:
        self.api, self.work, self.number, self.spec, self.log = api, work, number, spec, log
        self.process: subprocess.Popen[bytes] | None = None
        self.state: Json = {"waiting": {"reason": "ContainerCreating"}}
        self.started = self.ready = False
        self.starts = 0
        self.not_before = 0.0

    def status(self) -> Json:
        return {"name": self.spec["name"], "image": self.spec["image"], "imageID": "", "state": self.state,
                "started": self.started, "ready": self.ready, "restartCount": max(0, self.starts - 1)}

    def exit_code(self) -> int | None:
        """Is None unless the container has ended for good."""
        code: int | None = self.state.get("terminated", {}).get("exitCode")
        return code

    def sync(self, pod: Json, mounts: dict[str, Path], policy: str) -> None:
        if self.process is None:
            if self.exit_code() is None and time.monotonic() >= self.not_before:
                self.start(pod, mounts)
            return
        code = self.process.poll()
        if code is None:
            return
        self.process = None
        self.started = self.ready = False
        if policy == "Never" or (policy == "OnFailure" and code == 0):
            self.state = {"terminated": {"exitCode": code if code >= 0 else 128 - code, "reason": "Error" if code else "Completed"}}
            return
        self.state = {"waiting": {"reason": "CrashLoopBackOff"}}
        if self.starts > 1:
            self.not_before = time.monotonic() + min(MAX_BACKOFF, FIRST_BACKOFF * 2 ** (self.starts - 2))

    def environment(self, pod: Json) -> dict[str, str]:
        env = dict(IMAGE_ENV)
        for variable in self.spec.get("env", []):
            [(kind, source)] = variable.get("valueFrom", {"value": variable.get("value", "")}).items()
            if kind == "value":
                env[variable["name"]] = expand(source, env)
            elif kind == "fieldRef":
                env[variable["name"]] = volumes.field(pod, source["fieldPath"])
            else:
                reference = source | {"items": [{"key": source["key"], "path": variable["name"]}]}
                env |= {name: value.decode() for name, value in volumes.keys(self.api, pod, kind.removesuffix("KeyRef"), reference).items()}
        return env

    def start(self, pod: Json, mounts: dict[str, Path]) -> None:
        image = self.work / "images" / self.spec["image"].rpartition(":")[2]
        if not image.exists():
            self.state = {"waiting": {"reason": "ImagePullBackOff"}}
            return
        env = self.environment(pod)
        binds = [(image, "/usr/bin/cpnode", True), (self.work / "resolv.conf", "/etc/resolv.conf", True)]
        binds += [(Path(path), path, True) for path in ("/lib", "/lib64") if Path(path).exists()]
        binds += [(self.work / "bucket", "/bucket", False), (Path("/dev/null"), "/dev/null", False)]
        binds += [(mounts[m["name"]] / m.get("subPath", ""), m["mountPath"], m.get("readOnly", False))
                  for m in sorted(self.spec.get("volumeMounts", []), key=lambda m: str(m["mountPath"]))]
        security = pod["spec"].get("securityContext", {}) | self.spec.get("securityContext", {})
        command = ["env", "-i", *(f"{name}={value}" for name, value in env.items()), "/usr/bin/unshare", "--root=/run/root",
                   f"--setuid={security.get('runAsUser', IMAGE_USER)}", f"--setgid={security.get('runAsGroup', 0)}",
                   "/usr/bin/cpnode", *(expand(arg, env) for arg in self.spec.get("args", ["serve"]))]
        script = ["mkdir -p /run/root", "mount -t tmpfs -o mode=755 tmpfs /run/root", "mkdir /run/root/proc",
                  "mount -t proc proc /run/root/proc"]
        for source, target, read_only in binds:
            at = shlex.quote("/run/root" + target)
            script.append(f"mkdir -p {at}" if source.is_dir() else f"install -D /dev/null {at}")
            script.append(f"mount --bind {'-o ro' if read_only else ''} {shlex.quote(str(source))} {at}")
        script += ["mount -o remount,bind,ro /run/root", "exec " + shlex.join(command)]
        with self.log.open("ab") as log:
            self.process = subprocess.Popen(
                ["nsenter", f"--net=/run/netns/pod{self.number}", "unshare", "--mount", "sh", "-ec", "\n".join(script)],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        self.starts += 1
        self.state = {"running": {"startedAt": now()}}
        threading.Thread(target=self.watch, args=[self.process], daemon=True).start()

    def watch(self, process: subprocess.Popen[bytes]) -> None:
        """Runs the probes of one process."""
        due = dict.fromkeys(("startupProbe", "readinessProbe", "livenessProbe"), 0.0)
        failures = dict.fromkeys(due, 0)
        self.started = "startupProbe" not in self.spec
        while process.poll() is None:
            if self.started and "readinessProbe" not in self.spec:
                self.ready = True
            for kind in ("readinessProbe", "livenessProbe") if self.started else ("startupProbe",):
                probe = self.spec.get(kind)
                if not probe or time.monotonic() < due[kind]:
                    continue
                due[kind] = time.monotonic() + probe["periodSeconds"]
                failures[kind] = 0 if self.get(probe["httpGet"], probe["timeoutSeconds"]) else failures[kind] + 1
                if process.poll() is not None:
                    return
                if not failures[kind]:
                    self.started = True
                    self.ready = self.ready or kind == "readinessProbe"
                elif failures[kind] >= probe["failureThreshold"]:
                    self.ready = False
                    if kind != "readinessProbe":
                        process.kill()
            time.sleep(0.2)

    def get(self, action: Json, timeout: float) -> bool:
        port = {p.get("name"): p["containerPort"] for p in self.spec.get("ports", [])}.get(action["port"], action["port"])
        host = network.address(self.number)
        connection = (http.client.HTTPSConnection(host, port, timeout=timeout, context=unverified) if action["scheme"] == "HTTPS"
                      else http.client.HTTPConnection(host, port, timeout=timeout))
        try:
            connection.request("GET", action["path"])
            return connection.getresponse().status < 400
        except (OSError, http.client.HTTPException):
            return False
        finally:
            connection.close()

    def stop(self, deadline: float) -> None:
        """Runs preStop, sends SIGTERM, and kills the process at the deadline."""
        if self.process and deadline > time.monotonic():
            hook = self.spec.get("lifecycle", {}).get("preStop", {})
            if "httpGet" in hook:
                self.get(hook["httpGet"], deadline - time.monotonic())
            time.sleep(max(0, min(hook.get("sleep", {}).get("seconds", 0), deadline - time.monotonic())))
            self.process.terminate()
            while self.process.poll() is None and time.monotonic() < deadline:
                time.sleep(0.1)
        if self.process:
            self.process.kill()
            self.process.wait()
        self.process = None
        self.started = self.ready = False


def expand(text: str, env: dict[str, str]) -> str:
    return re.sub(r"\$\((\w+)\)", lambda reference: env.get(reference[1], reference[0]), text)
