package config

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/cpnode/cpnode/internal/base/properties"
	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
)

// Imported is what a server.properties file comes to.
type Imported struct {
	// File is a valid configuration in YAML.
	File     string            `json:"file"`
	Settings map[string]string `json:"settings"`
	Ignored  []Ignored         `json:"ignored"`
	// Todo is what the operator has yet to decide.
	Todo []string `json:"todo"`
}

// Ignored is a line that was not imported. It never has the value.
type Ignored struct {
	Key    string `json:"key"` // empty if the line has none
	Line   int    `json:"line"`
	Reason string `json:"reason"`
}

type importer struct {
	Imported
	from    properties.File
	handled map[string]string // by Kafka's key: why it was ignored, or empty if it was imported
}

// Import converts the configuration of a Kafka broker. given are settings of cpnode, which go before the file's.
func Import(from properties.File, given map[string]string) (*Imported, error) {
	if !slices.ContainsFunc(from, func(p properties.Property) bool {
		return importedAs(p.Key) != "" || p.Key == "listeners" || p.Key == "log.dirs" || p.Key == "zookeeper.connect"
	}) {
		return nil, errors.New("contains no Kafka broker setting, such as node.id, listeners or log.dirs")
	}
	if from.Get("process.roles") == "controller" {
		return nil, errors.New("process.roles: this is a controller's file, and cpnode needs no controllers; import a broker's file")
	}
	m := &importer{Imported{Settings: map[string]string{}, Ignored: []Ignored{}, Todo: []string{}}, from, map[string]string{}}
	maps.Copy(m.Settings, given)
	m.importValues()
	m.importTimestampDifference()
	m.limitDeletion()
	m.dropUnsupportedTLS()
	if err := m.importListeners(); err != nil {
		return nil, err
	}
	m.completeNode()
	m.adviseOnDefaults()
	for _, p := range from {
		if reason, handled := m.handled[p.Key]; !handled || reason != "" {
			m.Ignored = append(m.Ignored, ignored(p, reason))
		}
	}
	m.File = m.render()
	return &m.Imported, checkImported(m.File)
}

func (m *importer) todo(format string, args ...any) {
	m.Todo = append(m.Todo, fmt.Sprintf(format, args...))
}

// importValues takes the keys that map one to one.
func (m *importer) importValues() {
	for _, p := range m.from {
		k, known := keyNamed(importedAs(p.Key))
		if !known {
			continue
		}
		value := kafkaValue(k, m.from.Get(p.Key))
		if earlier, set := m.Settings[k.Name]; set && earlier != value {
			m.handled[p.Key] = k.Name + " is already set"
		} else if m.handled[p.Key] = unfit(k, value); m.handled[p.Key] == "" {
			m.Settings[k.Name] = value
		} else if value != "" {
			m.todo("%s on line %d was not imported: %s.", p.Key, p.Line, m.handled[p.Key])
		}
	}
}

// importTimestampDifference imports the key with which Kafka 3 limits timestamps in both directions. The newer keys take precedence.
func (m *importer) importTimestampDifference() {
	const difference = "log.message.timestamp.difference.max.ms"
	value := m.from.Get(difference)
	if value == "" {
		return
	}
	m.handled[difference] = "newer keys override it"
	for _, newer := range []string{"log.message.timestamp.before.max.ms", "log.message.timestamp.after.max.ms"} {
		k, _ := keyNamed(importedAs(newer))
		if _, isSet := m.Settings[k.Name]; isSet || m.from.Get(newer) != "" {
			continue
		}
		value := kafkaValue(k, value)
		if reason := unfit(k, value); reason != "" {
			m.todo("%s was not imported as %s: %s.", difference, k.Name, reason)
			continue
		}
		m.Settings[k.Name] = value
		m.handled[difference] = ""
	}
}

// maxTimestampAheadMs is the highest value of message.timestamp.after.max.ms.
const maxTimestampAheadMs = 10 * year

// kafkaValue is a value as cpnode spells it.
func kafkaValue(k Key, value string) string {
	if k.Type() == "bool" {
		return strings.ToLower(value)
	}
	if ms, err := strconv.ParseInt(value, 10, 64); err == nil && k.Name == topicconfig.TimestampAfterMaxMs.Name {
		return strconv.FormatInt(min(ms, maxTimestampAheadMs), 10) // Kafka 3's default is the largest int64, for no limit
	}
	return value
}

