package hostport

import (
	"net"
	"runtime"
	"syscall"
	"time"
)

// probeTimeout is ample for a connection within one machine.
const probeTimeout = 200 * time.Millisecond

// Listen opens a TCP listener, and fails with EADDRINUSE if another process serves the address.
//
// Go sets SO_REUSEADDR. On macOS that lets 127.0.0.1:9092 be bound beside another process's *:9092, such as a Kafka in
// Docker, whose local clients would then silently reach this one.
func Listen(addr string) (net.Listener, error) {
	if runtime.GOOS == "darwin" && served(addr) {
		return nil, &net.OpError{Op: "listen " + addr, Net: "tcp", Err: syscall.EADDRINUSE}
	}
	return net.Listen("tcp", addr)
}

// served reports whether something accepts connections at a loopback address, or for a wildcard on loopback.
func served(addr string) bool {
	if !Loopback(addr) && !Wildcard(addr) {
		return false
	}
	conn, err := net.DialTimeout("tcp", addr, probeTimeout)
	if err == nil {
		conn.Close()
	}
	return err == nil
}
