//go:build !linux

package server

import (
	"errors"
	"net"
)

func pauseListening(*net.TCPListener) (resume func() error, err error) {
	return nil, errors.ErrUnsupported
}
