package migration

import (
	"context"
	"errors"
	"time"

	"github.com/cpnode/cpnode/broker/internal/migration/upstream"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/ops"
)

// Producer forwards the record batches of one client connection to the source.
type Producer = upstream.Producer

// NewProducer returns a producer for a client. The caller closes it with the client's connection.
func (s *Service) NewProducer(clientID string) *Producer { return s.upstream.NewProducer(clientID) }

// Flush returns when every forwarded record batch has its result, or ctx ends.
func (s *Service) Flush(ctx context.Context) { s.upstream.Flush(ctx) }

// AwaitSwitch returns the topic to which a record batch is to be written. If the topic's switch is pending, it waits a few
// seconds for the next state, so that producers with few retries get no error.
func (s *Service) AwaitSwitch(ctx context.Context, topic *ops.TopicInfo) *ops.TopicInfo {
	return s.copies.AwaitSwitch(ctx, topic)
}

// CheckForward returns why a record batch for an unsealed copy can be written to neither cluster now, or nil. The producer is to
// retry it. A transaction must wait because no coordinator could end it atomically in both clusters.
func (s *Service) CheckForward(topic *ops.TopicInfo, records recordbatch.Batch) error {
	switch {
	case topic.Migration.Reverting:
		return errors.New("the topic is being reverted to the cluster that it was migrated from")
	case records.OfTransaction():
		return errors.New("the topic is being migrated: transactions wait for cpnode migrate switch")
	}
	return nil
}

// NoteSmallCommit takes the duration of a commit of this broker's small writes, to which the copy of a backlog yields.
func (s *Service) NoteSmallCommit(took time.Duration) { s.copier.NoteSmallCommit(took) }
