package config

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/internal/base/properties"
	"github.com/cpnode/cpnode/internal/base/spelling"
	"github.com/cpnode/cpnode/internal/base/textfile"
)

// sameKeys mean the same in Kafka's server.properties and here.
var sameKeys = []string{
	"broker.rack", "auto.create.topics.enable", "num.partitions", "message.max.bytes", "socket.request.max.bytes", "fetch.max.bytes",
	"offsets.retention.minutes",
	"group.initial.rebalance.delay.ms", "group.min.session.timeout.ms", "group.max.session.timeout.ms", "group.max.size",
	"transaction.max.timeout.ms", "transactional.id.expiration.ms", "producer.id.expiration.ms", "super.users",
	"delete.topic.enable", "connections.max.reauth.ms", "ssl.enabled.protocols", "ssl.cipher.suites",
	"errors.deadletterqueue.topic.name.prefix", "errors.deadletterqueue.auto.create.topics.enable",
	"max.connections.per.ip", "max.connections.per.ip.overrides",
}

// sameFamilies matches further keys that mean the same in both, if cpnode has them.
var sameFamilies = regexp.MustCompile(`^(group\.(consumer|share|streams)|log|compression|max\.decompressed)\.`)

// ownLogKeys configure the log of the process, and not that of a partition.
var ownLogKeys = []string{"log.level", "log.format"}

// renamedKeys have another name here.
var renamedKeys = map[string]string{
	"node.id": "node.id", "broker.id": "node.id",
	"log.message.timestamp.after.max.ms": "message.timestamp.after.max.ms",
	"log.cleaner.enable":                 "compaction.enable",
	"log.retention.check.interval.ms":    "retention.enforcement.interval.ms",
}

// importedAs is the key that has the meaning of one of Kafka's; empty for none.
func importedAs(kafkaKey string) string {
	name, isRenamed := renamedKeys[kafkaKey]
	isSame := slices.Contains(sameKeys, kafkaKey) || sameFamilies.MatchString(kafkaKey)
	if isSame && !isRenamed && !slices.Contains(ownLogKeys, kafkaKey) {
		name = kafkaKey
	}
	if _, known := keyNamed(name); !known {
		return ""
	}
	return name
}

func keyNamed(name string) (Key, bool) {
	i := slices.IndexFunc(Keys, func(k Key) bool { return k.Name == name })
	if i < 0 {
		return Key{}, false
	}
	return Keys[i], true
}

