package verify

import (
	"context"
	"time"

	"github.com/cpnode/cpnode/ops"
)

// ShortestStep is Partition when its time is up at once.
func ShortestStep(ctx context.Context, config Config, t *ops.TopicInfo, l *ops.LogInfo, from int64) (Result, error) {
	return newComparison(config, t, l).run(ctx, from, time.Now())
}
