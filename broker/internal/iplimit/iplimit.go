// Package iplimit limits the Kafka connections from each IP address, over all listeners of a broker. It implements Kafka's
// max.connections.per.ip and max.connections.per.ip.overrides.
package iplimit

import (
	"context"
	"fmt"
	"math"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"sync"
)

// Unlimited is the limit that admits every connection.
const Unlimited = math.MaxInt32

// Override is the limit of one host, which is an IP address or a host name.
type Override struct {
	Host  string
	Limit int
}

// ParseOverrides parses a list such as "10.0.0.7:100,gateway.example:200,[fd00::1]:0".
func ParseOverrides(text string) (overrides []Override, _ error) {
	for item := range strings.SplitSeq(text, ",") {
		if item = strings.TrimSpace(item); item == "" {
			continue
		}
		// The last colon separates the limit, because Kafka accepts an IPv6 address without brackets.
		host, limitText, _ := strings.CutLast(item, ":")
		host = strings.Trim(host, "[] ")
		limit, err := strconv.ParseInt(strings.TrimSpace(limitText), 10, 32)
		if err != nil || limit < 0 || !isHost(host) {
			return nil, fmt.Errorf("%q must be an IP address or host name and its limit, such as 10.0.0.7:100", item)
		}
		overrides = append(overrides, Override{host, int(limit)})
	}
	return overrides, nil
}

func isHost(host string) bool {
	_, err := netip.ParseAddr(host)
	return err == nil || (host != "" && !strings.ContainsAny(host, ":/=* "))
}

// Limiter counts the open connections of each address. It is safe for concurrent use.
type Limiter struct {
	defaultLimit int
	overrides    map[netip.Addr]int

	mu   sync.Mutex
	open map[netip.Addr]int // only addresses that have a limit and an open connection
}

// New returns a limiter. As in Kafka, the host names of overrides are resolved once, and a name that cannot be resolved is an error.
func New(ctx context.Context, defaultLimit int, overrides []Override) (*Limiter, error) {
	l := &Limiter{defaultLimit: defaultLimit, overrides: map[netip.Addr]int{}, open: map[netip.Addr]int{}}
	for _, o := range overrides {
		addresses, err := net.DefaultResolver.LookupNetIP(ctx, "ip", o.Host)
		if err != nil {
			return nil, err
		}
		for _, address := range addresses {
			l.overrides[normalized(address)] = o.Limit
		}
	}
	return l, nil
}

// normalized makes equal the forms in which a dual-stack socket and a user can write one address.
func normalized(address netip.Addr) netip.Addr { return address.Unmap().WithZone("") }

// Limit returns the limit of an address.
func (l *Limiter) Limit(address netip.Addr) int {
	if limit, isOverridden := l.overrides[normalized(address)]; isOverridden {
		return limit
	}
	return l.defaultLimit
}

// Admit counts a new connection, unless its address has reached its limit. The caller calls release once, when an admitted connection
// has closed.
func (l *Limiter) Admit(address netip.Addr) (release func(), isAdmitted bool) {
	limit := l.Limit(address)
	if limit == Unlimited {
		return func() {}, true
	}
	address = normalized(address)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.open[address] >= limit {
		return nil, false
	}
	l.open[address]++
	return func() { l.release(address) }, true
}

func (l *Limiter) release(address netip.Addr) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.open[address]--
	if l.open[address] == 0 {
		delete(l.open, address)
	}
}
