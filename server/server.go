package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"syscall"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/archive/highwater"
	"github.com/cpnode/cpnode/broker"
	"github.com/cpnode/cpnode/raftnode"
)

// Server is a running node. Its methods are safe for concurrent use.
type Server struct {
	*host
	node      *raftnode.Node
	plane     *api.Embedded
	quotas    *broker.Quotas
	archiver  *archive.Archiver // nil without a durable object store
	highWater *highwater.Keeper // nil without a durable store
	// hasComparedHistory is the archiver's HasCompared. It is atomic because the readiness is polled before the workers start.
	hasComparedHistory atomic.Pointer[func() bool]

	// restoreIgnored is why Config.RestoreClusterID had no effect at the start; nil if it had, or was not meant for this node.
	restoreIgnored error
}

// Start opens the listeners and the data directory, and starts all parts. Only a restore waits for the other nodes: see
// WaitReady. ctx bounds the start only; the server runs until Close. After an error nothing is left open.
func Start(ctx context.Context, config Config) (*Server, error) {
	if err := cmp.Or(ctx.Err(), config.Validate(), config.checkAdminFiles()); err != nil {
		return nil, err
	}
	config.paceErasure()
	s := &Server{host: newHost(config)}
	s.ready, s.publicHost = s.mayServe, s.raftHost
	for _, warning := range config.Warnings() {
		s.logger.Warn(warning)
	}
	restore := func() error {
		if err := s.recoverIfLastCopy(ctx); err != nil {
			return err
		}
		return s.restoreIfLost(ctx)
	}
	// Close undoes these in reverse. The listeners come first because a port in use is the most common failure, and
	// nothing has been written by then. Everything that calls the node stops before it, the object store after it.
	if err := s.start(s.listen, s.watchCertificate, s.openOAuth, s.openObjects, restore, s.openNode, s.refreshOAuthKeys,
		s.borrowOAuthKeys, s.watchObjects, s.openTables, s.startHealth, s.startWorkers, s.openSchemaRegistry, s.startHTTP, s.startKafka,
		s.startSchemaRegistry, s.startTables); err != nil {
		return nil, err
	}
	if config.RestoreClusterID != "" {
		s.node.WhileLeading(s.joinPeers)
	}
	if config.AdminPasswordsDir != "" {
		s.node.WhileLeading(s.keepAdmins)
	}
	return s, nil
}

// Plane returns the control plane, which has a method for each operation. A follower forwards to the leader.
func (s *Server) Plane() *api.Embedded { return s.plane }

// Node returns the Raft node, for its status and membership. Close the server, not the node.
func (s *Server) Node() *raftnode.Node { return s.node }

// Ready returns nil if the node can serve requests, and otherwise what it is waiting for. It must be a voter. With Kafka
// listeners its broker must be in service too, until they are closed.
func (s *Server) Ready() error {
	if err := s.mayServe(); err != nil {
		return err
	}
	if err := s.checkFirstAdmin(); err != nil {
		return err
	}
	if !s.node.IsVoter() { // otherwise a rolling restart would stop the next node while this one cannot stand in for it
		return errors.New("this node is a learner, and has no vote until it has caught up")
	}
	if s.leaving.Load() { // a node whose removal was interrupted runs on without its broker
		return errLeaving
	}
	if kafka := s.kafka.Load(); len(s.listeners.kafka) > 0 && !s.kafkaEnded.Load() && (kafka == nil || !kafka.InService()) {
		return s.outOfService()
	}
	if len(s.config.Node.Peers) <= 1 {
		return nil
	}
	return s.checkStoreTrial()
}

func (s *Server) mayServe() error {
	if err := s.Err(); err != nil {
		return err
	}
	if err := s.node.Ready(); err != nil {
		return s.explainNoLeader(err)
	}
	if !s.config.durableStore() && s.missingStore().Mismatch { // before the report has it
		return errors.New(s.missingStore().Problem)
	}
	if s.monitor != nil && !s.monitor.Compared() {
		return errComparingStores
	}
	if err := s.ownStore.err(); err != nil {
		return err
	}
	if hasCompared := s.hasComparedHistory.Load(); s.config.durableStore() && (hasCompared == nil || !(*hasCompared)()) {
		return errComparingHistory
	}
	return nil
}

