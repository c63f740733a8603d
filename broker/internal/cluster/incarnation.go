package cluster

import "strings"

// An incarnation ID describes one run of a broker: "g-KEY@HOST:PORT". KEY is the public key of its links to other brokers, and
// the address is where they reach it. The control plane treats the ID as opaque.

// incarnationPrefix begins the incarnation ID of every cpnode broker.
const incarnationPrefix = "g-"

// MaxPeerAddr keeps an incarnation ID within the 256 bytes that the control plane takes.
const MaxPeerAddr = 200

func incarnationOf(peerKey, peerAddr string) string {
	return incarnationPrefix + peerKey + "@" + peerAddr
}

func (b *Broker) readIncarnation(incarnation string) {
	if rest, ok := strings.CutPrefix(incarnation, incarnationPrefix); ok {
		b.PeerKey, b.PeerAddr, _ = strings.Cut(rest, "@")
	}
}
