package kafka

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/cpnode/cpnode/server/localcluster"
)

const copiedPartitions = 30

func firstCopy(ctx context.Context, r *run, source *peer) error {
	total := size(r, 2000.0, 100)
	r.describe("first copy of %s MB in %d partitions, without a limit", number(total), copiedPartitions)
	s, err := source.backlog(ctx, copiedPartitions, 1, total)
	if err != nil {
		return err
	}
	own, err := r.measureCopy(ctx, s, len(zones), 0)
	if err != nil {
		return err
	}
	r.withRequests(own).note("rate", own.rate(s.sent), " MB/s")
	r.note("brokers' CPU", 1000/own.efficiency(s.sent), " s a GB")
	if r.mirrorMaker == "" {
		return nil
	}
	return r.onCpnode(ctx, func(ctx context.Context, p *peer) error {
		theirs, records, err := p.measureMirrorMaker(ctx, s)
		if err != nil {
			return err
		}
		r.withRequests(theirs).note("MirrorMaker 2 into cpnode: rate", theirs.rate(records), " MB/s")
		r.note("its CPU and the brokers'", 1000/theirs.efficiency(records), " s a GB")
		r.note("its CPU alone", 1000*theirs.used[len(theirs.used)-1].CPU.Seconds()/megabytes(records), " s a GB")
		r.atLeast("rate against MirrorMaker 2", own.rate(s.sent)/theirs.rate(records), 2, " times")
		r.atMost("CPU against MirrorMaker 2 with the brokers", theirs.efficiency(records)/own.efficiency(s.sent), 0.5, " times")
		return nil
	})
}

// measureCopy copies a stream into a new cluster, of which so many nodes are brokers.
func (r *run) measureCopy(ctx context.Context, s *stream, brokers, bytesPerSecond int) (copied phase, err error) {
	adjust := func(p *peer) {
		for _, n := range p.cluster.Nodes[brokers:] {
			n.KafkaAddr = ""
		}
		p.addrs = p.addrs[:brokers]
	}
	err = r.onNodes(ctx, adjust, func(ctx context.Context, p *peer) (err error) {
		if copied, err = p.measure(ctx, fmt.Sprint("copy-", brokers), func() error { return p.copyAll(ctx, s) }); err != nil {
			return err
		}
		return p.copyOf(s).verify(ctx, anyZone, len(zones))
	}, s.peer.asSource(), copyLimit(bytesPerSecond))
	return copied, err
}

// mirrorTuning gives MirrorMaker the large requests that a bucket's latency needs.
var mirrorTuning = []string{
	"tasks.max=3", "to.producer.batch.size=1000000", "to.producer.linger.ms=100", "to.producer.max.request.size=16777216",
	"to.producer.buffer.memory=134217728", "to.producer.max.in.flight.requests.per.connection=5", "to.producer.enable.idempotence=true",
	"to.producer.send.buffer.bytes=-1", "from.consumer.receive.buffer.bytes=-1",
}

func mirrorConfig(s *stream, to *peer) []byte {
	return []byte(strings.Join(slices.Concat(mirrorTuning, []string{
		"clusters=from,to", "from.bootstrap.servers=" + s.peer.addrs[0], "to.bootstrap.servers=" + strings.Join(to.addrs, ","),
		"from->to.enabled=true", "topics=" + s.topic, "replication.policy.class=org.apache.kafka.connect.mirror.IdentityReplicationPolicy",
		"emit.heartbeats.enabled=false", "sync.topic.acls.enabled=false",
		"offset-syncs.topic.replication.factor=1", "plugin.discovery=service_load",
	}), "\n"))
}

// measureMirrorMaker leaves out its start: the phase begins when its first records have arrived, and covers the others.
func (p *peer) measureMirrorMaker(ctx context.Context, s *stream) (_ phase, records int64, _ error) {
	p.run.setting("MirrorMaker 2: `" + strings.Join(mirrorTuning, " ") + "`")
	config := filepath.Join(p.dir, "mm2.properties")
	if err := os.WriteFile(config, mirrorConfig(s, p), 0o600); err != nil {
		return phase{}, 0, err
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	cmd := exec.CommandContext(ctx, "java", "-Xms2g", "-Xmx2g", "-XX:+UseParallelGC", "-cp", p.run.mirrorMaker,
		"org.apache.kafka.connect.mirror.MirrorMaker", config, "--clusters", "to")
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = os.Stderr, os.Stderr, localcluster.DiesWithUs()
	if err := cmd.Start(); err != nil {
		return phase{}, 0, err
	}
	var running sync.WaitGroup
	running.Go(func() {
		_ = cmd.Wait() // it is killed, or has printed why it failed
		stop()
	})
	p.onClose(running.Wait)
	p.pids = append(slices.Clone(p.pids), cmd.Process.Pid)
	first, err := p.awaitStored(ctx, s.topic, 1)
	if err != nil {
		return phase{}, 0, fmt.Errorf("MirrorMaker has copied nothing: %w", err)
	}
	measured, err := p.measure(ctx, "mirrormaker", func() error {
		_, err := p.awaitStored(ctx, s.topic, s.sent)
		return err
	})
	return measured, s.sent - first, err
}

func scaleCopy(ctx context.Context, r *run, source *peer) error {
	const limit = 5 * mebi
	partitions := size(r, 300, 30)
	r.describe("copy of %d partitions at %d MiB/s for each broker", partitions, limit/mebi)
	s, err := source.backlog(ctx, partitions, 1, size(r, 200.0, 20))
	if err != nil {
		return err
	}
	one, err := r.measureCopy(ctx, s, 1, limit)
	if err != nil {
		return err
	}
	three, err := r.measureCopy(ctx, s, 3, limit)
	if err != nil {
		return err
	}
	r.withRequests(one).note("one broker", one.rate(s.sent), " MB/s")
	r.withRequests(three).note("three brokers", three.rate(s.sent), " MB/s")
	r.atLeast("ratio", ratio(one.took, three.took), 2.5, " times")
	return nil
}
