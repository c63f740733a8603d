package server

import (
	"cmp"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/cpnode/cpnode/internal/net/hostport"
	"github.com/cpnode/cpnode/ops"
)

// maxKafkaListeners bounds a broker's registration and the series of its metrics.
const maxKafkaListeners = 16

const (
	listenersKey   = "listeners"
	advertisedKey  = "advertised.listeners"
	protocolMapKey = "listener.security.protocol.map"
	kafkaAddrKey   = "kafka.listen.addr"
)

var (
	protocols    = []string{ops.ProtocolPlaintext, ops.ProtocolSSL, ops.ProtocolSASLPlaintext, ops.ProtocolSASLSSL}
	listenerName = regexp.MustCompile(`^[A-Z0-9_-]{1,64}$`)
)

// kafkaListenerConfig is one Kafka listener, whichever keys describe it. Its Addr is empty unless one is advertised.
type kafkaListenerConfig struct {
	ops.Listener
	listen string
	key    string // that has listen
	tls    TLS    // zero unless it uses TLS
}

// kafkaListeners are those of KafkaAddr, KafkaTLSAddr and KafkaListeners, in that order.
func (c *Config) kafkaListeners() ([]kafkaListenerConfig, error) {
	all, err := c.boundListeners()
	if err != nil {
		return nil, err
	}
	return all, cmp.Or(c.setProtocols(all), c.setAdvertised(all), c.setTLS(all), c.checkZonedListeners(all))
}

// checkZonedListeners notices a misspelled name, whose clients would cross zones. A node without listeners may share its file
// with brokers. The broker checks the syntax.
func (c *Config) checkZonedListeners(all []kafkaListenerConfig) error {
	for _, item := range listItems(c.Kafka.ListenerZones) {
		name, _, _ := strings.Cut(strings.Replace(item, "=", ":", 1), ":")
		name = strings.ToUpper(strings.TrimSpace(name))
		if len(all) > 0 && name != "" && !slices.ContainsFunc(all, func(l kafkaListenerConfig) bool { return l.Name == name }) {
			return fmt.Errorf("listener.zone.map: there is no listener %q; correct the name, or add it to %s", name, listenersKey)
		}
	}
	return nil
}

func (c *Config) boundListeners() ([]kafkaListenerConfig, error) {
	named, err := parseListeners(listenersKey, c.KafkaListeners)
	if err != nil {
		return nil, err
	}
	all := slices.DeleteFunc([]kafkaListenerConfig{
		{Name: ops.ProtocolPlaintext, listen: c.KafkaAddr, key: kafkaAddrKey},
		{Name: ops.ProtocolSSL, listen: c.KafkaTLSAddr, key: "kafka.tls.listen.addr"},
	}, func(l kafkaListenerConfig) bool { return l.listen == "" })
	for _, l := range named {
		for _, other := range all {
			if other.Name == l.Name {
				return nil, fmt.Errorf("%s: %s is the listener of %s; set only one of them, or use another name",
					listenersKey, l.Name, other.key)
			}
			if other.listen == l.Addr && !strings.HasSuffix(l.Addr, ":0") {
				return nil, fmt.Errorf("%s: %s and %s both listen on %s; give each its own port", listenersKey, other.Name, l.Name, l.Addr)
			}
		}
		all = append(all, kafkaListenerConfig{Name: l.Name, listen: l.Addr, key: listenersKey})
	}
	if len(all) > maxKafkaListeners {
		return nil, fmt.Errorf("%s: a broker can have at most %d listeners", listenersKey, maxKafkaListeners)
	}
	return all, nil
}

