package broker

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
	"github.com/cpnode/cpnode/ops"
)

// protocolVersion is the last value that Kafka had for inter.broker.protocol.version. Consoles take that key for the cluster's
// version, and hide features without it.
const protocolVersion = "3.9-IV0"

// brokerEntries are the settings of this broker that Kafka has a name for. Clients cannot change them.
func (b *Broker) brokerEntries(ctx context.Context, id int32) []configEntry {
	var values, builtIn configValues
	values.addOfBroker(&b.config, id, b.topicDefaults())
	values.addOfCluster(b.plane.Settings())
	values.addListeners(b.ownListeners())
	builtIn.addOfBroker(new(DefaultConfig()), -1, nil)
	builtIn.addOfCluster(defaultClusterSettings())
	replicas := cluster.DefaultReplicationFactor(b.brokers.List(ctx)) // no key sets it, so it is always the default
	values.add("default.replication.factor", kmsg.ConfigTypeInt, replicas)
	builtIn.add("default.replication.factor", kmsg.ConfigTypeInt, replicas)
	defaults := map[string]string{}
	for _, e := range builtIn {
		defaults[e.Name] = *e.Value
	}
	for i := range values {
		e := &values[i]
		e.ReadOnly = true
		e.Source = kmsg.ConfigSourceStaticBrokerConfig
		if value, has := defaults[e.Name]; has && value == *e.Value {
			e.Source = kmsg.ConfigSourceDefaultConfig
		}
		e.ConfigSynonyms = []configSynonym{{Name: e.Name, Value: e.Value, Source: e.Source}}
	}
	slices.SortFunc(values, func(x, y configEntry) int { return cmp.Compare(x.Name, y.Name) })
	return values
}

// defaultClusterSettings are those of a node that sets no key.
func defaultClusterSettings() ops.Settings {
	const day = 24 * time.Hour
	s := ops.DefaultSettings()
	s.Compaction = true
	s.Expiry = ops.ExpirySettings{
		OffsetsMs:         (7 * day).Milliseconds(),
		ProducerIDMs:      day.Milliseconds(),
		TransactionalIDMs: (7 * day).Milliseconds(),
		RetentionCheckMs:  time.Minute.Milliseconds(),
	}
	return s
}

// configValues are entries that have only their names, types and values.
type configValues []configEntry

func (v *configValues) add(name string, kind kmsg.ConfigType, value any) {
	*v = append(*v, configEntry{Name: name, Value: new(fmt.Sprint(value)), ConfigType: kind})
}

func (v *configValues) addOfBroker(c *Config, id int32, newTopics map[string]string) {
	v.add("auto.create.topics.enable", kmsg.ConfigTypeBoolean, c.AutoCreateTopics)
	v.add("broker.id", kmsg.ConfigTypeInt, id)
	v.add("broker.rack", kmsg.ConfigTypeString, c.Rack)
	v.add("connections.max.reauth.ms", kmsg.ConfigTypeLong, millis(c.MaxReauth))
	v.add("delete.topic.enable", kmsg.ConfigTypeBoolean, !c.DisableTopicDeletion)
	v.add("errors.deadletterqueue.auto.create.topics.enable", kmsg.ConfigTypeBoolean, c.AutoCreateDeadLetterTopics)
	v.add("errors.deadletterqueue.topic.name.prefix", kmsg.ConfigTypeString, c.DeadLetterPrefix)
	v.add("fetch.max.bytes", kmsg.ConfigTypeInt, c.MaxFetchBytes)
	v.add("inter.broker.protocol.version", kmsg.ConfigTypeString, protocolVersion)
	v.add("log.dirs", kmsg.ConfigTypeList, logDir)
	v.add("max.connections.per.ip", kmsg.ConfigTypeInt, c.maxConnectionsPerIP())
	v.add("max.connections.per.ip.overrides", kmsg.ConfigTypeString, c.MaxConnectionsPerIPOverrides)
	v.add("node.id", kmsg.ConfigTypeInt, id)
	v.add("num.partitions", kmsg.ConfigTypeInt, c.Partitions)
	v.add("queued.max.request.bytes", kmsg.ConfigTypeLong, c.MemoryBytes)
	v.add("socket.request.max.bytes", kmsg.ConfigTypeInt, c.MaxRequestBytes)
	v.add("transaction.max.timeout.ms", kmsg.ConfigTypeInt, millis(c.maxTransactionTimeout()))
	v.addOfGroups(c)
	for _, key := range topicconfig.All() {
		if key.BrokerKey != "" {
			v.add(key.BrokerKey, configTypes[topicKeys[key.Name].Kind], c.topicValue(newTopics, key.Name))
		}
	}
	retentionMs := topicconfig.RetentionMs.Of(newTopics)
	v.add("log.retention.minutes", kmsg.ConfigTypeInt, inUnits(retentionMs, time.Minute))
	v.add("log.retention.hours", kmsg.ConfigTypeInt, inUnits(retentionMs, time.Hour))
}

