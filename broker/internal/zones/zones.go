// Package zones finds the availability zone of a client that does not name one, by its address or by its listener.
package zones

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/internal/base/configerr"
)

// Map assigns zones to clients. It never changes, and the zero value assigns none.
type Map struct {
	subnets   []zoneSubnet // the longest prefix first
	listeners map[string]string
}

type zoneSubnet struct {
	prefix netip.Prefix
	zone   string
}

// Parse returns the map of the fields SubnetZones and ListenerZones of broker.Config. An error names the field.
func Parse(subnetZones, listenerZones string) (Map, error) {
	subnets, err := parseSubnets(subnetZones)
	if err != nil {
		return Map{}, configerr.Errorf("SubnetZones", "%w", err)
	}
	listeners, err := parseListenerZones(listenerZones)
	if err != nil {
		return Map{}, configerr.Errorf("ListenerZones", "%w", err)
	}
	return Map{subnets, listeners}, nil
}

// parseSubnets parses a list of SUBNET=ZONE, and sorts it by descending length of the prefix.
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

// isZoneName is false for an empty name, and for one that looks like several entries without a comma between them.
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

// Of returns the zone of the client at the address remote, or "". It prefers the subnet, which says where the client is, to the
// listener, which says where it should be.
func (z Map) Of(remote, listener string) string {
	from, _ := netip.ParseAddrPort(remote) // no subnet contains the zero address
	host := from.Addr().Unmap().WithZone("")
	for _, s := range z.subnets {
		if s.prefix.Contains(host) {
			return s.zone
		}
	}
	return z.listeners[listener]
}
