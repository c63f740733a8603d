package demo

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/listing"
	"github.com/cpnode/cpnode/internal/localcluster"
)

const (
	paymentsTopic = "payments"
	payments      = 2000
)

// payment is large enough for most batches to go into objects instead of the Raft log.
func payment(n int) []byte { return fmt.Appendf(nil, "payment %-1000d", n) }

// loseAllDisks deletes the three data directories, restores the cluster from the object store, and reads every record.
func (s *runner) loseAllDisks(ctx context.Context) error {
	if err := s.producePayments(ctx, 0, payments); err != nil {
		return err
	}
	s.logf("%d records acknowledged in topic %s; waiting for the archive, which is written every 5 s", payments, paymentsTopic)
	if err := s.awaitArchive(ctx); err != nil {
		return err
	}
	for _, n := range s.cluster.nodes {
		n.Kill()
		if err := n.Wipe(); err != nil {
			return err
		}
	}
	s.logf("kill -9 of all three nodes, and their data directories are deleted: only the object store is left")
	if err := s.restore(ctx); err != nil {
		return err
	}
	if err := s.producePayments(ctx, payments, payments+1); err != nil {
		return err
	}
	if err := s.verifyPayments(ctx, payments+1); err != nil {
		return err
	}
	s.logf("all %d records are back at their offsets, followed by a new one", payments)
	return nil
}

func (s *runner) awaitArchive(ctx context.Context) error {
	index, err := s.cluster.Settle(ctx)
	if err != nil {
		return err
	}
	lagged := false // the last entry may be a checkpoint, which is not archived by itself
	return localcluster.Eventually(ctx, "the archive", func() (bool, error) {
		status, err := s.cluster.all.ClusterStatus(ctx, &api.ClusterStatusRequest{})
		if err != nil {
			return false, err
		}
		lagged = lagged || status.Archive.LagMs > 0
		return uint64(status.Archive.ArchivedIndex) >= index || lagged && status.Archive.LagMs == 0, nil
	})
}

// restore follows docs/disaster-recovery.md.
func (s *runner) restore(ctx context.Context) error {
	first := s.cluster.nodes[0]
	args := []string{
		"restore", "--from-bucket", "--yes", "--data-dir", first.Dir, "--node-id", first.ID, "--raft-advertise", first.RaftAddr,
	}
	cmd := exec.CommandContext(ctx, first.Binary, slices.Concat(args, s.storeFlags)...)
	cmd.Env, cmd.SysProcAttr = s.cluster.Environ, localcluster.DiesWithUs()
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("restore: %w: %s", err, out)
	}
	s.logf("%s restore --from-bucket has recreated node %s; the others join it", s.Program, first.ID)
	for _, n := range s.cluster.nodes {
		if err := n.Start(); err != nil {
			return err
		}
		if n != first {
			err := localcluster.Eventually(ctx, "node "+n.ID+" to join", func() (bool, error) {
				_, err := first.client.ClusterJoin(ctx, &api.ClusterJoinRequest{NodeID: n.ID, RaftAddr: n.RaftAddr})
				return err == nil, nil
			})
			if err != nil {
				return err
			}
		}
		if err := n.AwaitReady(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (s *runner) producePayments(ctx context.Context, from, to int) error {
	c, err := kgo.NewClient(kgo.SeedBrokers(s.brokers...), kgo.AllowAutoTopicCreation(), kgo.DefaultProduceTopic(paymentsTopic),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		return err
	}
	defer c.Close()
	var records []*kgo.Record
	for n := from; n < to; n++ {
		records = append(records, kgo.SliceRecord(payment(n)))
	}
	return c.ProduceSync(ctx, records...).FirstErr()
}

func (s *runner) verifyPayments(ctx context.Context, count int) error {
	ctx, cancel := context.WithTimeout(ctx, retryFor)
	defer cancel()
	c, err := kgo.NewClient(kgo.SeedBrokers(s.brokers...),
		kgo.ConsumeTopics(paymentsTopic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	if err != nil {
		return err
	}
	defer c.Close()
	for n := 0; n < count; {
		fetches := c.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return fmt.Errorf("reading record %d of %s: %w", n, paymentsTopic, err)
		}
		for _, r := range fetches.Records() {
			if r.Offset != int64(n) || !bytes.Equal(r.Value, payment(n)) {
				return fmt.Errorf("record %d of %s is at offset %d and reads %.20q", n, paymentsTopic, r.Offset, r.Value)
			}
			n++
		}
	}
	return nil
}

// createObjects gives zero-filled objects to the files of the earlier steps, which committed metadata only: a restore checks
// that every object exists.
func (s *runner) createObjects(ctx context.Context) error {
	files, err := listing.Files(ctx, s.cluster.all, "uploaded", "", 0)
	if err != nil {
		return err
	}
	for _, f := range files.Files {
		path := filepath.Join(s.objects, filepath.FromSlash(f.ObjectKey))
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			return err
		}
		if err := os.WriteFile(path, make([]byte, f.Size), 0o600); err != nil {
			return err
		}
	}
	return nil
}
