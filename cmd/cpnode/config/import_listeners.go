package config

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/internal/base/properties"
	"github.com/cpnode/cpnode/internal/net/hostport"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server"
)

const protocolMapKey = "listener.security.protocol.map"

// importListeners takes the listeners of clients. One with TLS is left out unless there is a PEM certificate for it; it
// never becomes a plaintext one.
func (m *importer) importListeners() error {
	all, err := m.clientListeners()
	if err != nil {
		return err
	}
	advertised, err := m.namedAddresses("advertised.listeners", "")
	if err != nil {
		return err
	}
	for _, a := range advertised {
		if !slices.Contains(m.controllerListeners(), a.Name) &&
			!slices.ContainsFunc(all, func(l ops.Listener) bool { return l.Name == a.Name }) {
			m.todo("%s is advertised but not among the listeners, and was omitted.", a.Name)
		}
	}
	served := m.importTLS(slices.Clone(all))
	m.importLogins(served)
	m.importEnabledMechanisms(all)
	for _, l := range served {
		i := slices.IndexFunc(advertised, func(a ops.Listener) bool { return a.Name == l.Name })
		if m.from.Get("authorizer.class.name") != "" && hostport.Loopback(l.Addr) && !m.authenticates(l) {
			l = m.withLogin(l)
		}
		m.addItem("listeners", l.Name+"://"+l.Addr)
		if l.Name != l.Protocol {
			m.addItem(protocolMapKey, l.Name+":"+l.Protocol)
		}
		if i >= 0 {
			m.addItem("advertised.listeners", l.Name+"://"+advertised[i].Addr)
		} else if hostport.Wildcard(l.Addr) {
			m.todo("Add the host name by which clients reach the listener %s to advertised.listeners.", l.Name)
		}
		if !m.authenticates(l) && !hostport.Loopback(l.Addr) {
			m.todo("Unlike in Kafka, the listener %s requires authentication, because it is not on loopback. To "+
				"allow unauthenticated clients, set kafka.insecure: true.", l.Name)
		}
	}
	m.handled["listeners"], m.handled["advertised.listeners"], m.handled[protocolMapKey] = "", "", ""
	return nil
}

// withLogin is for a listener whose anonymous clients Kafka's ACLs bound.
func (m *importer) withLogin(l ops.Listener) ops.Listener {
	if l.Name == l.Protocol { // a protocol's name stands for that protocol alone
		l.Name = "LOCAL_" + l.Name
	}
	l.Protocol = "SASL_" + l.Protocol
	m.todo("The listener %s uses %s: its unauthenticated clients would have full access until `cpnode access on`.", l.Name, l.Protocol)
	return l
}

// authenticates reports whether every client of an imported listener has a principal.
func (m *importer) authenticates(l ops.Listener) bool {
	auth, _ := m.clientAuth(l)
	return l.RequiresSASL() || auth == server.ClientAuthRequired
}

func (m *importer) addItem(key, item string) {
	m.Settings[key] = strings.TrimPrefix(m.Settings[key]+","+item, ",")
}

// clientListeners leaves out those of the controllers. That between brokers stays, since clients often use it too.
func (m *importer) clientListeners() ([]ops.Listener, error) {
	all, err := m.namedAddresses("listeners", "PLAINTEXT://"+net.JoinHostPort(m.from.Get("host.name"), cmp.Or(m.from.Get("port"), "9092")))
	if m.from.Get("listeners") == "" {
		m.handled["host.name"], m.handled["port"] = "", ""
	}
	all = slices.DeleteFunc(all, func(l ops.Listener) bool { return slices.Contains(m.controllerListeners(), l.Name) })
	protocols := map[string]string{}
	for _, item := range properties.List(strings.ToUpper(m.from.Get(protocolMapKey))) {
		name, protocol, _ := strings.Cut(item, ":")
		protocols[strings.TrimSpace(name)] = strings.TrimSpace(protocol)
	}
	for i, l := range all {
		all[i].Protocol = cmp.Or(protocols[l.Name], l.Name)
	}
	return all, err
}

func (m *importer) controllerListeners() []string {
	return properties.List(strings.ToUpper(m.from.Get("controller.listener.names") + "," + m.from.Get("control.plane.listener.name")))
}

func (m *importer) namedAddresses(key, fallback string) (all []ops.Listener, err error) {
	for _, item := range properties.List(cmp.Or(m.from.Get(key), fallback)) {
		name, addr, _ := strings.Cut(item, "://")
		if _, _, err := net.SplitHostPort(addr); err != nil || strings.ContainsAny(item, `${} #"'`) {
			return nil, fmt.Errorf("%s: must be NAME://host:port,... without quotes, variables or a comment on its line", key)
		}
		all = append(all, ops.Listener{Name: strings.ToUpper(name), Addr: addr})
	}
	return all, nil
}
