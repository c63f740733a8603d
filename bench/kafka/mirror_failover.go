package kafka

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/cpnode/cpnode/server/localcluster"
)

// failoverPatience bounds the time for reading the whole stream from the restored node.
const failoverPatience = 4 * time.Minute

// failOver stops the cluster when the copy has caught up, restores one node from the copy, and verifies every record of the stream there.
func (f *farRegion) failOver(ctx context.Context, s *stream, mirror *localcluster.Node) error {
	if err := f.awaitAcknowledged(ctx, s.peer); err != nil {
		return err
	}
	// A growing lag and hedged uploads both lower the ratio of the buckets' rates, so the totals are compared too.
	crossed := ratio(float64(f.link.bytes.Load())/mega, megabytes(s.sent))
	f.reportCrossed("bytes across regions for a byte of the records' values, in the whole run", crossed)
	s.closeProducers()
	mirror.Kill()
	s.peer.stopWatch()
	if err := s.peer.cluster.Stop(); err != nil {
		return err
	}
	if err := f.restoreNode(ctx); err != nil {
		return fmt.Errorf("restoring the copy: %w", err)
	}
	s.peer = f.peer
	c, err := s.consume(ctx, anyZone)
	if err != nil {
		return err
	}
	defer c.close()
	missing, err := c.await(ctx, time.Now().Add(failoverPatience))
	if err != nil {
		return err
	}
	f.run.note("records that a failover to the copy returns", float64(s.sent-missing), "")
	f.run.atMost("acknowledged records that the failover does not return", float64(missing), 0, "")
	f.publish("records that are missing after a failover to the copy", number(missing)+" of "+number(s.sent))
	return nil
}

// awaitAcknowledged returns when the copy has all that the cluster has acknowledged.
func (f *farRegion) awaitAcknowledged(ctx context.Context, cluster *peer) error {
	plane, err := cluster.cluster.Client()
	if err != nil {
		return err
	}
	defer plane.Close()
	if err := (&filler{Client: plane}).archive(ctx); err != nil {
		return err
	}
	archived, err := newestRange(ctx, f.source)
	return errors.Join(err, f.awaitIndex(ctx, archived.Last))
}

// restoreNode makes the region a cluster of one node on the copy.
func (f *farRegion) restoreNode(ctx context.Context) (err error) {
	if f.cluster, err = localcluster.New(f.run.binary, f.dir, zones[0]); err != nil {
		return err
	}
	f.closeClusterLater()
	node := f.cluster.Nodes[0]
	node.Flags = nil // a restored node has no --peers
	if err := errors.Join(f.cluster.OpenKafkaPorts(), f.equip(node, node.ID)); err != nil {
		return err
	}
	f.addrs = f.cluster.KafkaAddrs()
	identity := []string{"--data-dir", node.Dir, "--node-id", node.ID, "--raft-advertise", node.RaftAddr}
	restore := slices.Concat([]string{"restore", "--from-bucket", "--yes", "--force"}, identity, storeFlags(node))
	if _, _, err := f.command(ctx, restore...); err != nil {
		return err
	}
	return f.restart(ctx)
}
