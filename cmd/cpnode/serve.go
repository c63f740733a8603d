package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"runtime"
	"sync"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/internal/asyncwriter"
	"github.com/cpnode/cpnode/internal/ownersocket"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/purger"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/raftnode/raftmetrics"
)

// shutdownTimeout is how long requests that are being answered may take at the
// end.
const shutdownTimeout = 5 * time.Second

// readyInterval is how often a new node is asked whether it is ready.
const readyInterval = 100 * time.Millisecond

// heapFloor is allocated and never touched. Go collects garbage when the heap has doubled, which a node's small one
// does many times a second under load. Unlike a higher GOGC, this does not multiply the large heap of a broker.
const heapFloor = 48 << 20

// unasked is what a node does though nobody asked for it.
type unasked struct {
	greets  bool // the person who started it
	kafka   bool // where its port is taken, the node does without
	objects bool // the directory of the object store, which is made
}

// serve runs a node until the command's context ends, or the node stops by itself. unread is called when nobody reads
// any more what the node says.
func serve(cmd *cobra.Command, c config.Config, not unasked, unread func()) (err error) {
	defer runtime.KeepAlive(make([]byte, heapFloor))
	said := sayThrough(cmd, linesMissing(c), unread)
	logger := newLogger(said, c)
	for _, doubt := range c.Doubts() {
		logger.Warn(doubt)
	}
	// The ports come first: they are what is most often taken, and until then nothing
	// has been written.
	s := &service{config: c, not: not, logger: logger}
	if s.listeners, err = openListeners(c, logger, not.kafka); err != nil {
		return err
	}
	defer s.listeners.close()
	stopProfiles, err := serveProfiles(c.PprofAddr)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, stopProfiles()) }()
	if s.objects, err = c.LazyObjectStore(); err != nil {
		return err
	}
	if objects := s.objects; objects != nil {
		defer func() { err = errors.Join(err, objects.Close()) }() // after the node, whose workers use it
	}
	if s.registry, err = newRegistry(said); err != nil {
		return err
	}
	if err := s.openNode(); err != nil {
		return err
	}
	return s.run(cmd)
}

// service is a node with what it serves clients by.
type service struct {
	config    config.Config
	not       unasked
	logger    *slog.Logger
	registry  *prometheus.Registry
	listeners *listeners
	objects   *objectstore.Lazy // nil: there is none
	node      *raftnode.Node
}

func (s *service) openNode() (err error) {
	c := &s.config
	c.Node = c.RaftNode()
	c.Node.Logger, c.Node.Registerer = s.logger, s.registry
	c.Node.HTTPAdvertise, c.Node.HTTPSAdvertise = s.listeners.http.advertised, s.listeners.https.advertised
	if s.objects, err = injectFaults(&c.Node, s.objects); err != nil {
		return err
	}
	if s.objects != nil { // else nothing would gather them
		c.Node.Settings.InlineBytes = c.InlineBytes
	}
	if s.node, err = raftnode.Open(c.Node); err != nil {
		return explainOpen(err, *c)
	}
	if s.not.objects {
		if err := os.MkdirAll(c.ObjectStore.Directory, 0o700); err != nil {
			return errors.Join(err, s.node.Close())
		}
	}
	return nil
}

// run serves until it is time to stop, and closes the node.
func (s *service) run(cmd *cobra.Command) error {
	c := s.config
	embedded := api.NewEmbedded(s.node, api.EmbeddedConfig{
		Limits: c.Node.Settings.Limits, RequestMemory: c.RequestMemory, SuperUsers: c.SuperPrincipals(), Logger: s.logger, Registerer: s.registry,
	})
	var files purger.FileForgetter = embedded
	if s.not.objects {
		files = ownFiles{embedded, s.node}
	}
	stopMerger := s.startWorkers(embedded, files)
	stopWatching := s.listeners.watchCertificate(s.registry)
	defer stopWatching()
	stopKafka := s.startKafka(embedded)
	server := api.NewServer(embedded, api.ServerConfig{Version: release(), Gatherer: s.registry, Access: c.HTTPPolicy(), AllowedHosts: c.Hosts()})
	served := s.startHTTP(server)
	notify(s.logger, stateListening)
	err := s.await(cmd.Context(), served, s.announce(cmd.OutOrStdout()))
	notify(s.logger, stateStopping)
	stopKafka()  // what it has taken still goes into the log
	stopMerger() // it deletes the objects that it has not committed
	return errors.Join(err, shutDown(server, s.node))
}

