"""The life of one pod on its machine."""
import contextlib
import random
import shutil
import time
import traceback
from pathlib import Path

import network
from api import Api, Json, now
from container import Container
from volumes import Missing, Volume

# Each pod gets a changed Secret or ConfigMap at a time of its own. The kubelet takes 60 to 90 s.
SYNC_SECONDS = (2, 6)


class Pod:
    def __init__(self, api: Api, work: Path, pod: Json, number: int) -> None:
        self.api, self.number = api, number
        meta, spec = pod["metadata"], pod["spec"]
        self.namespace, self.name, self.uid = meta["namespace"], meta["name"], meta["uid"]
        self.path = f"namespaces/{self.namespace}/pods/{self.name}"
        self.home = work / "pods" / self.uid
        logs = work / "logs" / self.namespace
        logs.mkdir(exist_ok=True)
        self.init, self.main = (
            [Container(api, work, number, c, logs / f"{self.name}.{self.uid[:8]}.{c['name']}.log") for c in spec.get(kind, [])]
            for kind in ("initContainers", "containers"))
        self.volumes = [Volume(api, work, self.home, volume) for volume in spec.get("volumes", [])]
        self.mounted = False
        self.next_sync = 0.0
        self.reported: Json = {}
        self.conditions: dict[str, Json] = {}

    def run(self) -> None:
        network.attach(self.number)
        while (pod := self.api.pods.get(self.name, self.namespace)) and pod["metadata"]["uid"] == self.uid:
            try:
                self.sync(pod)
            except OSError:
                traceback.print_exc()
            time.sleep(0.2)
        self.stop(0)
        network.detach(self.number)
        shutil.rmtree(self.home, ignore_errors=True)

    def sync(self, pod: Json) -> None:
        machine = self.api.nodes.get(pod["spec"]["nodeName"])
        if machine and machine["metadata"].get("annotations", {}).get("stand-in/down") == "true":
            self.stop(0)
            self.mounted = False  # a machine that boots needs all sources of the volumes again
            self.report(self.phase())
        elif "deletionTimestamp" in pod["metadata"]:
            self.report(self.phase(), terminating=True)
            self.stop(pod["metadata"]["deletionGracePeriodSeconds"])
            self.report("Succeeded" if self.phase() == "Succeeded" else "Failed")
            with contextlib.suppress(OSError):
                self.api.call("DELETE", self.path, {"gracePeriodSeconds": 0, "preconditions": {"uid": self.uid}})
        elif self.phase() not in ("Succeeded", "Failed"):
            try:
                self.sync_volumes(pod)
                self.sync_containers(pod)
            except Missing as missing:
                for container in self.main:
                    container.state = {"waiting": {"reason": "ContainerCreating", "message": str(missing)}}
            self.report(self.phase())
        else:
            self.report(self.phase())

    def sync_volumes(self, pod: Json) -> None:
        if self.mounted and time.monotonic() < self.next_sync:
            return
        self.next_sync = time.monotonic() + random.uniform(*SYNC_SECONDS)
        for volume in self.volumes:
            try:
                volume.sync(pod)
            except Missing:
                if not self.mounted:  # otherwise the volume keeps its files
                    raise
        self.mounted = True

    def sync_containers(self, pod: Json) -> None:
        mounts = {volume.spec["name"]: volume.path for volume in self.volumes}
        policy = pod["spec"]["restartPolicy"]
        for container in self.init:
            container.sync(pod, mounts, "Never" if policy == "Never" else "OnFailure")
            if container.exit_code() != 0:
                return
        for container in self.main:
            container.sync(pod, mounts, policy)

    def stop(self, grace: float) -> None:
        deadline = time.monotonic() + grace
        for container in self.init + self.main:
            container.stop(deadline)

    def phase(self) -> str:
        codes = [container.exit_code() for container in self.main]
        if any(container.exit_code() for container in self.init):
            return "Failed"
        if None not in codes:
            return "Failed" if any(codes) else "Succeeded"
        return "Running" if all(container.starts for container in self.main) else "Pending"

    def report(self, phase: str, terminating: bool = False) -> None:
        ready = not terminating and all(container.ready for container in self.main)
        initialized = all(container.exit_code() == 0 for container in self.init)
        for kind, value in ("Initialized", initialized), ("ContainersReady", ready), ("Ready", ready):
            if self.conditions.get(kind, {}).get("status") != str(value):
                self.conditions[kind] = {"type": kind, "status": str(value), "lastTransitionTime": now()}
        status = {
            "phase": phase,
            "podIP": network.address(self.number),
            "hostIP": network.GATEWAY,
            "conditions": list(self.conditions.values()),
            "initContainerStatuses": [container.status() for container in self.init],
            "containerStatuses": [container.status() for container in self.main],
        }
        if status != self.reported:
            self.api.patch(self.path + "/status", {"metadata": {"uid": self.uid}, "status": status})
            self.reported = status
