package survey

import (
	"math"
	"time"

	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
	"github.com/cpnode/cpnode/store"
)

const (
	dayMs        = 86_400_000
	forecastDays = 30
	// maxForecast keeps the sum over all topics within an int64.
	maxForecast = 1 << 53
)

// retention holds the settings that limit a topic's growth. A negative number means no limit.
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

// forecast estimates each topic's write rate in bytes, from its record rate and its mean record size. It then projects the
// topic's mean size over the next month at that rate.
func (o *Overview) forecast() {
	for i := range o.Topics {
		t := &o.Topics[i]
		if t.Records > 0 && o.WindowMs > 0 {
			t.BytesPerSecond = int64(float64(t.Bytes) / float64(t.Records) * float64(t.RecordsWritten) * 1000 / float64(o.WindowMs))
		}
		o.forecastTopic(t)
	}
}

// forecastTopic sets a topic's MonthBytes to the mean of its projected sizes in the middle of each day. It adds that and the
// topic's rate to the overview's totals.
func (o *Overview) forecastTopic(t *TopicSize) {
	var sum float64
	for day := range forecastDays {
		sum += t.sizeAfter((float64(day)+0.5)*dayMs, float64(o.SurveyedAt-t.createdAt))
	}
	t.MonthBytes = int64(min(sum/forecastDays, maxForecast))
	o.BytesPerSecond += t.BytesPerSecond
	o.MonthBytes = min(o.MonthBytes+t.MonthBytes, maxForecast)
}

// AverageRates recomputes the forecast in o, an overview from this surveyor, with each topic's mean rate over the last
// period. The overview's own rates cover only a few seconds, so a short pause of the producers would be projected onto the
// whole month.
func (s *Surveyor) AverageRates(o *Overview, period time.Duration) {
	for i := range o.Topics {
		t := &o.Topics[i]
		o.BytesPerSecond -= t.BytesPerSecond
		o.MonthBytes -= t.MonthBytes
		rate, isNew := t.rateSinceCreation(o.SurveyedAt, period)
		if !isNew {
			rate = s.history.meanRate(t, o.SurveyedAt, period)
		}
		t.BytesPerSecond = rate
		o.forecastTopic(t)
	}
}

// rateSinceCreation returns the mean write rate, in bytes per second, of a topic that was created within the period before nowMs.
// All its records were written in that period, including those from before the node's first scan, which no history has.
func (t *TopicSize) rateSinceCreation(nowMs int64, period time.Duration) (_ int64, ok bool) {
	age := time.Duration(nowMs-t.createdAt) * time.Millisecond
	if period <= max(age, 0) || t.Records <= 0 {
		return 0, false
	}
	// The first records of a topic often come at once, so they are spread over a step of the history at least.
	spread := min(max(age, historyStep), period)
	bytes := float64(t.Bytes) / float64(t.Records) * float64(t.written)
	return int64(bytes / spread.Seconds()), true
}

// sizeAfter returns the topic's projected size in bytes, ms milliseconds from now. ageMs is the topic's current age. A
// compacted topic is assumed to have all its keys already, so its size stays the same.
func (t *TopicSize) sizeAfter(ms, ageMs float64) float64 {
	size := float64(t.Bytes)
	keptMs := math.Inf(1)
	if t.retention.compacted {
		return size
	}
	if t.retention.ms >= 0 {
		keptMs = float64(t.retention.ms)
		// Keep the fraction of today's records that will not have expired by then. They are assumed to be spread evenly over
		// the topic's age or its retention time, whichever is shorter.
		size *= min(max(keptMs-ms, 0)/max(min(ageMs, keptMs), 1), 1)
	}
	size += float64(t.BytesPerSecond) / 1000 * min(ms, keptMs)
	if t.retention.bytesPerPartition >= 0 {
		return min(size, float64(t.retention.bytesPerPartition)*float64(t.Partitions))
	}
	return size
}
