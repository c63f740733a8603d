package simnet

import (
	"net/netip"
	"slices"
)

// Rule selects the connections that one machine opens to another. Connections that To opens to From need a rule of their own.
type Rule struct {
	From, To netip.Addr
	Port     uint16 // of the listener; 0 selects every port
}

func (r Rule) matches(from netip.Addr, to netip.AddrPort) bool {
	isPort := r.Port == 0 || r.Port == to.Port()
	return isPort && r.From == from && r.To == to.Addr()
}

// firewall is the rules of one call of Reject.
type firewall struct{ rules []Rule }

func (f *firewall) matches(from netip.Addr, to netip.AddrPort) bool {
	return slices.ContainsFunc(f.rules, func(r Rule) bool { return r.matches(from, to) })
}

// Reject installs a firewall that resets both ends of the selected connections, and refuses new ones with ECONNREFUSED until heal is
// called. To the dialing process, a healthy peer then looks as if it had been killed. The firewall also responds during a cut, and for a
// machine without power. Firewalls may overlap, and heal is idempotent.
func (nw *Network) Reject(rules ...Rule) (heal func()) {
	f := &firewall{rules: slices.Clone(rules)}
	nw.mu.Lock()
	defer nw.mu.Unlock()
	nw.firewalls = append(nw.firewalls, f)
	for _, c := range nw.conns {
		// The dialing end may be closed already, with bytes still on their way.
		dialer := c
		if !c.isDialer {
			dialer = c.peer
		}
		if f.matches(dialer.local.Addr(), dialer.remote) {
			c.reset()
		}
	}
	return func() {
		nw.mu.Lock()
		defer nw.mu.Unlock()
		nw.firewalls = slices.DeleteFunc(nw.firewalls, func(other *firewall) bool { return other == f })
	}
}

// rejects reports whether a firewall refuses a new connection. It needs mu.
func (nw *Network) rejects(from netip.Addr, to netip.AddrPort) bool {
	return slices.ContainsFunc(nw.firewalls, func(f *firewall) bool { return f.matches(from, to) })
}
