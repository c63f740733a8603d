package kafka

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/cpnode/cpnode/internal/base/sleep"
)

// Traffic between zones is counted by the kernel, the same way for both systems. Each end of a TCP connection has a zone: that
// of its subnet, or else that in the environment of its process. The bucket has none, and costs no traffic.

// zoneVariable has the zone of a process.
const zoneVariable = "BENCH_ZONE"

// subnetOf is a part of loopback that stands for the network of a zone.
func subnetOf(zone string) netip.Prefix {
	return netip.PrefixFrom(netip.AddrFrom4([4]byte{127, 0, byte(1 + slices.Index(zones, zone)), 0}), 24)
}

func hostIn(zone string) netip.Addr { return subnetOf(zone).Addr().Next() }

// subnetMap is the value of client.subnet.zone.map.
func subnetMap() string {
	var entries []string
	for _, zone := range zones {
		entries = append(entries, fmt.Sprintf("%s=%s", subnetOf(zone), zone))
	}
	return strings.Join(entries, ",")
}

// dialerIn connects from the subnet of a zone.
func dialerIn(zone string) func(ctx context.Context, network, addr string) (net.Conn, error) {
	return (&net.Dialer{LocalAddr: &net.TCPAddr{IP: hostIn(zone).AsSlice()}}).DialContext
}

// proxy gives Java an address in a zone, since it cannot choose its own: it leads the brokers' ports at hostIn to the
// brokers, and a hosts file sends Java there.
func (p *peer) proxy(ctx context.Context, zone string) error {
	for _, addr := range p.addrs {
		l, err := net.Listen("tcp", netip.AddrPortFrom(hostIn(zone), netip.MustParseAddrPort(addr).Port()).String())
		if err != nil {
			return err
		}
		p.onClose(func() { _ = l.Close() })
		go func() {
			for client, err := l.Accept(); err == nil; client, err = l.Accept() {
				go pass(ctx, client, zone, addr)
			}
		}()
	}
	return nil
}

func pass(ctx context.Context, client net.Conn, zone, addr string) {
	defer client.Close()
	broker, err := dialerIn(zone)(ctx, "tcp", addr)
	if err != nil {
		return
	}
	go func() {
		_, _ = io.Copy(broker, client) // either side may end it
		broker.Close()
	}()
	_, _ = io.Copy(client, broker)
}

// socket is one end of a connection.
type socket struct {
	zone     string
	ofBroker bool
	sent     int64
}

// sockets are found by their own address and that of their peer.
type sockets map[[2]netip.AddrPort]socket

var socketLine = regexp.MustCompile(`(\S+:\d+)\s+(\S+:\d+)\s+users:\(\(".*?",pid=(\d+).*?(?:bytes_acked:(\d+)|$)`)

// sample updates the established connections, and keeps those that have ended.
func (s sockets) sample(ctx context.Context, brokers []int) error {
	out, err := exec.CommandContext(ctx, "ss", "--tcp", "--info", "--numeric", "--processes", "--no-header", "--oneline",
		"state", "established").Output()
	if err != nil {
		return fmt.Errorf("counting traffic needs ss of iproute2: %w", err)
	}
	zoneOfPID := map[int]string{}
	for line := range strings.Lines(string(out)) {
		match := socketLine.FindStringSubmatch(strings.TrimSpace(line))
		if match == nil {
			continue
		}
		own, other := socketAddr(match[1]), socketAddr(match[2])
		pid, _ := strconv.Atoi(match[3])
		sent, _ := strconv.ParseInt(match[4], 10, 64) // none yet
		if _, known := zoneOfPID[pid]; !known {
			zoneOfPID[pid] = zoneOfProcess(pid)
		}
		found := socket{zone: zoneOfPID[pid], ofBroker: slices.Contains(brokers, pid), sent: sent}
		if i := slices.IndexFunc(zones, func(zone string) bool { return subnetOf(zone).Contains(own.Addr()) }); i >= 0 {
			found.zone = zones[i]
		}
		s[[2]netip.AddrPort{own, other}] = found
	}
	return nil
}

// socketAddr undoes Java's mapping of IPv4 into IPv6.
func socketAddr(text string) netip.AddrPort {
	addr, _ := netip.ParseAddrPort(text) // one with an interface is not on loopback
	return netip.AddrPortFrom(addr.Addr().Unmap(), addr.Port())
}

func zoneOfProcess(pid int) string {
	environment, _ := os.ReadFile(fmt.Sprintf("/proc/%d/environ", pid)) // it may have ended
	for variable := range bytes.SplitSeq(environment, []byte{0}) {
		if zone, ok := bytes.CutPrefix(variable, []byte(zoneVariable+"=")); ok {
			return string(zone)
		}
	}
	return ""
}

// zoneTraffic is bytes in both directions.
type zoneTraffic struct {
	clients, clientsAcross int64 // between clients and brokers
	brokersAcross          int64 // between brokers or nodes
}

// since sums what was sent after an earlier sample.
func (s sockets) since(earlier sockets) (t zoneTraffic) {
	for ends, from := range s {
		to, sent := s[[2]netip.AddrPort{ends[1], ends[0]}], max(from.sent-earlier[ends].sent, 0)
		switch across := from.zone != to.zone; {
		case from.zone == "" || to.zone == "" || !from.ofBroker && !to.ofBroker:
		case from.ofBroker && to.ofBroker && across:
			t.brokersAcross += sent
		case from.ofBroker && to.ofBroker:
		case across:
			t.clients, t.clientsAcross = t.clients+sent, t.clientsAcross+sent
		default:
			t.clients += sent
		}
	}
	return t
}

// countTraffic counts for a time.
func (p *peer) countTraffic(ctx context.Context, length time.Duration) (zoneTraffic, error) {
	const samples = 4 // for connections that end meanwhile
	before, after := sockets{}, sockets{}
	err := before.sample(ctx, p.pids)
	for range samples {
		err = errors.Join(err, sleep.For(ctx, length/samples), after.sample(ctx, p.pids))
	}
	return after.since(before), err
}

// trafficMeter counts the traffic of brokers whose processes may change. It is safe for concurrent use.
type trafficMeter struct {
	brokerPIDs func() []int

	mu            sync.Mutex
	first, latest sockets
}

func startTrafficMeter(ctx context.Context, brokerPIDs func() []int) (*trafficMeter, error) {
	m := &trafficMeter{brokerPIDs: brokerPIDs, first: sockets{}, latest: sockets{}}
	return m, m.first.sample(ctx, brokerPIDs())
}

// sample reads the counters of the connections, and returns the traffic since the start of the meter.
func (m *trafficMeter) sample(ctx context.Context) (zoneTraffic, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	err := m.latest.sample(ctx, m.brokerPIDs())
	return m.latest.since(m.first), err
}