// otherKeys says why Kafka's other keys have no meaning here. The first pattern that matches counts.
var otherKeys = []struct {
	pattern *regexp.Regexp
	reason  string
}{
	{regexp.MustCompile(`^(listener\.name\..*\.)?sasl\.enabled\.mechanisms$`),
		"sasl.enabled.mechanisms applies to every listener, and is imported from the listeners that clients use"},
	{regexp.MustCompile(`^listener\.name\..*\.ssl\.(enabled\.protocols|cipher\.suites)$`),
		"ssl.enabled.protocols and ssl.cipher.suites apply to every listener"},
	{regexp.MustCompile(`^(sasl|listener\.name\..*\.sasl)\.`),
		"users are stored in the cluster (see cpnode user add), or authenticate with tokens from the provider in sasl.oauthbearer.*"},
	{regexp.MustCompile(`^(ssl|listener\.name\..*\.ssl)\.`),
		"TLS listeners use the PEM files of tls.* and listener.tls.*"},
	{regexp.MustCompile(`^(authorizer\.|allow\.everyone\.|principal\.builder\.)`),
		"ACLs are built in, and deny whatever is not allowed: see cpnode acl and cpnode access"},
	{regexp.MustCompile(`^controller\.quota\.`), "the mutation quota has a fixed burst of 11 seconds; its rate is set with cpnode quota"},
	{regexp.MustCompile(`^(zookeeper\.|controller\.|process\.roles$|metadata\.|broker\.(id\.gen|heartbeat|session)|reserved\.broker\.)`),
		"the nodes are their own Raft quorum: see peers"},
	{regexp.MustCompile(`^log\.dirs?$`), "records are stored in the object store; data.dir " +
		"contains the node's state, and must be a new directory"},
	{regexp.MustCompile(`^(offsets\.topic|transaction\.state\.log|share\.coordinator)\.`), "no internal topic holds the state"},
	{regexp.MustCompile(`^client\.rack$`), "it belongs in a consumer's configuration; a broker has broker.rack and client.subnet.zone.map"},
	{regexp.MustCompile(`^replica\.selector\.class$`), "consumers with client.rack always fetch from a broker with that broker.rack"},
	{regexp.MustCompile(`^(replica\.|num\.replica\.|default\.replication\.|min\.insync\.|` +
		`unclean\.leader\.|auto\.leader\.|leader\.imbalance\.|controlled\.shutdown\.)`),
		"partitions have no replicas"},
	{regexp.MustCompile(`^(security\.)?inter\.broker\.|^control\.plane\.listener\.`),
		"brokers forward group requests to each other's first Kafka listener, or to broker.peer.addr"},
	{regexp.MustCompile(`^log\.cleaner\.`), "compaction is tuned with the compaction.* keys"},
	{regexp.MustCompile(`^(log\.(segment|roll|flush|index|preallocate|local|message)|remote\.log\.|rsm\.|rlmm\.|num\.recovery\.)`),
		"there are no local log segments"},
	{regexp.MustCompile(
		`^(num\.(network|io)\.threads|background\.threads|queued\.max\.|socket\.(send|receive|listen)|max\.connection|connections\.max\.)`),
		"threads, socket buffers and connection limits are sized automatically"},
	{regexp.MustCompile(`^(metric\.reporters|metrics\.|kafka\.metrics\.|auto\.include\.jmx)`),
		"metrics are served to Prometheus at /metrics"},
	{regexp.MustCompile(`^quota\.`), "quotas are set with cpnode quota"},
	{regexp.MustCompile(`^(advertised\.)?(host\.name|port)$`), "use listeners and advertised.listeners"},
	{regexp.MustCompile(`^group\.share\.`), "share groups are always enabled, have one assignor, and keep their state in Raft"},
	{regexp.MustCompile(`^group\.streams\.`), "streams groups are always enabled, have one assignor, and no warm-up tasks"},
	{regexp.MustCompile(`^(config\.providers|confluent\.|delegation\.token\.|password\.encoder\.)`), "it is not supported"},
}

// whyIgnored is empty for a key that is not known as Kafka's.
func whyIgnored(kafkaKey string) string {
	for _, other := range otherKeys {
		if other.pattern.MatchString(kafkaKey) {
			return other.reason
		}
	}
	return ""
}

const importHint = "`cpnode config import` converts a server.properties file"

// unknownKeyHint follows "unknown key". otherKeys claims whole families such as ssl.*, so a near key of the same family goes first.
func unknownKeyHint(name string, known []string) string {
	family, _, _ := strings.Cut(name, ".")
	if importedAs(name) == "" && strings.HasPrefix(spelling.Nearest(name, known), family+".") {
		return spelling.Suggest(name, known)
	}
	return cmp.Or(kafkaHint(name), spelling.Suggest(name, known))
}

// kafkaHint follows "unknown key" for one of Kafka's; empty for any other.
func kafkaHint(name string) string {
	reason := whyIgnored(name)
	if own := importedAs(name); own != "" {
		reason = "use " + own
	}
	if reason == "" {
		return ""
	}
	return "; it is Apache Kafka's: " + reason + " (" + importHint + ")"
}

// keyShape is that of the keys of Kafka and its plugins.
var keyShape = regexp.MustCompile(`^(listeners|port|[a-z][a-z0-9]*(\.[A-Za-z0-9_-]{1,40})+)$`)

// looksLikeProperties is true for a file whose first setting is key=value.
func looksLikeProperties(data []byte) bool {
	f, err := properties.Parse(data)
	if err != nil || len(f) == 0 || !keyShape.MatchString(f[0].Key) {
		return false
	}
	return regexp.MustCompile(regexp.QuoteMeta(f[0].Key) + `[ \t]*=`).Match(textfile.Decode(data))
}

// ignored describes a property without its value. A line that lost its backslash turns part of a password or a
// private key into a key, so a key is named only if it looks like one.
func ignored(p properties.Property, reason string) Ignored {
	reason = cmp.Or(reason, whyIgnored(p.Key))
	if !keyShape.MatchString(p.Key) || reason == "" && p.Value == "" {
		return Ignored{Line: p.Line, Reason: "it is not a setting; is the previous line missing a trailing backslash?"}
	}
	return Ignored{p.Key, p.Line, cmp.Or(reason, "cpnode has no such setting")}
}
