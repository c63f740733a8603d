package ops

import "strings"

// Kafka's security protocols. Each is also the name of a listener that needs no entry in listener.security.protocol.map.
const (
	ProtocolPlaintext     = "PLAINTEXT"
	ProtocolSSL           = "SSL"
	ProtocolSASLPlaintext = "SASL_PLAINTEXT"
	ProtocolSASLSSL       = "SASL_SSL"
)

// Listener is a Kafka listener of a broker, as it is advertised to clients.
type Listener struct {
	Name     string `json:"name"`
	Protocol string `json:"protocol"`
	Addr     string `json:"addr"` // host:port
}

// UsesTLS reports whether clients connect with TLS.
func (l Listener) UsesTLS() bool { return l.Protocol == ProtocolSSL || l.Protocol == ProtocolSASLSSL }

// RequiresSASL reports whether clients must log in, even while access control is off.
func (l Listener) RequiresSASL() bool {
	return l.Protocol == ProtocolSASLPlaintext || l.Protocol == ProtocolSASLSSL
}

// Endpoint formats the listener for the endpoints of a registration, as NAME:PROTOCOL://host:port. This needs no feature level.
// Earlier releases store it without parsing it, and send no client to a broker whose first endpoint is not host:port.
func (l Listener) Endpoint() string { return l.Name + ":" + l.Protocol + "://" + l.Addr }

// BrokerListeners parses the listeners in the registration of one of cpnode's brokers, which is a store.Broker or a WatchedBroker
// with a NodeID. A first endpoint without a name is the listener PLAINTEXT, and tlsEndpoint is the listener SSL.
func BrokerListeners(endpoints []string, tlsEndpoint string) (all []Listener) {
	for i, endpoint := range endpoints {
		if scheme, addr, named := strings.Cut(endpoint, "://"); named {
			name, protocol, _ := strings.Cut(scheme, ":")
			all = append(all, Listener{name, protocol, addr})
		} else if i == 0 && endpoint != "" {
			all = append(all, Listener{ProtocolPlaintext, ProtocolPlaintext, endpoint})
		}
	}
	if tlsEndpoint != "" {
		all = append(all, Listener{ProtocolSSL, ProtocolSSL, tlsEndpoint})
	}
	return all
}
