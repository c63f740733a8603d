package hostnet

import (
	"errors"
	"math"

	"golang.org/x/sys/unix"
)

// Pause implements Listener. Linux keeps only a port that was asked for by its number.
func (l tcpListener) Pause() (resume func() error, err error) {
	raw, err := l.SyscallConn()
	if err != nil {
		return nil, err
	}
	onSocket := func(do func(fd int) error) error {
		var failure error
		return errors.Join(raw.Control(func(fd uintptr) { failure = do(int(fd)) }), failure)
	}
	resume = func() error {
		return onSocket(func(fd int) error {
			// The kernel lowers the backlog to net.core.somaxconn, which is what package net asks for.
			return errors.Join(unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1), unix.Listen(fd, math.MaxUint16))
		})
	}
	return resume, onSocket(func(fd int) error {
		// With SO_REUSEADDR another process could take the port from a socket that does not listen.
		return errors.Join(unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 0), unix.Shutdown(fd, unix.SHUT_RD))
	})
}
