package kafka

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/objectstore/s3sim"
	"github.com/cpnode/cpnode/server/localcluster"
)

// zones have one broker of cpnode each.
var zones = []string{"a", "b", "c"}

// anyZone is the zone of a client that names none: its partitions are spread over all brokers.
const anyZone = ""

// peer is three brokers, of cpnode or of Apache Kafka.
type peer struct {
	run                              *run
	name                             string
	dir                              string
	addrs                            []string
	pids                             []int
	topics, partitions, brokersAdded int // created so far
	// bootstrap, if set, replaces addrs as the bootstrap address of new clients.
	bootstrap *bootstrap
	// transport has options that every client needs, such as TLS.
	transport []kgo.Opt

	// The remaining fields are nil for Apache Kafka.
	cluster    *localcluster.Cluster
	baseline   bool // it runs an earlier release
	bucket     *s3sim.Server
	brokers    []*localcluster.Node // without disks
	pprofAddrs []string             // of processes
	stopWatch  func()
	// adjustBroker, if set, changes each stateless broker before it starts.
	adjustBroker func(b *localcluster.Node, zone string)

	cleanups []func()
}

func (r *run) newPeer(name string) (*peer, error) {
	r.peers++
	p := &peer{run: r, name: name, dir: filepath.Join(r.dir, fmt.Sprint(r.peers))}
	return p, os.MkdirAll(p.dir, 0o700)
}

// onClose registers a cleanup. Cleanups run in reverse order.
func (p *peer) onClose(cleanup func()) { p.cleanups = append(p.cleanups, cleanup) }

// close ends the peer's clients, brokers and bucket.
func (p *peer) close() {
	for _, v := range slices.Backward(p.cleanups) {
		v()
	}
	p.cleanups = nil
}

// measure is the part of a workload that runs against one peer.
type measure func(context.Context, *peer) error

// onBoth measures cpnode, and then Apache Kafka if there is a script for it.
func (r *run) onBoth(ctx context.Context, m measure) error {
	if err := r.onCpnode(ctx, m); err != nil || r.kafka == "" {
		return err
	}
	return r.onKafka(ctx, m)
}

func clientID(zone string) string {
	if zone == anyZone {
		return "bench"
	}
	return "diskless_az=" + zone
}

// client lives until the peer is closed, at the latest. It waits for new topics, which the
// brokers of Apache Kafka learn of one after the other.
func (p *peer) client(zone string, options ...kgo.Opt) (*kgo.Client, error) {
	c, err := p.newClient(zone, options...)
	if err == nil {
		p.onClose(c.Close)
	}
	return c, err
}

// newClient is client for a caller that closes the client itself. It may be called concurrently.
func (p *peer) newClient(zone string, options ...kgo.Opt) (*kgo.Client, error) {
	options = slices.Concat(options, p.transport)
	seeds := p.addrs
	if p.bootstrap != nil {
		seeds = []string{bootstrapAddr}
		options = append(options, kgo.Dialer(p.bootstrap.dial))
	}
	return kgo.NewClient(append(options, kgo.SeedBrokers(seeds...), kgo.ClientID(clientID(zone)), kgo.UnknownTopicRetries(-1))...)
}

// route is a topic's diskless.latency. Apache Kafka ignores it.
type route string

const (
	byDefault route = "inline"
	viaBucket route = "bucket"
	viaLog    route = "low"
)

func (r route) String() string { return "`diskless.latency=" + string(r) + "`" }

// createTopic returns when every broker knows the topic.
func (p *peer) createTopic(ctx context.Context, partitions int, route route) (kadm.CreateTopicResponse, error) {
	configs := map[string]*string{}
	if route != "" && route != byDefault && p.cluster != nil {
		configs["diskless.latency"] = new(string(route))
		p.run.setting(route.String())
	}
	return p.createTopicWith(ctx, partitions, configs)
}

func (p *peer) createTopicWith(ctx context.Context, partitions int, configs map[string]*string) (kadm.CreateTopicResponse, error) {
	c, err := p.client(anyZone)
	if err != nil {
		return kadm.CreateTopicResponse{}, err
	}
	defer c.Close()
	p.topics, p.partitions = p.topics+1, p.partitions+partitions
	topic, err := kadm.NewClient(c).CreateTopic(ctx, int32(partitions), -1, configs, fmt.Sprint("topic-", p.topics))
	if err != nil {
		return topic, fmt.Errorf("creating a topic of %d partitions: %w", partitions, err)
	}
	return topic, p.awaitMetadata(ctx, topic.Topic)
}

// awaitMetadata returns when each broker knows these topics and all brokers, so that clients are
// sent to the broker of their zone.
func (p *peer) awaitMetadata(ctx context.Context, topics ...string) (err error) {
	for _, addr := range p.addrs {
		err = errors.Join(err, p.awaitMetadataAt(ctx, addr, topics))
	}
	return err
}

func (p *peer) awaitMetadataAt(ctx context.Context, addr string, topics []string) error {
	c, err := kgo.NewClient(append(slices.Clone(p.transport), kgo.SeedBrokers(addr))...)
	if err != nil {
		return err
	}
	defer c.Close()
	return localcluster.Eventually(ctx, "metadata at "+addr, func() (bool, error) {
		request := kmsg.NewPtrMetadataRequest()
		request.Topics = []kmsg.MetadataRequestTopic{} // nil asks for all
		for _, topic := range topics {
			request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: &topic})
		}
		response, err := request.RequestWith(ctx, c.SeedBrokers()[0])
		return err == nil && len(response.Brokers) == len(p.addrs) &&
			!slices.ContainsFunc(response.Topics, func(t kmsg.MetadataResponseTopic) bool { return t.ErrorCode != 0 }), nil
	})
}
