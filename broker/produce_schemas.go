package broker

import (
	"context"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/broker/internal/schemacheck"
	"github.com/cpnode/cpnode/broker/internal/traffic"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/internal/kafka/schemaid"
	"github.com/cpnode/cpnode/ops"
)

// schemaCheck returns nil for a batch whose schema ids are not validated here. The source of a migration validates those that are
// forwarded to it, with a registry that may be ahead of this one. The registry's own records have no schema.
func (p *produceCall) schemaCheck(topic *ops.TopicInfo) *schemacheck.Batch {
	if !topic.Migration.AcceptsWrites() || p.call.conn.isOwn() {
		return nil
	}
	return schemacheck.New(schemaid.Of(&p.broker.config), topic.TopicName, topic.Config)
}

// settleSchemas gives the verdict on a batch that check has inspected. As in Confluent's broker, that is INVALID_RECORD. If the registry
// cannot tell, it is NOT_ENOUGH_REPLICAS, which every client retries, and which says that nothing was stored.
func settleSchemas(ctx context.Context, request *schemacheck.Request, check *schemacheck.Batch, batch recordbatch.Batch) *batchError {
	for {
		invalid, isComplete, err := request.Settle(ctx, check)
		switch {
		case err != nil:
			return rejectBatch(kerr.NotEnoughReplicas, "cannot validate the schema ids now: %v", err)
		case len(invalid) > 0:
			return rejectSchemas(invalid)
		case isComplete:
			return nil
		}
		if _, err := batch.ValidateWith(math.MinInt64, math.MaxInt64, math.MaxInt64, &check.Inspection); err != nil {
			return rejectBatch(kerr.InvalidRecord, "%v", err)
		}
	}
}

// rejectSchemas lists each record once, even if both its key and its value are invalid.
func rejectSchemas(invalid []schemacheck.Invalid) *batchError {
	problem := rejectBatch(kerr.InvalidRecord, "record %d: %s", invalid[0].Record, invalid[0].Reason)
	problem.cause = traffic.Schema
	for i, r := range invalid {
		if i == 0 || r.Record != invalid[i-1].Record {
			problem.records = append(problem.records, recordError{RelativeOffset: r.Record, ErrorMessage: &r.Reason})
		}
	}
	return problem
}