func (c *Config) setProtocols(all []kafkaListenerConfig) error {
	mapped, err := parseProtocolMap(c.KafkaProtocolMap)
	if err != nil {
		return err
	}
	for i := range all {
		l := &all[i]
		switch l.Protocol = cmp.Or(mapped[l.Name], l.Name); {
		case !slices.Contains(protocols, l.Protocol):
			return fmt.Errorf("%s: the listener %s has no security protocol; add %[2]s:PLAINTEXT, or SSL, SASL_PLAINTEXT or SASL_SSL",
				protocolMapKey, l.Name)
		// Earlier releases send clients to these two by whether they use TLS, so they are registered without a protocol.
		case (l.Name == ops.ProtocolPlaintext || l.Name == ops.ProtocolSSL) && l.Protocol != l.Name:
			return fmt.Errorf("%s: a listener named %s cannot use %s; give it another name", protocolMapKey, l.Name, l.Protocol)
		}
	}
	return nil
}

func (c *Config) setAdvertised(all []kafkaListenerConfig) error {
	advertised, err := parseListeners(advertisedKey, c.KafkaAdvertisedListeners)
	if err != nil {
		return err
	}
	byOwnKey := map[string]string{ops.ProtocolPlaintext: c.Kafka.AdvertisedAddr, ops.ProtocolSSL: c.Kafka.TLSAdvertisedAddr}
	for i := range all {
		all[i].Addr = byOwnKey[all[i].Name]
	}
	for _, a := range advertised {
		switch i := slices.IndexFunc(all, func(l kafkaListenerConfig) bool { return l.Name == a.Name }); {
		case i < 0:
			return fmt.Errorf("%s: there is no listener %s; add it to %s", advertisedKey, a.Name, listenersKey)
		case all[i].Addr != "":
			return fmt.Errorf("%s: kafka.advertised.addr or kafka.tls.advertised.addr already advertises %s; set only one of them",
				advertisedKey, a.Name)
		case hostport.Wildcard(a.Addr) && !strings.HasPrefix(a.Addr, ":"):
			return fmt.Errorf("%s: clients cannot connect to %s; give %s a host name or an IP address that they can reach",
				advertisedKey, a.Addr, a.Name)
		default:
			all[i].Addr = a.Addr
		}
	}
	return nil
}

// parseListeners reads NAME://host:port,... As in Kafka, the case of a name does not matter.
func parseListeners(key, text string) (all []ops.Listener, err error) {
	for _, item := range listItems(text) {
		name, addr, _ := strings.Cut(item, "://")
		name = strings.ToUpper(name)
		_, port, _ := net.SplitHostPort(addr) // empty after an error
		if _, err := strconv.ParseUint(port, 10, 16); err != nil || !listenerName.MatchString(name) || strings.ContainsAny(addr, " /") {
			return nil, fmt.Errorf("%s: %q is not NAME://host:port, such as PLAINTEXT://127.0.0.1:9092; separate listeners with commas",
				key, item)
		}
		if slices.ContainsFunc(all, func(l ops.Listener) bool { return l.Name == name }) {
			return nil, fmt.Errorf("%s: %s appears twice; give each listener its own name", key, name)
		}
		all = append(all, ops.Listener{Name: name, Addr: addr})
	}
	return all, nil
}

// parseProtocolMap reads NAME:PROTOCOL,... A mapping in a YAML file arrives as NAME=PROTOCOL.
func parseProtocolMap(text string) (map[string]string, error) {
	mapped := map[string]string{}
	for _, item := range listItems(text) {
		name, protocol, _ := strings.Cut(strings.ToUpper(strings.Replace(item, "=", ":", 1)), ":")
		switch name, protocol = strings.TrimSpace(name), strings.TrimSpace(protocol); {
		case !slices.Contains(protocols, protocol):
			return nil, fmt.Errorf("%s: %q is not NAME:PROTOCOL with one of %s", protocolMapKey, item, strings.Join(protocols, ", "))
		case mapped[name] != "":
			return nil, fmt.Errorf("%s: %s appears twice", protocolMapKey, name)
		}
		mapped[name] = protocol
	}
	return mapped, nil
}

func listItems(text string) (items []string) {
	for item := range strings.SplitSeq(text, ",") {
		if item = strings.TrimSpace(item); item != "" {
			items = append(items, item)
		}
	}
	return items
}
