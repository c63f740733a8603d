package cluster

import "strings"

// An incarnation ID describes one run of a broker: "g-KEY@HOST:PORT". KEY is the public key of its links to other brokers, and
// the address is where they reach it. The control plane and earlier releases treat the ID as opaque, so this format needs no
// feature level. A feature level would not help either, since it covers only the brokers that are nodes.

// createsGroups is the prefix of the incarnation ID of a broker that stores a group on its first use.
const createsGroups = "g-"

// MaxPeerAddr keeps an incarnation ID within the 256 bytes that the control plane takes.
const MaxPeerAddr = 200

func incarnationOf(peerKey, peerAddr string) string { return createsGroups + peerKey + "@" + peerAddr }

func (b *Broker) readIncarnation(incarnation string) {
	var rest string
	if rest, b.CreatesGroups = strings.CutPrefix(incarnation, createsGroups); b.CreatesGroups {
		b.PeerKey, b.PeerAddr, _ = strings.Cut(rest, "@")
	}
}
