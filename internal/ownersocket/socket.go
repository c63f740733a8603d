// Package ownersocket is the Unix socket in a node's data directory, which only the directory's owner can open. It is
// the way in for the first administrator, and for one who has lost the password.
package ownersocket

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"syscall"
)

// Name is that of the socket in the directory.
const Name = "owner.sock"

// Listen makes the socket, in place of one that a killed node left. The caller must hold the directory's lock.
func Listen(dir string) (net.Listener, error) {
	path := filepath.Join(dir, Name)
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	config := net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) (err error) {
		// The file gets the mode that the socket has before it is bound, so it is never open to others.
		failed := c.Control(func(fd uintptr) { err = syscall.Fchmod(int(fd), 0o600) })
		return errors.Join(failed, err)
	}}
	l, err := withAddress(dir, func(addr string) (net.Listener, error) { return config.Listen(context.Background(), "unix", addr) })
	if err != nil {
		return nil, err
	}
	l.(*net.UnixListener).SetUnlinkOnClose(false) // its address may be good no longer
	return listener{l, path}, nil
}

type listener struct {
	net.Listener
	path string
}

// Close removes the socket too.
func (l listener) Close() error {
	err := l.Listener.Close()
	if err == nil {
		_ = os.Remove(l.path) // the next start replaces one that stays
	}
	return err
}

// Dial connects to the node that runs in a directory.
func Dial(ctx context.Context, dir string) (net.Conn, error) {
	return withAddress(dir, func(addr string) (net.Conn, error) { return new(net.Dialer).DialContext(ctx, "unix", addr) })
}

// maxAddress is how long the path of a socket may be.
const maxAddress = 107

// withAddress calls use with the socket's path, or with a shorter way to it.
func withAddress[T any](dir string, use func(addr string) (T, error)) (none T, _ error) {
	// A relative path that begins with @ would name an abstract socket, which anybody can open.
	if path, err := filepath.Abs(filepath.Join(dir, Name)); err == nil && len(path) <= maxAddress {
		return use(path)
	}
	d, err := os.Open(dir)
	if err != nil {
		return none, err
	}
	defer d.Close() //nolint:errcheck // it was only read
	return use(fmt.Sprintf("/proc/self/fd/%d/%s", d.Fd(), Name))
}
