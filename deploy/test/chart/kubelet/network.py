"""The pods' addresses, and cluster DNS. A Service's name resolves to its pods, so that no proxy is needed."""
import socket
import struct
import subprocess

from api import Api, Json

GATEWAY = "10.244.0.1"
TYPE_A = 1
NO_ERROR, NO_SUCH_NAME = 0x8580, 0x8583


def address(number: int) -> str:
    return f"10.244.{1 + number // 250}.{1 + number % 250}"


def attach(number: int) -> None:
    name = f"pod{number}"
    subprocess.run(["sh", "-ec", f"""
        ip netns add {name}
        ip link add name {name} master pods up type veth peer name eth0 netns {name}
        ip -n {name} address add {address(number)}/16 dev eth0
        ip -n {name} link set eth0 up
        ip -n {name} link set lo up"""], check=True)


def detach(number: int) -> None:
    subprocess.run(["sh", "-ec", f"ip link delete pod{number}; ip netns delete pod{number}"], check=True)


def is_ready(pod: Json) -> bool:
    conditions = pod["status"].get("conditions", [])
    return "deletionTimestamp" not in pod["metadata"] and any(c["type"] == "Ready" and c["status"] == "True" for c in conditions)


def resolve(api: Api, name: str) -> list[str]:
    labels = name.removesuffix(".cluster.local").split(".")
    if len(labels) not in (3, 4) or labels[-1] != "svc":
        return []
    *host, service_name, namespace, _ = labels
    service = api.services.get(service_name, namespace).get("spec", {})
    if "selector" not in service:
        return []
    return [
        pod["status"]["podIP"] for pod in api.pods.all()
        if pod["metadata"]["namespace"] == namespace and "podIP" in pod["status"]
        and service["selector"].items() <= pod["metadata"].get("labels", {}).items()
        and (service.get("publishNotReadyAddresses") or is_ready(pod))
        and (not host or (pod["spec"].get("hostname"), pod["spec"].get("subdomain")) == (host[0], service_name))
    ]


def serve_dns(api: Api) -> None:
    server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    server.bind((GATEWAY, 53))
    while True:
        query, client = server.recvfrom(1500)
        labels, at = [], 12
        while length := query[at]:
            labels.append(query[at + 1:at + 1 + length].decode())
            at += 1 + length
        found = resolve(api, ".".join(labels))
        answers = found if struct.unpack_from("!H", query, at + 1)[0] == TYPE_A else []
        header = query[:2] + struct.pack("!5H", NO_ERROR if found else NO_SUCH_NAME, 1, len(answers), 0, 0)
        records = b"".join(struct.pack("!3HIH", 0xC00C, TYPE_A, 1, 5, 4) + socket.inet_aton(ip) for ip in answers)
        server.sendto(header + query[12:at + 5] + records, client)
