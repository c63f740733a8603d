package bench

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/cpnode/cpnode/internal/loopback"
)

// etcdModule is where a checkout has etcd and its client.
const etcdModule = "tools/etcdpeer"

// etcd is three members as processes, with etcd's defaults but for the bound of their size.
type etcd struct {
	binary  string
	members []*exec.Cmd
	urls    []string
}

func startEtcd(ctx context.Context, dir string) (*etcd, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	if _, err := os.Stat(etcdModule); err != nil {
		return nil, fmt.Errorf("etcd is built from %s: run this in a checkout of cpnode", etcdModule)
	}
	e := &etcd{binary: filepath.Join(dir, "etcdpeer")}
	if out, err := exec.CommandContext(ctx, "go", "build", "-C", etcdModule, "-o", e.binary).CombinedOutput(); err != nil {
		return nil, fmt.Errorf("build etcd: %w: %s", err, out)
	}
	var members []string
	for i := range 3 {
		forClients, clientsErr := loopback.FreeAddr()
		forPeers, peersErr := loopback.FreeAddr()
		if err := errors.Join(clientsErr, peersErr); err != nil {
			return nil, err
		}
		e.urls, members = append(e.urls, "http://"+forClients), append(members, fmt.Sprintf("etcd%d=http://%s", i, forPeers))
	}
	for i, member := range members {
		name, url, _ := strings.Cut(member, "=")
		cmd := exec.CommandContext(ctx, e.binary, "serve", "--name", name, "--data-dir", filepath.Join(dir, name), "--log-level", "error",
			"--listen-client-urls", e.urls[i], "--advertise-client-urls", e.urls[i], "--listen-peer-urls", url, "--initial-advertise-peer-urls", url,
			"--initial-cluster", strings.Join(members, ","), "--quota-backend-bytes", strconv.FormatInt(8<<30, 10))
		if err := cmd.Start(); err != nil {
			e.kill()
			return nil, err
		}
		e.members = append(e.members, cmd)
	}
	return e, nil
}

func (e *etcd) kill() {
	for _, m := range e.members {
		_, _ = m.Process.Kill(), m.Wait() // which say that it has ended
	}
}

// turn has so many clients repeat a work of etcdpeer.
func (e *etcd) turn(work string, clients int) turn {
	t := turn{run: func(ctx context.Context, d time.Duration) (sample, error) {
		out, err := exec.CommandContext(ctx, e.binary, "load", "-endpoints", strings.Join(e.urls, ","),
			"-work", work, "-clients", strconv.Itoa(clients), "-for", d.String()).Output()
		if failed, ok := errors.AsType[*exec.ExitError](err); ok {
			return sample{}, fmt.Errorf("etcd's clients: %s", failed.Stderr)
		}
		var s struct {
			Took      time.Duration
			Latencies []time.Duration
		}
		err = errors.Join(err, json.Unmarshal(out, &s))
		return sample{took: s.Took, latencies: s.Latencies}, err
	}}
	for _, m := range e.members {
		t.pids = append(t.pids, m.Process.Pid)
	}
	return t
}
