package main

import (
	"context"
	"errors"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
)

// startKafka serves Kafka's clients once the node is ready. stop commits and answers what was taken, for which the
// node must still run.
func (s *service) startKafka(plane *api.Embedded) (stop func()) {
	all := s.listeners.forKafka()
	if len(all) == 0 {
		return func() {}
	}
	return inBackground(func(ctx context.Context) {
		defer closePorts(all)
		if err := s.serveKafka(ctx, plane, all); err != nil {
			s.logger.Error("Kafka's clients are not served any more", "error", err)
		}
	})
}

func (s *service) serveKafka(ctx context.Context, plane *api.Embedded, all []*port) error {
	ready := make([]net.Listener, len(all))
	var waiting errgroup.Group
	for i, p := range all {
		waiting.Go(func() (err error) {
			ready[i], err = p.awaitReady(ctx, s.node, len(s.config.Node.Peers) > 1)
			return err
		})
	}
	if err := waiting.Wait(); err != nil || ctx.Err() != nil { // the node may stop before it was ready
		return err
	}
	b, err := broker.New(brokerPlane(plane), s.objects, s.brokerConfig())
	if err != nil {
		return err
	}
	serving, ctx := errgroup.WithContext(ctx) // a broker that has lost a port must not be advertised
	for i, p := range all {
		l := s.listeners.admit(p, ready[i], s.registry)
		serving.Go(func() error {
			if err := b.Serve(l); !errors.Is(err, broker.ErrClosed) {
				return err
			}
			return nil
		})
	}
	<-ctx.Done()
	return errors.Join(b.Close(), serving.Wait())
}

func (s *service) brokerConfig() broker.Config {
	c := s.config.Kafka
	c.Policy = s.config.KafkaPolicy()
	c.NodeID, c.ClusterID, c.Logger, c.Registerer = s.config.Node.NodeID, s.node.Status().ClusterID, s.logger, s.registry
	c.AdvertisedAddr, c.TLSAdvertisedAddr = s.listeners.kafka.advertised, s.listeners.kafkaTLS.advertised
	return c
}

// awaitReady returns the port once the node is ready. Until then clients wait; where there are other
// brokers, they are sent away instead, so that they try those.
func (p *port) awaitReady(ctx context.Context, node *raftnode.Node, others bool) (net.Listener, error) {
	l := p.listener.(*net.TCPListener)
	for node.Ready() != nil && ctx.Err() == nil {
		if !others {
			time.Sleep(readyInterval)
			continue
		}
		if err := l.SetDeadline(time.Now().Add(readyInterval)); err != nil {
			return nil, err
		}
		conn, err := l.Accept()
		switch {
		case errors.Is(err, os.ErrDeadlineExceeded):
		case err != nil:
			return nil, err
		case node.Ready() == nil: // whoever was told that the node is ready is served
			return &begun{l, conn}, l.SetDeadline(time.Time{})
		default:
			broker.Refuse(conn)
		}
	}
	return l, l.SetDeadline(time.Time{})
}

// begun is a port at which one client was accepted already.
type begun struct {
	net.Listener
	first net.Conn // nil once it was handed on
}

func (b *begun) Accept() (net.Conn, error) {
	if first := b.first; first != nil {
		b.first = nil
		return first, nil
	}
	return b.Listener.Accept()
}

// ownFiles is the control plane as the cleaner of a store sees it that holds only the objects
// of this node's broker: whoever commits files by other means deletes their objects too.
type ownFiles struct {
	*api.Embedded
	node *raftnode.Node
}

// GetFilesToDelete implements purger.FileForgetter.
func (o ownFiles) GetFilesToDelete(ctx context.Context, r *ops.GetFilesToDeleteRequest, opts ...api.Option) (*ops.GetFilesToDeleteResponse, error) {
	answer, err := o.Embedded.GetFilesToDelete(ctx, &ops.GetFilesToDeleteRequest{MarkedBefore: r.MarkedBefore}, opts...)
	if err != nil {
		return nil, err
	}
	prefix := broker.ObjectPrefix(o.node.Status().ClusterID)
	answer.Files = slices.DeleteFunc(answer.Files, func(f ops.FileToDelete) bool { return !strings.HasPrefix(f.ObjectKey, prefix) })
	if r.Limit > 0 {
		answer.Files = answer.Files[:min(int64(len(answer.Files)), r.Limit)]
	}
	return answer, nil
}
