package survey

import (
	"math"
	"time"

	"github.com/cpnode/cpnode/internal/topicconfig"
	"github.com/cpnode/cpnode/store"
)

const (
	dayMs        = 86_400_000
	forecastDays = 30
	// maxForecast keeps the sum over all topics within an int64.
	maxForecast = 1 << 53
)

// retention is what bounds the growth of a topic. Negative numbers bound nothing.
type retention struct {
	ms, bytesPerPartition int64
	compacted             bool
}

func retentionOf(t *store.Topic) retention {
	r := retention{ms: -1, bytesPerPartition: -1, compacted: t.CompactedSince != 0}
	if topicconfig.HasCleanupPolicy(t.Config, topicconfig.PolicyDelete) {
		r.ms = topicconfig.RetentionMs.Of(t.Config)
		r.bytesPerPartition = topicconfig.RetentionBytes.Of(t.Config)
	}
	return r
}

// forecast works out each topic's rate in bytes, and its mean size over the next month if that rate lasts.
func (o *Overview) forecast() {
	for i := range o.Topics {
		t := &o.Topics[i]
		if t.Records > 0 && o.WindowMs > 0 {
			t.BytesPerSecond = int64(float64(t.Bytes) / float64(t.Records) * float64(t.RecordsWritten) * 1000 / float64(o.WindowMs))
		}
		o.forecastTopic(t)
	}
}

// forecastTopic sets a topic's mean size by its rate, and adds both to the totals.
func (o *Overview) forecastTopic(t *TopicSize) {
	var sum float64
	for day := range forecastDays {
		sum += t.sizeAfter((float64(day)+0.5)*dayMs, float64(o.SurveyedAt-t.createdAt))
	}
	t.MonthBytes = int64(min(sum/forecastDays, maxForecast))
	o.BytesPerSecond += t.BytesPerSecond
	o.MonthBytes = min(o.MonthBytes+t.MonthBytes, maxForecast)
}

// AverageRates repeats the forecast of an overview of this surveyor with each topic's mean rate over the last period. The
// overview's own rates are of a few seconds, so a pause of the producers would pass for the whole month.
func (s *Surveyor) AverageRates(o *Overview, period time.Duration) {
	for i := range o.Topics {
		t := &o.Topics[i]
		o.BytesPerSecond -= t.BytesPerSecond
		o.MonthBytes -= t.MonthBytes
		t.BytesPerSecond = s.history.meanRate(t, o.SurveyedAt, period)
		o.forecastTopic(t)
	}
}

// sizeAfter takes the present records to be spread evenly over the topic's age. A compacted topic is taken to have all its keys.
func (t *TopicSize) sizeAfter(ms, ageMs float64) float64 {
	size := float64(t.Bytes)
	keptMs := math.Inf(1)
	if t.retention.compacted {
		return size
	}
	if t.retention.ms >= 0 {
		keptMs = float64(t.retention.ms)
		size *= min(max(keptMs-ms, 0)/max(min(ageMs, keptMs), 1), 1)
	}
	size += float64(t.BytesPerSecond) / 1000 * min(ms, keptMs)
	if t.retention.bytesPerPartition >= 0 {
		return min(size, float64(t.retention.bytesPerPartition)*float64(t.Partitions))
	}
	return size
}
