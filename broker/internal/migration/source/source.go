// Package source connects to the Kafka cluster that topics are migrated from, as migration.source.file describes it.
//
// Nothing is read or dialed before the first use. The file and its stores are read again when they change.
package source

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/internal/base/properties"
	"github.com/cpnode/cpnode/internal/kafka/clientconfig"
	"github.com/cpnode/cpnode/internal/net/hostnet"
)

// checkInterval is the least time between two checks of the files for changes.
const checkInterval = time.Second

// ErrClosed is returned after Close.
var ErrClosed = errors.New("the connection to the source is closed")

// Source is the client of the source cluster, with its settings. It is safe for concurrent use.
type Source struct {
	path    string
	network hostnet.Network
	logger  *slog.Logger

	// mu guards the fields below. It is held while the files are read, but not during a request to the source.
	mu        sync.Mutex
	checkedAt time.Time
	stores    []string // the files that the file at path names
	stamp     string   // of all files, as they were last read
	options   []kgo.Opt
	version   int64 // counts the successful reads
	err       error // why there are no options
	client    *kgo.Client
}

// New returns the source that the client.properties file at path describes. The logger may be nil.
func New(path string, logger *slog.Logger) *Source { return NewOn(hostnet.System, path, logger) }

// NewOn is New for a broker that may be on a simulated network. A source on such a network cannot use TLS.
func NewOn(network hostnet.Network, path string, logger *slog.Logger) *Source {
	return &Source{path: path, network: network, logger: cmp.Or(logger, slog.New(slog.DiscardHandler))}
}

// Client returns the shared client. Callers do not keep it: a change of the files closes it, and fails its requests in flight.
func (s *Source) Client() (*kgo.Client, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	err := s.refresh()
	if err == nil && s.client == nil {
		s.client, err = kgo.NewClient(s.options...)
	}
	return s.client, err
}

// Options configure a client of the caller's own, which it should replace when the version changes.
func (s *Source) Options() (opts []kgo.Opt, version int64, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.refresh(); err != nil {
		return nil, 0, err
	}
	return slices.Clone(s.options), s.version, nil
}

// Close closes the shared client. It may be called twice.
func (s *Source) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.err = ErrClosed
	s.closeClient()
}

func (s *Source) closeClient() {
	if s.client != nil {
		s.client.Close()
		s.client = nil
	}
}

// refresh reads the files again if they have changed. It keeps the last valid settings if the files have become invalid, since they
// may be half written.
func (s *Source) refresh() error {
	if errors.Is(s.err, ErrClosed) || time.Since(s.checkedAt) < checkInterval {
		return s.err
	}
	s.checkedAt = time.Now()
	if s.err == nil && s.stamp == stampOf(s.path)+stampOf(s.stores...) {
		return nil
	}
	options, err := s.read()
	switch {
	case err == nil:
		s.options = options
		s.err = nil
		s.version++
		s.closeClient()
		s.logger.Info("loaded migration.source.file", "path", s.path)
	case s.options == nil:
		s.err = fmt.Errorf("migration.source.file: %w", err)
	default:
		s.logger.Warn("migration.source.file is invalid; its previous settings stay in use", "error", err)
	}
	return s.err
}

// read stamps each file before it reads it, so that no change goes unnoticed.
func (s *Source) read() ([]kgo.Opt, error) {
	s.stamp = stampOf(s.path)
	s.stores = nil
	file, err := properties.ReadFile(s.path)
	if err != nil {
		return nil, err
	}
	s.stores = clientconfig.StorePaths(file)
	s.stamp += stampOf(s.stores...)
	options, err := optionsOf(file)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", s.path, err)
	}
	if hostnet.IsSimulated(s.network) {
		dial := func(ctx context.Context, _, addr string) (net.Conn, error) { return s.network.Dial(ctx, addr) }
		options = append(options, kgo.Dialer(dial))
	}
	return options, nil
}

func optionsOf(file properties.File) ([]kgo.Opt, error) {
	config, err := clientconfig.WithBrokers(file)
	if err != nil {
		return nil, err
	}
	config.ClientID = cmp.Or(config.ClientID, "cpnode-migration")
	return config.Options(), nil
}

// stampOf changes whenever one of the files does.
func stampOf(paths ...string) string {
	var stamp strings.Builder
	for _, path := range paths {
		info, err := os.Stat(path)
		if err == nil {
			fmt.Fprint(&stamp, info.Size(), info.Mode(), info.ModTime().UnixNano())
		}
		stamp.WriteByte(';')
	}
	return stamp.String()
}
