package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/cpnode/cpnode/internal/loopback"
	"github.com/cpnode/cpnode/internal/procstat"
	"github.com/cpnode/cpnode/jepsen/cluster"
	"github.com/cpnode/cpnode/purger/objectstore"
)

// Names of the peers.
const cpnode, apacheKafka = "cpnode", "Apache Kafka"

// peer is three brokers.
type peer struct {
	name    string
	addrs   []string
	pids    []int
	stop    func()
	cluster *cluster.Cluster // nil of others than cpnode
	topics  []string         // of the measurement under way
}

// start starts cpnode, and Apache Kafka where there is a script for it. What was started is
// returned also with an error.
func start(ctx context.Context, o options, dir string) (peers []*peer, err error) {
	ours, err := startCpnode(ctx, o.binary, dir)
	if err != nil {
		return nil, err
	}
	if peers = append(peers, ours); o.kafka == "" {
		return peers, nil
	}
	theirs, err := startKafka(ctx, o.kafka, filepath.Join(dir, "kafka"))
	if err != nil {
		return peers, err
	}
	return append(peers, theirs), nil
}

func startCpnode(ctx context.Context, binary, dir string) (*peer, error) {
	program := filepath.Join(dir, "cpnode")
	if err := cluster.Provide(ctx, binary, program); err != nil {
		return nil, err
	}
	p, err := newCpnode(program, dir)
	if err != nil {
		return nil, err
	}
	return p, p.restart(ctx)
}

// newCpnode prepares three nodes that share a directory for objects.
func newCpnode(program, dir string) (*peer, error) {
	objects := filepath.Join(dir, "objects")
	if err := os.Mkdir(objects, 0o700); err != nil {
		return nil, err
	}
	c, err := cluster.New(program, dir, "a", "b", "c")
	if err != nil {
		return nil, err
	}
	p := &peer{name: cpnode, stop: c.Close, cluster: c}
	c.Flags = []string{"--object.store.type", objectstore.TypeDirectory, "--object.store.directory", objects, "--log-level", "warn", "--topic.undelete.window.ms", "0"}
	for _, n := range c.Nodes {
		addr, err := loopback.FreeAddr()
		if err != nil {
			return nil, err
		}
		n.Flags, p.addrs = append(n.Flags, "--kafka.listen.addr", addr, "--broker.rack", n.ID), append(p.addrs, addr)
	}
	return p, nil
}

// restart starts the nodes of cpnode with further flags.
func (p *peer) restart(ctx context.Context, flags ...string) error {
	c, usual := p.cluster, p.cluster.Flags
	defer func() { c.Flags = usual }()
	if err := c.Stop(); err != nil {
		return err
	}
	c.Flags, p.pids = append(usual[:len(usual):len(usual)], flags...), nil
	if err := c.Start(ctx); err != nil {
		return err
	}
	for _, n := range c.Nodes {
		p.pids = append(p.pids, n.PID())
	}
	return nil
}

// startKafka uses a port range of its own: the script takes six ports from the first on.
func startKafka(ctx context.Context, script, dir string) (*peer, error) {
	if err := os.Mkdir(dir, 0o700); err != nil {
		return nil, err
	}
	addr, err := loopback.FreeAddr()
	if err != nil {
		return nil, err
	}
	_, port, _ := strings.Cut(addr, ":")
	out, err := exec.CommandContext(ctx, script, "start", dir, port, "3").Output()
	if err != nil {
		return nil, fmt.Errorf("%s start: %w", script, err)
	}
	p := &peer{name: apacheKafka, addrs: strings.Split(strings.TrimSpace(string(out)), ","), stop: func() {
		if err := exec.Command(script, "stop", dir).Run(); err != nil {
			fmt.Fprintf(os.Stderr, "%s stop: %v\n", script, err)
		}
	}}
	files, err := filepath.Glob(filepath.Join(dir, "*.pid"))
	if err != nil {
		return p, err
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			return p, err
		}
		pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
		if err != nil {
			return p, fmt.Errorf("%s: %w", file, err)
		}
		p.pids = append(p.pids, pid)
	}
	return p, nil
}

// used is the processor time of the brokers until now, 0 where the system does not tell.
func (p *peer) used() time.Duration {
	all, _ := procstat.Of(p.pids...)
	return all.CPU
}
