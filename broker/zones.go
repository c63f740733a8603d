package broker

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/internal/configerr"
	"github.com/cpnode/cpnode/ops"
)

// clientZones tells the zone of a client that does not name one.
type clientZones struct {
	subnets   []zoneSubnet // the longest prefix first
	listeners map[string]string
}

type zoneSubnet struct {
	prefix netip.Prefix
	zone   string
}

func (c *Config) clientZones() (zones clientZones, err error) {
	if zones.subnets, err = parseSubnets(c.SubnetZones); err != nil {
		return zones, configerr.Errorf("SubnetZones", "%w", err)
	}
	if zones.listeners, err = parseListenerZones(c.ListenerZones); err != nil {
		return zones, configerr.Errorf("ListenerZones", "%w", err)
	}
	return zones, nil
}

func parseSubnets(text string) (subnets []zoneSubnet, _ error) {
	for _, item := range splitList(text) {
		subnet, zone, _ := strings.Cut(item, "=")
		prefix, err := netip.ParsePrefix(strings.TrimSpace(subnet))
		switch zone = strings.TrimSpace(zone); {
		case err != nil || prefix.Addr().Is4In6() || !isZoneName(zone):
			return nil, fmt.Errorf("%q is not SUBNET=ZONE, such as 10.0.16.0/20=us-east-1a or 2001:db8:1::/56=us-east-1a; "+
				"separate entries with commas", item)
		case slices.ContainsFunc(subnets, func(s zoneSubnet) bool { return s.prefix == prefix.Masked() && s.zone != zone }):
			return nil, fmt.Errorf("%s has two zones; remove one", prefix.Masked())
		}
		subnets = append(subnets, zoneSubnet{prefix.Masked(), zone})
	}
	slices.SortStableFunc(subnets, func(a, b zoneSubnet) int { return cmp.Compare(b.prefix.Bits(), a.prefix.Bits()) })
	return subnets, nil
}

// parseListenerZones takes NAME:ZONE, as Kafka writes maps of listeners, and NAME=ZONE, as a YAML mapping arrives.
func parseListenerZones(text string) (map[string]string, error) {
	zones := map[string]string{}
	for _, item := range splitList(text) {
		name, zone, _ := strings.Cut(strings.Replace(item, "=", ":", 1), ":")
		name = strings.ToUpper(strings.TrimSpace(name))
		zone = strings.TrimSpace(zone)
		switch {
		case name == "" || !isZoneName(zone):
			return nil, fmt.Errorf("%q is not NAME:ZONE, such as ZONE_A:us-east-1a; separate entries with commas", item)
		case zones[name] != "":
			return nil, fmt.Errorf("%s appears twice; remove one", name)
		}
		zones[name] = zone
	}
	return zones, nil
}

// isZoneName notices a missing comma.
func isZoneName(zone string) bool {
	_, rest, _ := strings.Cut(zone, " ")
	return zone != "" && !strings.ContainsAny(zone, "=;\n") && !strings.Contains(rest, ":")
}

func splitList(text string) (items []string) {
	for item := range strings.SplitSeq(text, ",") {
		if item = strings.TrimSpace(item); item != "" {
			items = append(items, item)
		}
	}
	return items
}

// of prefers the subnet, which says where the client is, to the listener, which says where it should be.
func (z clientZones) of(remote, listener string) string {
	from, _ := netip.ParseAddrPort(remote) // no subnet contains the zero address
	host := from.Addr().Unmap().WithZone("")
	for _, s := range z.subnets {
		if s.prefix.Contains(host) {
			return s.zone
		}
	}
	return z.listeners[listener]
}

// preferredReplica returns the broker in the consumer's client.rack that should serve a partition (KIP-392), or nil.
// Java fetches from the leader again if that broker is not among the replicas, so it would never get a record.
func (f fetchClient) preferredReplica(view *cluster.View, topic *ops.TopicInfo, partition int32) *cluster.Broker {
	if cluster.NamesZone(f.call.clientID) {
		return nil
	}
	return view.ReplicaIn(f.rack, topic, partition)
}

// PreferredReplicas implements read.Client.
func (f fetchClient) PreferredReplicas(ctx context.Context) func(*ops.TopicInfo, int32) *cluster.Broker {
	if f.rack == "" || f.rack == f.broker.config.Rack {
		return nil
	}
	view := f.broker.recentViewOf(ctx, f.call)
	return func(topic *ops.TopicInfo, partition int32) *cluster.Broker {
		return f.preferredReplica(view, topic, partition)
	}
}