// startHTTP returns where the end of each port is told.
func (s *service) startHTTP(server *api.Server) <-chan error {
	all := s.listeners.forHTTP()
	served := make(chan error, len(all)+1)
	if l, err := ownersocket.Listen(s.config.Node.DataDir); err != nil { // some file systems have no sockets
		s.logger.Warn("commands with --data-dir cannot reach this node", "reason", err)
	} else {
		go func() { served <- server.ServeOwner(l) }()
	}
	for _, p := range all {
		l := s.listeners.admit(p, p.listener, s.registry)
		go func() { served <- server.Serve(l) }()
	}
	return served
}

// inBackground runs work until stop is called, which waits for it.
func inBackground(work func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { work(ctx) })
	return func() {
		cancel()
		running.Wait()
	}
}

// newRegistry has what is measured of the process: by Go, by its system, and by the
// raft of the one node that it runs.
func newRegistry(said *asyncwriter.Writer) (*prometheus.Registry, error) {
	r := prometheus.NewRegistry()
	r.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}), countMissing(said))
	return r, raftmetrics.Register(r)
}

// await returns when it is time to stop, with the reason unless that is a signal. It
// calls ready once, when the node can serve for the first time.
func (s *service) await(ctx context.Context, served <-chan error, ready func()) error {
	look := time.NewTicker(readyInterval)
	defer look.Stop()
	for {
		select {
		case <-look.C:
			if s.node.Ready() == nil {
				ready()
				notify(s.logger, stateServing)
				look.Stop()
			}
		case <-ctx.Done():
			s.logger.Info("stopping", "role", s.node.Status().Role)
			return nil
		case <-s.node.Stopped():
			return fmt.Errorf("this node has stopped and must be looked at: %w; see %s check", s.node.Err(), program)
		case err := <-served:
			return err
		}
	}
}

// shutDown ends what answers clients before what answers it: what is being answered
// still needs the node, which then hands leadership over and closes its files.
func shutDown(server *api.Server, node *raftnode.Node) error {
	ctx, cancel := context.WithTimeout(context.Background(), shutdownTimeout)
	defer cancel()
	err := server.Shutdown(ctx)
	if errors.Is(err, context.DeadlineExceeded) {
		err = nil // the slow ones were cut off, as they were promised
	}
	return errors.Join(err, node.Close())
}

func newLogger(w io.Writer, c config.Config) *slog.Logger {
	options := &slog.HandlerOptions{Level: c.LogLevel}
	if c.LogFormat == config.LogJSON {
		return slog.New(slog.NewJSONHandler(w, options))
	}
	return slog.New(slog.NewTextHandler(w, options))
}

// explainOpen is why the node did not start, and what to do.
func explainOpen(err error, c config.Config) error {
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		return explainAddress(err, "raft.addr", c.Node.RaftAddr)
	case errors.Is(err, raftnode.ErrLogDamaged) && len(c.Node.Peers) > 1:
		return fmt.Errorf("%w; look at the disk, then empty %s and start the node again: it fetches all from the others", err, c.Node.DataDir)
	case errors.Is(err, raftnode.ErrLogDamaged):
		return fmt.Errorf("%w; look at the disk; what no other node has comes back from a backup: %s restore", err, program)
	}
	return err
}