// inUnits converts a retention time to a config of the type INT. It rounds down, so that it promises no more than is kept.
func inUnits(ms int64, unit time.Duration) int64 {
	if ms < 0 {
		return -1
	}
	return min(ms/unit.Milliseconds(), math.MaxInt32)
}

func (v *configValues) addOfGroups(c *Config) {
	v.add("group.initial.rebalance.delay.ms", kmsg.ConfigTypeInt, millis(c.InitialRebalanceDelay))
	v.add("group.max.session.timeout.ms", kmsg.ConfigTypeInt, millis(c.MaxSessionTimeout))
	v.add("group.max.size", kmsg.ConfigTypeInt, c.MaxGroupMembers)
	v.add("group.min.session.timeout.ms", kmsg.ConfigTypeInt, millis(c.MinSessionTimeout))
	v.add("group.consumer.max.size", kmsg.ConfigTypeInt, c.consumerGroups().MaxMembers)
	v.add("group.share.max.size", kmsg.ConfigTypeInt, c.shareGroups().MaxMembers)
	v.add("group.share.max.share.sessions", kmsg.ConfigTypeInt, cmp.Or(c.MaxShareSessions, defaultMaxShareSessions))
	v.add("group.streams.max.size", kmsg.ConfigTypeInt, c.streamsGroups().MaxMembers)
	v.add("group.streams.max.standby.replicas", kmsg.ConfigTypeInt, c.streamsGroups().MaxStandbyReplicas)
	for key, within := range c.groupRanges() {
		v.add(key.BrokerKey(""), kmsg.ConfigTypeInt, within.Default)
		if key.BrokerBounds {
			v.add(key.BrokerKey("min."), kmsg.ConfigTypeInt, within.Min)
			v.add(key.BrokerKey("max."), kmsg.ConfigTypeInt, within.Max)
		}
	}
}

// addOfCluster adds what the nodes do for all brokers. It adds nothing if the control plane does not tell.
func (v *configValues) addOfCluster(s ops.Settings) {
	if s.Expiry == (ops.ExpirySettings{}) {
		return
	}
	const never = math.MaxInt32 // Kafka has no value for that
	v.add("broker.session.timeout.ms", kmsg.ConfigTypeInt, s.BrokerSessionMs)
	v.add("log.cleaner.enable", kmsg.ConfigTypeBoolean, s.Compaction)
	v.add("log.retention.check.interval.ms", kmsg.ConfigTypeLong, s.Expiry.RetentionCheckMs)
	v.add("offsets.retention.minutes", kmsg.ConfigTypeInt, inUnits(s.Expiry.OffsetsMs, time.Minute))
	v.add("producer.id.expiration.ms", kmsg.ConfigTypeInt, min(cmp.Or(s.Expiry.ProducerIDMs, never), never))
	v.add("transactional.id.expiration.ms", kmsg.ConfigTypeInt, min(cmp.Or(s.Expiry.TransactionalIDMs, never), never))
}

// ownListeners returns this broker's listeners, with their advertised addresses.
func (b *Broker) ownListeners() []ops.Listener {
	return ops.BrokerListeners(append([]string{b.address()}, b.config.namedEndpoints()...), b.config.TLSAdvertisedAddr)
}

func (v *configValues) addListeners(listeners []ops.Listener) {
	var advertised, protocols []string
	for _, l := range listeners {
		advertised = append(advertised, l.Name+"://"+l.Addr)
		protocols = append(protocols, l.Name+":"+l.Protocol)
	}
	v.add("advertised.listeners", kmsg.ConfigTypeList, strings.Join(advertised, ","))
	v.add("listener.security.protocol.map", kmsg.ConfigTypeString, strings.Join(protocols, ","))
}

// throttleKeys limit the rate at which Kafka's brokers move replicas. Tools set them before a reassignment, and delete them after it.
var throttleKeys = []string{
	"leader.replication.throttled.rate", "follower.replication.throttled.rate", "replica.alter.log.dirs.io.max.bytes.per.second",
}

// onlyThrottles reports whether a change is about a broker's throttleKeys and nothing else.
func (change *configChange) onlyThrottles() bool {
	isOther := func(op configOp) bool { return !slices.Contains(throttleKeys, op.Name) }
	return change.kind == kmsg.ConfigResourceTypeBroker && len(change.ops) > 0 && !slices.ContainsFunc(change.ops, isOther)
}

// checkThrottles validates such a change. Nothing needs to be stored: no records move, so every rate is kept.
func (change *configChange) checkThrottles() itemStatus {
	if _, err := strconv.ParseInt(change.name, 10, 32); err != nil && change.name != "" {
		return errorStatus(kerr.InvalidRequest, "the name of a broker must be its id, or empty for all brokers")
	}
	for _, op := range change.ops {
		if op.Op == kmsg.IncrementalAlterConfigOpDelete {
			continue
		}
		rate, err := strconv.ParseInt(strings.TrimSpace(*op.Value), 10, 64)
		if err != nil || rate < 0 || op.Op != kmsg.IncrementalAlterConfigOpSet {
			return errorStatus(kerr.InvalidRequest, op.Name+": set it to a number of bytes per second, or delete it")
		}
	}
	return itemStatus{}
}