// WaitReady blocks until Ready returns nil, the server stops, or ctx ends.
func (s *Server) WaitReady(ctx context.Context) error { return s.waitFor(ctx, s.Ready) }

// Done is closed when the server stops serving: on Close, or by itself after an error of its storage or HTTP listener. Close must
// be called in either case.
func (s *Server) Done() <-chan struct{} { return s.running.Done() }

// Err is nil until Done is closed, and then the reason.
func (s *Server) Err() error { return context.Cause(s.running) }

// Close completes the requests in progress, stops all parts, transfers leadership and closes the files. Further calls
// return the first call's result.
func (s *Server) Close() error { return s.close() }

func (s *Server) openNode() (err error) {
	c := &s.config
	c.Node = c.raftConfig()
	if err := s.prepareAuditLog(c.Node.NodeID); err != nil {
		return err
	}
	c.Node.Logger, c.Node.Registerer = s.logger, s.registry
	c.Node.HTTPAdvertise, c.Node.HTTPSAdvertise = s.listeners.http.advertised, s.listeners.https.advertised
	if s.objects, err = injectFaults(&c.Node, s.objects); err != nil {
		return err
	}
	if s.objects != nil && c.runs(gatherer) { // nothing else moves inline batches out of the state
		c.Node.Settings.InlineBytes = c.InlineBytes
	}
	c.Node.Settings.NoTableStore = c.tableStoreURL() == ""
	c.Node.Settings.Expiry = expiryOf(&c.Pruner)
	c.Node.AwaitOwner = c.durableStore()
	if c.archives() {
		c.Node.MayForm = s.explainRefusalToForm(archive.MayForm(s.objects, s.logger))
	}
	if s.node, err = raftnode.Open(c.Node); err != nil {
		return s.explainOpen(err)
	}
	s.onClose(s.node.Close)
	audit, err := s.startAuditLog()
	if err != nil {
		return err
	}
	s.background(s.watchNode)
	s.quotas = broker.NewQuotas()
	s.plane = api.NewEmbedded(s.node, api.EmbeddedConfig{
		Limits: c.Node.Settings.Limits, RequestMemory: c.RequestMemory, SuperUsers: strings.Join(c.SuperPrincipals(), ";"),
		Logger: s.logger, Registerer: s.registry, Rack: c.Kafka.Rack, OAuth: s.verifier, Audit: audit,
		Mutations: s.quotas.AdmitMutations, AccessInitiallyOn: c.AccessInitiallyOn,
	})
	s.background(func(ctx context.Context) { s.quotas.Follow(ctx, s.plane, s.logger) })
	if c.PrivateObjects { // after the node, because it may lie in the data directory, which must begin empty
		return os.MkdirAll(c.ObjectStore.Directory, 0o700)
	}
	return nil
}

func (s *Server) watchNode(ctx context.Context) {
	select {
	case <-s.node.Stopped():
		remedy := "run cpnode check on its data directory"
		if errors.Is(s.node.Err(), raftnode.ErrLeaderBehind) {
			remedy = "the other nodes may run on older copies of their disks: keep this data directory, stop all nodes, " +
				"and run cpnode recover on this directory"
		}
		s.fail(fmt.Errorf("the node has stopped: %w; %s", s.node.Err(), remedy))
	case <-ctx.Done():
	}
}

// explainOpen adds the cure to an error of raftnode.Open.
func (s *Server) explainOpen(err error) error {
	switch c := &s.config.Node; {
	case errors.Is(err, syscall.EADDRINUSE):
		return s.listeners.explainAddress(err, "raft.addr", c.RaftAddr)
	case errors.Is(err, raftnode.ErrLogDamaged) && len(c.Peers) > 1:
		return fmt.Errorf("%w; check the disk, then empty %s and restart the node: it recovers from the other nodes", err, c.DataDir)
	case errors.Is(err, raftnode.ErrLogDamaged):
		return fmt.Errorf("%w; check the disk; without another node, restore a backup: cpnode restore", err)
	}
	return err
}
