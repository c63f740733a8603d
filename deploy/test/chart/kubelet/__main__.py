"""A stand-in for the kubelet of every Node, for cluster DNS and for a volume provisioner. ../cluster starts it.

A container is a local process with its pod's address, its user, and a read-only root that holds its mounts. The annotation
stand-in/down=true on a Node is a power failure until it is removed. There is no exec, no port-forward and no resource limit.
"""
import http.server
import ssl
import sys
import threading
import time
import traceback
from pathlib import Path
from urllib.parse import urlparse

import network
import volumes
from api import Api, Json
from pod import Pod

CAPACITY = {"cpu": "64", "memory": "256Gi", "pods": "110"}
KUBELET_PORT = 10250

work = Path(sys.argv[1])
api = Api(work)


class Logs(http.server.BaseHTTPRequestHandler):
    """Serves /containerLogs/NAMESPACE/POD/CONTAINER to the API server."""

    def do_GET(self) -> None:
        _, _, namespace, name, container = urlparse(self.path).path.split("/")
        uid = api.pods.get(name, namespace)["metadata"]["uid"]
        log = work / "logs" / namespace / f"{name}.{uid[:8]}.{container}.log"
        self.send_response(200)
        self.end_headers()
        self.wfile.write(log.read_bytes() if log.exists() else b"")


def serve_logs() -> None:
    server = http.server.ThreadingHTTPServer((network.GATEWAY, KUBELET_PORT), Logs)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(work / "apiserver.crt", work / "apiserver.key")
    server.socket = context.wrap_socket(server.socket, server_side=True)
    server.serve_forever()


def register(node: Json) -> None:
    if "capacity" in node["status"]:
        return
    api.patch(f"nodes/{node['metadata']['name']}/status", {"status": {
        "capacity": CAPACITY,
        "allocatable": CAPACITY,
        "conditions": [{"type": "Ready", "status": "True"}],
        "addresses": [{"type": "InternalIP", "address": network.GATEWAY}],
        "daemonEndpoints": {"kubeletEndpoint": {"Port": KUBELET_PORT}},
    }})


def main() -> None:
    threading.Thread(target=serve_logs, daemon=True).start()
    threading.Thread(target=network.serve_dns, args=[api], daemon=True).start()
    started: set[str] = set()
    while True:
        try:
            for node in api.nodes.all():
                register(node)
            for claim in api.claims.all():
                volumes.provision(api, claim)
            for pod in api.pods.all():
                if pod["spec"].get("nodeName") and pod["metadata"]["uid"] not in started:
                    started.add(pod["metadata"]["uid"])
                    threading.Thread(target=Pod(api, work, pod, len(started)).run, daemon=True).start()
        except OSError:
            traceback.print_exc()
        time.sleep(0.2)


main()
