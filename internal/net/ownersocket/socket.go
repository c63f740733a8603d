// Package ownersocket is the Unix socket in a node's data directory, which only the directory's owner can open. It is
// the way in for the first administrator, and for one who has lost the password.
package ownersocket

import (
	"context"
	"errors"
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
	l, err := withAddress(dir, listenPrivately)
	if err != nil {
		return nil, err
	}
	return listener{l, path}, nil
}

// listenPrivately sets the mode between bind and listen. Until then the socket refuses every connection, so it is never
// open to others. macOS has no fchmod for a socket that is not bound yet.
func listenPrivately(addr string) (net.Listener, error) {
	syscall.ForkLock.RLock() // no child may inherit it
	fd, err := syscall.Socket(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err == nil {
		syscall.CloseOnExec(fd)
	}
	syscall.ForkLock.RUnlock()
	if err != nil {
		return nil, os.NewSyscallError("socket", err)
	}
	socket := os.NewFile(uintptr(fd), addr)
	defer socket.Close() //nolint:errcheck // the listener has its own descriptor
	if err := syscall.Bind(fd, &syscall.SockaddrUnix{Name: addr}); err != nil {
		return nil, &fs.PathError{Op: "bind", Path: addr, Err: err}
	}
	if err := os.Chmod(addr, 0o600); err != nil {
		return nil, err
	}
	if err := syscall.Listen(fd, syscall.SOMAXCONN); err != nil {
		return nil, &fs.PathError{Op: "listen", Path: addr, Err: err}
	}
	return net.FileListener(socket)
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
