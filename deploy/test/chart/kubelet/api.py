"""The client of the API server."""
import json
import ssl
import threading
import time
import urllib.request
from http.client import HTTPException, HTTPResponse
from pathlib import Path
from typing import Any

Json = dict[str, Any]


class Api:
    def __init__(self, work: Path) -> None:
        self.token = (work / "tokens").read_text().split(",")[0]
        self.tls = ssl.create_default_context(cafile=work / "apiserver.crt")
        self.nodes = Cache(self, "nodes")
        self.pods = Cache(self, "pods")
        self.services = Cache(self, "services")
        self.secrets = Cache(self, "secrets")
        self.config_maps = Cache(self, "configmaps")
        self.claims = Cache(self, "persistentvolumeclaims")

    def open(self, method: str, path: str, body: Json | None = None) -> HTTPResponse:
        kind = "application/strategic-merge-patch+json" if method == "PATCH" else "application/json"
        headers = {"Authorization": f"Bearer {self.token}", "Content-Type": kind}
        data = None if body is None else json.dumps(body).encode()
        request = urllib.request.Request(f"https://127.0.0.1:6443/api/v1/{path}", data, headers, method=method)
        response: HTTPResponse = urllib.request.urlopen(request, context=self.tls)
        return response

    def call(self, method: str, path: str, body: Json | None = None) -> Json:
        with self.open(method, path, body) as response:
            return dict(json.load(response))

    def patch(self, path: str, body: Json) -> None:
        self.call("PATCH", path, body)


class Cache:
    """Follows all objects of one resource."""

    def __init__(self, api: Api, resource: str) -> None:
        self.objects: dict[tuple[str, str], Json] = {}
        threading.Thread(target=self.follow, args=[api, resource], daemon=True).start()

    def follow(self, api: Api, resource: str) -> None:
        while True:
            try:
                listed = api.call("GET", resource)
                self.objects = {key_of(item): item for item in listed["items"]}
                for line in api.open("GET", f"{resource}?watch=1&resourceVersion={listed['metadata']['resourceVersion']}"):
                    event = json.loads(line)
                    if event["type"] == "DELETED":
                        self.objects.pop(key_of(event["object"]), None)
                    elif event["type"] != "ERROR":
                        self.objects[key_of(event["object"])] = event["object"]
            except (OSError, HTTPException):
                time.sleep(1)

    def get(self, name: str, namespace: str = "") -> Json:
        """Returns an empty object if there is none."""
        return self.objects.get((namespace, name), {})

    def all(self) -> list[Json]:
        return list(self.objects.values())


def key_of(item: Json) -> tuple[str, str]:
    return item["metadata"].get("namespace", ""), item["metadata"]["name"]


def now() -> str:
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