// unfit says why a key cannot have a value, without quoting that; empty if it can.
func unfit(k Key, value string) string {
	switch {
	case value == "" && k.Name != topicconfig.CleanupPolicy.BrokerKey: // an empty policy neither deletes nor compacts
		return "it has no value"
	case strings.Contains(value, "${"):
		return "its value is a variable; set " + k.Env() + " instead"
	case k.Name == "node.id" && strings.HasPrefix(value, "-"):
		return "cpnode does not generate node ids"
	case k.field(new(Default())).Set(value) != nil:
		return fmt.Sprintf("%s must be %s", k.Name, cmp.Or(k.allowed(), "a "+k.Type()))
	}
	return ""
}

// completeNode adds what a node needs and Kafka has no key for.
func (m *importer) completeNode() {
	if m.Settings["node.id"] == "" {
		m.Settings["node.id"] = "1"
		m.todo("Give each node its own node.id.")
	}
	if m.Settings["object.store.url"] == "" {
		m.Settings["object.store.type"] = "directory"
		m.Settings["object.store.directory"] = cmp.Or(m.Settings["data.dir"], Default().Node.DataDir) + "-objects"
		m.todo("Records are stored in a local directory, which is suitable only for a trial. Replace object.store.type and " +
			"object.store.directory with object.store.url, such as s3://BUCKET/PREFIX.")
	}
	if len(properties.List(m.from.Get("controller.quorum.voters", "controller.quorum.bootstrap.servers", "zookeeper.connect"))) > 1 ||
		m.above("default.replication.factor", 1) || m.above("offsets.topic.replication.factor", 1) {
		m.todo("This is a single-node cluster. For three nodes, set raft.addr, peers, and raft.tls.* or raft.secret.file on each node.")
	}
}

func (m *importer) above(key string, n int) bool {
	value, _ := strconv.Atoi(m.from.Get(key))
	return value > n
}

// unenforcedKeys restrict clients in a way that no key of cpnode can.
var unenforcedKeys = []string{
	"max.connections", "max.connection.creation.rate", "create.topic.policy.class.name", "alter.config.policy.class.name",
}

// adviseOnDefaults names what differs although the file does not mention it, or that it mentions in vain.
func (m *importer) adviseOnDefaults() {
	if m.from.Get("log.retention.ms", "log.retention.minutes", "log.retention.hours") == "" && m.retentionObstacle() == "" {
		m.todo("Kafka deletes records after 7 days by default, but cpnode keeps them. To match Kafka, set log.retention.hours: 168.")
	}
	if m.from.Get("auto.create.topics.enable") == "" {
		m.todo("Kafka creates topics on first use by default, but cpnode does not. To match Kafka, set auto.create.topics.enable: true.")
	}
	if m.Settings["broker.rack"] != "" && m.Settings["client.subnet.zone.map"] == "" && m.Settings["listener.zone.map"] == "" {
		m.todo("Set client.subnet.zone.map, such as 10.0.16.0/20=us-east-1a. Otherwise producers, and consumers without client.rack, " +
			"use the brokers of all zones.")
	}
	for _, key := range unenforcedKeys {
		if m.from.Get(key) != "" {
			m.todo("%s is not enforced: cpnode accepts requests that Kafka rejected because of this setting.", key)
		}
	}
	if m.from.Get("authorizer.class.name") != "" {
		m.todo("Users and ACLs are not in this file. Add them with `cpnode user add` and `cpnode acl add`, then run `cpnode access on`.")
	}
}

// plainScalar needs no quotes in YAML.
var plainScalar = regexp.MustCompile(`^(-?\d+|[A-Za-z/][\w./:,;=-]*[\w/])$`)

func (m *importer) render() string {
	var b strings.Builder
	b.WriteString("# cpnode configuration, imported from an Apache Kafka configuration. Use it with: cpnode serve --config FILE\n")
	for _, text := range m.Todo {
		wrap(&b, "# TODO:", "#      ", text, exampleColumns)
	}
	for _, g := range groups {
		title := "\n# == " + g.title + "\n"
		for _, k := range g.keys {
			value, set := m.Settings[k.Name]
			if !set {
				continue
			}
			if !plainScalar.MatchString(value) || strings.EqualFold(value, "null") {
				value = strconv.Quote(value)
			}
			fmt.Fprintf(&b, "%s%s: %s\n", title, k.Name, value)
			title = ""
		}
	}
	return b.String()
}

// checkImported reads the file back as serve would.
func checkImported(file string) error {
	l := &Loaded{Config: Default(), Origins: map[string]string{}}
	for _, k := range Keys {
		l.Origins[k.Name] = "default"
	}
	settings, err := parseFile([]byte(file))
	for _, s := range settings {
		err = cmp.Or(err, l.set(s.key, s.text, "imported"))
	}
	if err = cmp.Or(err, l.resolveObjectStore()); err != nil {
		return err
	}
	return l.Validate()
}
