package plane

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/cpnode/cpnode/internal/net/loopback"
)

// etcd is three etcd processes with default settings, except for the size quota.
type etcd struct {
	*trial
	binary  string
	members []*exec.Cmd
	urls    []string
}

// startEtcd starts a new cluster. The caller kills what has started, also after a failure.
func (t *trial) startEtcd(binary string) *etcd {
	e, dir := &etcd{trial: t, binary: binary}, t.tempDir("etcd-")
	var members []string
	for i := range 3 {
		forClients, forPeers := try(t, loopback.FreeAddr), try(t, loopback.FreeAddr)
		e.urls, members = append(e.urls, "http://"+forClients), append(members, fmt.Sprintf("etcd%d=http://%s", i, forPeers))
	}
	for i, member := range members {
		name, url, _ := strings.Cut(member, "=")
		cmd := exec.CommandContext(t.ctx, e.binary, "serve", "--name", name, "--data-dir", filepath.Join(dir, name), "--log-level", "error",
			"--listen-client-urls", e.urls[i], "--advertise-client-urls", e.urls[i], "--listen-peer-urls", url, "--initial-advertise-peer-urls", url,
			"--initial-cluster", strings.Join(members, ","), "--quota-backend-bytes", strconv.FormatInt(8<<30, 10))
		if !t.failed() && t.check(cmd.Start()) {
			e.members = append(e.members, cmd)
		}
	}
	return e
}

func (e *etcd) kill() {
	for _, m := range e.members {
		_, _ = m.Process.Kill(), m.Wait() // their errors only report the kill
	}
}

// turn runs an etcdpeer workload with the given number of clients.
func (e *etcd) turn(work string, clients int) turn {
	t := turn{run: func(d time.Duration) sample {
		out, err := exec.CommandContext(e.ctx, e.binary, "load", "-endpoints", strings.Join(e.urls, ","),
			"-work", work, "-clients", strconv.Itoa(clients), "-for", d.String()).Output()
		if failed, ok := errors.AsType[*exec.ExitError](err); ok {
			err = fmt.Errorf("etcd's clients: %s", failed.Stderr)
		}
		var s struct {
			Took      time.Duration
			Latencies []time.Duration
		}
		e.check(cmp.Or(err, json.Unmarshal(out, &s)))
		return sample{took: s.Took, latencies: s.Latencies}
	}}
	for _, m := range e.members {
		t.pids = append(t.pids, m.Process.Pid)
	}
	return t
}
