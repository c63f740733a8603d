"""Runs the installed release's pods as local processes: their arguments, variables and files, with local paths and ports."""
import base64
import json
import os
import re
import shutil
import subprocess
import sys
import time
from pathlib import Path

WORK = Path(sys.argv[1])
BINARY = os.path.abspath("bin/cpnode")
NODES = ["cpnode-0", "cpnode-1", "cpnode-2"]
BROKERS = ["cpnode-brokers-a-0", "cpnode-brokers-b-0"]
JOB = "cpnode-apply"
PORTS = ["7443", "7490", "9093", "9094"]
running = {}


def run(*args, **options):
    done = subprocess.run(args, capture_output=True, text=True, timeout=60, **options)
    assert done.returncode == 0, f"{args}: {done.stderr}"
    return done.stdout


def eventually(step):
    deadline = time.monotonic() + 120
    while True:
        try:
            return step()
        except AssertionError:
            if time.monotonic() > deadline or any(p.poll() is not None for p in running.values()):
                raise
            time.sleep(0.5)


def get(kind, name):
    return json.loads(run("kubectl", "get", kind, name, "-o", "json"))


def port(pod, number):
    return int(os.environ["PORT"]) + 10 * (1 + (NODES + BROKERS).index(pod)) + PORTS.index(number)


def localize(pod, text):
    text = text.replace("/etc/cpnode", f"{WORK}/{pod}/etc")
    text = text.replace("localhost:9094", f"localhost:{port(BROKERS[0], '9094')}")  # the load balancer
    text = re.sub(r"([\w-]+)\.cpnode-(?:nodes|brokers)\.default\.svc:(\d+)", lambda m: f"localhost:{port(m[1], m[2])}", text)
    return re.sub(r"(?<=[ /]):(\d{4})\b", lambda m: f"127.0.0.1:{port(pod, m[1])}", text)


def mount(pod, sources):
    for source in sources:
        [(kind, reference)] = source.items()
        data = get(kind, reference["name"])["data"]
        for item in reference.get("items") or [{"key": key, "path": key} for key in data]:
            path, value = WORK / pod / "etc" / item["path"], data[item["key"]]
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(base64.b64decode(value).decode() if kind == "secret" else localize(pod, value))


def prepare(pod, workload):
    spec = workload["spec"]["template"]["spec"]
    mount(pod, spec["volumes"][0]["projected"]["sources"])
    fields = {"metadata.name": pod, "metadata.namespace": "default", "metadata.labels['topology.kubernetes.io/zone']": "a"}
    env = {"CPNODE_DATA_DIR": f"{WORK}/{pod}/data", "CPNODE_HTTP_ADDR": "127.0.0.1:0"}

    def expand(text):
        return re.sub(r"\$\((\w+)\)", lambda m: env[m[1]], text)

    [container] = spec["containers"]
    for v in container["env"]:
        env[v["name"]] = expand(v["value"]) if "value" in v else fields[v["valueFrom"]["fieldRef"]["fieldPath"]]
    return [BINARY] + [localize(pod, expand(arg)) for arg in container["args"]], env


def stop(*pods):
    for pod in pods:
        if process := running.pop(pod, None):
            process.kill()
            process.wait()


def start(*pods):
    for pod in pods:
        args, env = prepare(pod, get("statefulset", pod.rpartition("-")[0]))
        stop(pod)
        with open(WORK / f"{pod}.log", "w") as log:
            running[pod] = subprocess.Popen(args, env=env, stdout=log, stderr=log)


def lose_disks(*pods):
    stop(*pods)
    for pod in pods:
        shutil.rmtree(WORK / pod / "data")
    start(*pods)


def curl(pod, path, *options):
    url = f"https://localhost:{port(pod, '7443')}{path}"
    return run("curl", "-sS", "--noproxy", "*", "--cacert", WORK / pod / "etc/ca.crt", *options, url)


def await_ready(*pods):
    for pod in pods:
        eventually(lambda: curl(pod, "/readyz", "--fail"))


def client(user, password, *args, **options):
    files = WORK / JOB / "etc"
    return run(BINARY, *args, f"--endpoints=https://localhost:{port(NODES[0], '7443')}", f"--ca-file={files}/chart/ca.crt",
               f"--user={user}", f"--password-file={files}/{password}", **options)


def shop(*args, **options):
    return client("shop", "shop.password", "topic", *args, **options)


def expect(*records):
    found = shop("consume", "orders", "--exit").split()
    assert sorted(found) == sorted(records), found


def logged_owner():
    found = re.search(r"cluster (\w{32}) owns", (WORK / "cpnode-0.log").read_text())
    assert found, "the empty node names no owner"
    return found[1]


def all_vote():
    status = json.loads(client("cpnode-admin", "chart/admin", "cluster", "status", "-o", "json"))
    assert status["failures_tolerated"] == 1, status


def main():
    start(*NODES, *BROKERS)
    await_ready(*NODES, *BROKERS)
    job, env = prepare(JOB, get("job", JOB))
    print(run(*job, env=env), end="")
    shop("produce", "orders", input="oolong\n")
    expect("oolong")
    for pod in NODES[0], BROKERS[0]:
        curl(pod, "/metrics", "--fail", "--user", "cpnode-metrics:" + (WORK / JOB / "etc/chart/metrics").read_text())
    print("ok: the cluster forms, and serves the declared users", flush=True)

    client("cpnode-admin", "chart/admin", "worker", "run", "archiver")
    lose_disks(*NODES)
    run("helm", "upgrade", "cpnode", "deploy/helm/cpnode", "--no-hooks", "--reuse-values",
        "--set-string", "restoreClusterId=" + eventually(logged_owner))
    start(BROKERS[-1], NODES[-1])  # a rollout goes no further until these are ready
    await_ready(*NODES, BROKERS[-1])
    start(BROKERS[0])
    await_ready(BROKERS[0])
    assert run(*job, env=env) == "no changes\n"
    shop("produce", "orders", input="sencha\n")
    expect("oolong", "sencha")
    print("ok: one value restores it after the loss of all disks", flush=True)

    eventually(all_vote)  # a node is ready while it is still a learner
    lose_disks(NODES[-1])
    await_ready(*NODES)
    eventually(lambda: expect("oolong", "sencha"))
    print("ok: with the value left set, a node that loses its disk rejoins")


try:
    main()
finally:
    stop(*running)
