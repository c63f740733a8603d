package broker

import (
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/broker/internal/schemacheck"
	"github.com/cpnode/cpnode/broker/internal/traffic"
	"github.com/cpnode/cpnode/broker/internal/write"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// produceCall is the state of one Produce request until its response.
type produceCall struct {
	broker    *Broker
	call      *call
	request   *kmsg.ProduceRequest
	response  *kmsg.ProduceResponse
	client    traffic.Client
	deadline  time.Time
	rejection *batchError // of all batches
	inDrain   bool        // it has arrived while the broker drains
	purges    bool        // its producer purges its queues when a transaction fails: see produce_purges.go

	batches      []*write.Batch
	forwarded    []*write.Batch      // to the source of a migration
	pending      sync.WaitGroup      // batches without a result
	provisional  *provisionalBatches // nil unless the local state gave the batches their transaction numbers
	mayNotRetry  bool                // a batch was accepted from a producer that is not idempotent
	producer     store.ProducerEpoch // only with purges
	duplicates   duplicateBatches    // likewise
	oversized    []oversizedBatch
	schemas      schemacheck.Request
	explained    int
	recompressed int64           // bytes of memory for batches with another codec
	leaders      cluster.Leaders // nil until a batch is redirected

	rejectedTopics []*ops.TopicInfo // for their names in the log
}
