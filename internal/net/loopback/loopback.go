// Package loopback allocates addresses for clusters that run on one machine.
package loopback

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
)

// Ports lie below the ephemeral range. Otherwise an outgoing connection could take the port of a stopped node, or
// even connect to itself.
const firstPort, lastPort = 11000, 30000

// claims holds a UDP socket on each allocated port. Binding it reserves the TCP port of the same number against
// concurrent processes, such as other packages' tests, even while its node is stopped.
var claims struct {
	sync.Mutex
	sockets []net.PacketConn
}

// FreeAddr returns an unused loopback host:port. No other call, in any process, returns it until this process
// exits.
func FreeAddr() (string, error) {
	const attempts = 100
	var err error
	for range attempts {
		addr := fmt.Sprintf("127.0.0.1:%d", firstPort+rand.N(lastPort-firstPort))
		if err = claim(addr); err == nil {
			return addr, nil
		}
	}
	return "", fmt.Errorf("no free port between %d and %d in %d attempts: %w", firstPort, lastPort, attempts, err)
}

func claim(addr string) error {
	socket, err := net.ListenPacket("udp", addr)
	if err != nil {
		return err
	}
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return errors.Join(err, socket.Close())
	}
	claims.Lock()
	claims.sockets = append(claims.sockets, socket) // keeps the finalizer from closing it
	claims.Unlock()
	return l.Close()
}
