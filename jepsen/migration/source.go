package migration

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/cpnode/cpnode/internal/net/loopback"
	"github.com/cpnode/cpnode/jepsen/cluster"
	"github.com/cpnode/cpnode/jepsen/runner"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

// patience allows for JVMs that start beside the nodes.
const patience = 3 * time.Minute

// source is Apache Kafka. Its own clients use one listener; cpnode logs in to another, behind the proxy.
type source struct {
	dir, jars, password string
	brokers             []*sourceBroker // by id
	proxy               *proxy
	admin               *kadm.Client
}

type sourceBroker struct {
	dir                         string
	direct, guarded, controller string
	process                     *exec.Cmd
}

const serverProperties = `process.roles=broker,controller
node.id=%d
controller.quorum.voters=%s
listeners=DIRECT://%s,GUARDED://%s,CONTROLLER://%s
advertised.listeners=DIRECT://%[3]s,GUARDED://%[6]s
listener.security.protocol.map=DIRECT:PLAINTEXT,GUARDED:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT
inter.broker.listener.name=DIRECT
controller.listener.names=CONTROLLER
sasl.enabled.mechanisms=PLAIN
listener.name.guarded.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_cpnode="%s";
log.dirs=%s
default.replication.factor=%d
offsets.topic.replication.factor=%[9]d
transaction.state.log.replication.factor=%[9]d
min.insync.replicas=%[10]d
transaction.state.log.min.isr=%[10]d
offsets.topic.num.partitions=3
transaction.state.log.num.partitions=3
auto.create.topics.enable=false
group.initial.rebalance.delay.ms=0
broker.heartbeat.interval.ms=500
broker.session.timeout.ms=5000
log.cleaner.backoff.ms=500
log.cleaner.dedupe.buffer.size=10485760
`

func startSource(ctx context.Context, t *runner.Testbed) *source {
	fetch := exec.CommandContext(ctx, filepath.Join(must.Get(cluster.ModuleRoot(ctx)), "test", "e2e", "kafka", "jars"))
	fetch.Stderr = os.Stderr
	s := &source{dir: t.Path("source"), jars: strings.TrimSpace(string(must.Get(fetch.Output()))), password: rand.Text(), proxy: newProxy()}
	t.Defer(s.close)
	var voters []string
	for id := range t.Options.SourceBrokers {
		b := &sourceBroker{dir: filepath.Join(s.dir, fmt.Sprint(id))}
		b.direct, b.guarded, b.controller = must.Get(loopback.FreeAddr()), must.Get(loopback.FreeAddr()), must.Get(loopback.FreeAddr())
		s.brokers, voters = append(s.brokers, b), append(voters, fmt.Sprint(id, "@", b.controller))
	}
	must.Do(os.Mkdir(s.dir, 0o700))
	for id, b := range s.brokers {
		properties := fmt.Appendf(nil, serverProperties, id, strings.Join(voters, ","), b.direct, b.guarded, b.controller,
			s.proxy.listen(b.guarded), s.password, b.dir, len(s.brokers), (len(s.brokers)+1)/2)
		must.Do(os.WriteFile(b.dir+".properties", properties, 0o600))
		out, err := s.java("kafka.tools.StorageTool", "format", "-t", "c291cmNlLW9mLWplcHNlbg", "-c", b.dir+".properties").CombinedOutput()
		must.Hold(err == nil, "formatting Kafka's storage: %w: %s", err, out)
		s.start(b)
	}
	s.admin = kadm.NewClient(connect(s.addrs()))
	s.awaitHealthy(ctx)
	return s
}

func (s *source) java(args ...string) *exec.Cmd {
	command := exec.Command("java", append([]string{"-Xmx384m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", s.jars + "/*"},
		args...)...)
	command.SysProcAttr = localcluster.DiesWithUs()
	return command
}

func (s *source) start(b *sourceBroker) {
	log := must.Get(os.OpenFile(b.dir+".log", os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600))
	defer func() { _ = log.Close() }() // the child has its own descriptor
	command := s.java("kafka.Kafka", b.dir+".properties")
	command.Stdout, command.Stderr = log, log
	must.Do(command.Start())
	b.process = command
}

func (b *sourceBroker) kill() {
	if b.process != nil {
		_ = b.process.Process.Kill()
		_ = b.process.Wait()
		b.process = nil
	}
}

func (s *source) close() error {
	for _, b := range s.brokers {
		b.kill()
	}
	if s.admin != nil {
		s.admin.Close()
	}
	s.proxy.close()
	return nil
}

func (s *source) addrs() (direct []string) {
	for _, b := range s.brokers {
		direct = append(direct, b.direct)
	}
	return direct
}

// clientFile writes the nodes' migration.source.file.
func (s *source) clientFile() string {
	const text = `bootstrap.servers=%s
security.protocol=SASL_PLAINTEXT
sasl.mechanism=PLAIN
sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="cpnode" password="%s";
`
	path := filepath.Join(s.dir, "client.properties")
	must.Do(os.WriteFile(path, fmt.Appendf(nil, text, strings.Join(s.proxy.addrs, ","), s.password), 0o600))
	return path
}

// awaitHealthy returns when every broker responds and all replicas are in sync, so that the next kill loses nothing.
func (s *source) awaitHealthy(ctx context.Context) {
	must.RetryWithin(ctx, patience, "Kafka's brokers", func() {
		must.Sleep(ctx, 200*time.Millisecond)
		metadata := must.Get(s.admin.Metadata(ctx))
		must.Hold(len(metadata.Brokers) == len(s.brokers), "it has %d", len(metadata.Brokers))
		must.Get(s.admin.ApiVersions(ctx)).Each(func(v kadm.BrokerApiVersions) { must.Do(v.Err) })
		metadata.Topics.EachPartition(func(p kadm.PartitionDetail) {
			must.Hold(p.Leader >= 0 && len(p.ISR) == len(p.Replicas), "%s-%d is not in sync", p.Topic, p.Partition)
		})
	})
}

func (s *source) leader(ctx context.Context, topic string) *sourceBroker {
	s.awaitHealthy(ctx)
	return s.brokers[must.Get(s.admin.Metadata(ctx, topic)).Topics[topic].Partitions[0].Leader]
}

// fenceBytes is the max.message.bytes of a fence, and ownBytes that of the topics without one.
const fenceBytes, ownBytes = "78", "900000"

func (s *source) config(ctx context.Context, topic string) map[string]string {
	described := must.Get(s.admin.DescribeTopicConfigs(ctx, topic))
	must.Do(described[0].Err)
	values := map[string]string{}
	for _, c := range described[0].Configs {
		values[c.Key] = c.MaybeValue()
	}
	return values
}

func (s *source) awaitFence(ctx context.Context, topic string) {
	must.RetryWithin(ctx, patience, "the fence", func() {
		must.Hold(s.config(ctx, topic)["max.message.bytes"] == fenceBytes, "none is set")
	})
}

func (s *source) awaitNoFence(ctx context.Context, topic string) {
	must.Retry(ctx, "the topic's own configs", func() {
		config := s.config(ctx, topic)
		must.Hold(config["max.message.bytes"] == ownBytes && config["compression.type"] == "producer", FenceLeft)
	})
}

func (s *source) liftFence(ctx context.Context, topic string) {
	s.alter(ctx, topic, "max.message.bytes", ownBytes)
	s.alter(ctx, topic, "compression.type", "producer")
}

func (s *source) alter(ctx context.Context, topic, key, value string) {
	must.Do(must.Get(s.admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: key, Value: &value}}, topic))[0].Err)
}
