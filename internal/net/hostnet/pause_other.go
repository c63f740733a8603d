//go:build !linux

package hostnet

import "errors"

// Pause implements Listener.
func (tcpListener) Pause() (resume func() error, err error) {
	return nil, errors.ErrUnsupported
}
