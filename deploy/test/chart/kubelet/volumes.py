"""Volumes: the files that are projected from the API, and persistent volumes in directories."""
import base64
import os
import re
import shutil
import tempfile
from pathlib import Path

from api import Api, Json


class Missing(Exception):
    """The pod refers to something that does not exist."""


def provision(api: Api, claim: Json) -> None:
    """Creates the volume of a new claim, and expands that of a claim that has grown."""
    meta, spec = claim["metadata"], claim["spec"]
    size = spec["resources"]["requests"]
    if "volumeName" not in spec and meta["uid"] not in provisioned:
        api.call("POST", "persistentvolumes", {"metadata": {"name": meta["uid"]}, "spec": {
            "capacity": size,
            "accessModes": spec["accessModes"],
            "storageClassName": spec.get("storageClassName"),
            "csi": {"driver": "stand-in.example.org", "volumeHandle": meta["uid"]},
            "claimRef": {key: meta[key] for key in ("namespace", "name", "uid")},
        }})
        provisioned.add(meta["uid"])
    elif claim["status"].get("capacity", size) != size:
        api.patch(f"namespaces/{meta['namespace']}/persistentvolumeclaims/{meta['name']}/status", {"status": {"capacity": size}})


provisioned: set[str] = set()


def field(pod: Json, path: str) -> str:
    if subscript := re.fullmatch(r"metadata\.(labels|annotations)\['(.+)'\]", path):
        return str(pod["metadata"].get(subscript[1], {}).get(subscript[2], ""))
    section, name = path.split(".")
    return str(pod[section][name])


def keys(api: Api, pod: Json, kind: str, reference: Json) -> dict[str, bytes]:
    """Returns the content of a secret or configMap, or the items of it that the reference names."""
    name = reference.get("name") or reference["secretName"]
    found = (api.secrets if kind == "secret" else api.config_maps).get(name, pod["metadata"]["namespace"])
    data = {key: base64.b64decode(text) if kind == "secret" else text.encode() for key, text in found.get("data", {}).items()}
    items = reference.get("items") or [{"key": key, "path": key} for key in data]
    if not reference.get("optional") and not (found and all(item["key"] in data for item in items)):
        raise Missing(f"{kind} {name}, or one of its keys, was not found")
    return {item["path"]: data[item["key"]] for item in items if item["key"] in data}


class Volume:
    def __init__(self, api: Api, work: Path, home: Path, spec: Json) -> None:
        self.api, self.work, self.spec = api, work, spec
        self.path = home / "volumes" / spec["name"]
        self.sources = spec.get("projected", {}).get("sources") or [
            {kind: spec[kind]} for kind in ("secret", "configMap", "downwardAPI") if kind in spec]
        self.files: dict[str, bytes] | None = None
        self.token = b""

    def sync(self, pod: Json) -> None:
        if claim := self.spec.get("persistentVolumeClaim"):
            found = self.api.claims.get(claim["claimName"], pod["metadata"]["namespace"])
            if not found:
                raise Missing(f"claim {claim['claimName']} was not found")
            self.path = self.work / "volumes" / found["metadata"]["uid"]
        elif "hostPath" in self.spec:
            self.path = Path(self.spec["hostPath"]["path"])
            return
        self.path.mkdir(parents=True, exist_ok=True)
        self.path.chmod(0o777)
        files: dict[str, bytes] = {}
        for source in self.sources:  # a later one replaces the files of an earlier one
            [(kind, reference)] = source.items()
            files |= self.read(pod, kind, reference)
        if self.sources and files != self.files:
            self.swap(files)

    def read(self, pod: Json, kind: str, reference: Json) -> dict[str, bytes]:
        if kind == "downwardAPI":
            return {item["path"]: field(pod, item["fieldRef"]["fieldPath"]).encode() for item in reference["items"]}
        if kind != "serviceAccountToken":
            return keys(self.api, pod, kind, reference)
        if not self.token:
            path = f"namespaces/{pod['metadata']['namespace']}/serviceaccounts/{pod['spec']['serviceAccountName']}/token"
            self.token = self.api.call("POST", path, {"spec": {"expirationSeconds": 86400}})["status"]["token"].encode()
        return {reference["path"]: self.token}

    def swap(self, files: dict[str, bytes]) -> None:
        """Replaces all files at once, through the link ..data, as the kubelet does."""
        version = Path(tempfile.mkdtemp(prefix="..", dir=self.path))
        version.chmod(0o755)
        for name, content in files.items():
            (version / name).parent.mkdir(parents=True, exist_ok=True)
            (version / name).write_bytes(content)
        previous = (self.path / "..data").resolve()
        (self.path / "..data_tmp").symlink_to(version.name)
        os.replace(self.path / "..data_tmp", self.path / "..data")
        wanted = {entry.name for entry in version.iterdir()}
        present = {entry.name for entry in self.path.iterdir() if not entry.name.startswith("..")}
        for name in wanted - present:
            (self.path / name).symlink_to(f"..data/{name}")
        for name in present - wanted:
            (self.path / name).unlink()
        if self.files is not None:
            shutil.rmtree(previous)
        self.files = files
