package kafka

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/server/localcluster"
)

// billLoad is a producer and a member of one group in each zone. No client.id names a zone.
type billLoad struct {
	partitions int
	lz4        bool
	flatOut    bool // a fourth producer joins them, and all write as fast as they can; it needs Java
}

// producers has the zone of each.
func (l billLoad) producers() []string {
	if l.flatOut {
		return slices.Concat(zones, zones[:1])
	}
	return zones
}

func (l billLoad) String() string {
	if l.flatOut {
		return fmt.Sprintf("%d partitions, %d producers flat out", l.partitions, len(l.producers()))
	}
	if l.lz4 {
		return fmt.Sprintf("%d partitions, lz4", l.partitions)
	}
	return fmt.Sprintf("%d partitions", l.partitions)
}

// distinctRecords are too many for a batch to have one twice.
const distinctRecords = 20_000

// inSubnets has cpnode tell zones by subnets. Its brokers have a name that a hosts file can lead to a proxy.
func inSubnets(p *peer) {
	for _, n := range p.cluster.Nodes {
		placeInZone(n, n.ID)
		n.Flags = append(n.Flags, "--kafka.advertised.addr", byName(n.KafkaAddr))
	}
}

// placeInZone attributes the traffic of a process to a zone, and gives the process the subnets of all zones.
func placeInZone(n *localcluster.Node, zone string) {
	n.Env[zoneVariable] = zone
	n.Flags = append(n.Flags, "--client.subnet.zone.map", subnetMap())
}

func byName(addr string) string { return strings.ReplaceAll(addr, "127.0.0.1", "localhost") }

// rackScript gives each broker of Apache Kafka a zone, and lets it serve consumers there. The script of --kafka treats all alike.
const rackScript = `#!/bin/sh
for last; do :; done
case "$*" in *kafka.Kafka*)
	export ` + zoneVariable + `="$(sed -n 's/^node.id=//p' "$last" | tr 123 abc)"
	set -- "$@" --override broker.rack="$` + zoneVariable + `" \
		--override replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector
esac
exec '%s' "$@"
`

// wrapJava returns the environment in which a script stands in for java. The script has a %s for the path of the real one.
func (r *run) wrapJava(script string) (env string, _ error) {
	java, err := exec.LookPath("java")
	dir := filepath.Join(r.dir, "path")
	err = errors.Join(err, os.MkdirAll(dir, 0o700), os.WriteFile(filepath.Join(dir, "java"), fmt.Appendf(nil, script, java), 0o700))
	return "PATH=" + dir + string(os.PathListSeparator) + os.Getenv("PATH"), err
}

// zoneClient is in a subnet. With Apache Kafka it also sets client.rack.
func (p *peer) zoneClient(zone string, options ...kgo.Opt) (*kgo.Client, error) {
	if options = append(options, kgo.Dialer(dialerIn(zone))); p.cluster == nil {
		options = append(options, kgo.Rack(zone))
	}
	return p.client(anyZone, options...)
}

// runLoad writes and reads a topic until ctx ends, and counts the records that were read.
func (p *peer) runLoad(ctx context.Context, topic string, load billLoad, read *atomic.Int64) error {
	records, perSecond := jsonRecords(distinctRecords), recordsIn(size(p.run, billRate, 3.0))/int64(len(zones))
	if load.flatOut {
		perSecond = -1 // for ProducerPerformance, no limit
	}
	payload := filepath.Join(p.dir, "orders")
	if err := os.WriteFile(payload, append(bytes.Join(records, []byte("\n")), '\n'), 0o600); err != nil {
		return err
	}
	clients, ctx := errgroup.WithContext(ctx)
	for _, zone := range zones {
		clients.Go(func() error { return p.consumeInZone(ctx, zone, topic, read) })
	}
	for _, zone := range load.producers() {
		clients.Go(func() error {
			if p.run.kafka == "" {
				return p.produceInZone(ctx, zone, topic, load, records, perSecond)
			}
			return p.javaInZone(ctx, zone, topic, load, payload, perSecond)
		})
	}
	return clients.Wait()
}

func (p *peer) consumeInZone(ctx context.Context, zone, topic string, read *atomic.Int64, options ...kgo.Opt) error {
	options = append(options, kgo.ConsumerGroup(topic), kgo.ConsumeTopics(topic), kgo.Balancers(kgo.RoundRobinBalancer()))
	c, err := p.zoneClient(zone, options...)
	if err != nil {
		return err
	}
	defer c.Close()
	for ctx.Err() == nil {
		read.Add(int64(c.PollFetches(ctx).NumRecords()))
	}
	return nil
}

func (p *peer) javaInZone(ctx context.Context, zone, topic string, load billLoad, payload string, perSecond int64) error {
	dir, err := os.MkdirTemp(p.dir, "producer-") // a zone may have several
	if err != nil {
		return err
	}
	config := filepath.Join(dir, "config")
	hosts := filepath.Join(dir, "hosts")
	properties := "bootstrap.servers=" + strings.Join(p.addrs, ",") + "\n"
	if p.cluster != nil {
		properties = byName(properties)
	}
	if load.lz4 {
		properties += "compression.type=lz4\n"
	}
	configErr := os.WriteFile(config, []byte(properties), 0o600)
	hostsErr := os.WriteFile(hosts, fmt.Appendln(nil, hostIn(zone), "localhost"), 0o600)
	if err := errors.Join(configErr, hostsErr); err != nil {
		return err
	}
	// The quick compiler alone takes less of the cores that the brokers need.
	env := []string{zoneVariable + "=" + zone, "_JAVA_OPTIONS=-XX:TieredStopAtLevel=1 -Djdk.net.hosts.file=" + hosts}
	out, err := p.run.script(ctx, env, "tool", "org.apache.kafka.tools.ProducerPerformance", "--topic", topic, "--payload-file", payload,
		"--num-records", fmt.Sprint(math.MaxInt32), "--throughput", fmt.Sprint(perSecond), "--command-config", config)
	if ctx.Err() != nil {
		return nil
	}
	return errors.Join(fmt.Errorf("ProducerPerformance ended early: %s", out), err)
}

// batchingLikeJava returns the options with which franz-go forms batches as Java's producer does by default.
func batchingLikeJava(codec kgo.CompressionCodec) []kgo.Opt {
	const batchBytes = 16 << 10
	return []kgo.Opt{
		kgo.ProducerBatchCompression(codec), kgo.ProducerBatchMaxBytes(batchBytes), kgo.ProducerLinger(5 * time.Millisecond),
		kgo.RecordPartitioner(kgo.UniformBytesPartitioner(batchBytes, true, true, nil)),
	}
}

// produceInZone stands in for Java without the script of --kafka.
func (p *peer) produceInZone(ctx context.Context, zone, topic string, load billLoad, records [][]byte, perSecond int64) error {
	const tick = 10 * time.Millisecond
	codec := kgo.NoCompression()
	if load.lz4 {
		codec = kgo.Lz4Compression()
	}
	c, err := p.zoneClient(zone, append(batchingLikeJava(codec), kgo.DefaultProduceTopic(topic))...)
	if err != nil {
		return err
	}
	defer c.Close()
	for began, sent := time.Now(), 0; sleep.For(ctx, tick) == nil; {
		for due := int(time.Since(began).Seconds() * float64(perSecond)); sent < due; sent++ {
			c.Produce(ctx, kgo.SliceRecord(records[sent%len(records)]), nil)
		}
	}
	return nil
}
