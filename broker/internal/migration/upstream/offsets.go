package upstream

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/migration/source"
	"github.com/cpnode/cpnode/broker/internal/read"
	"github.com/cpnode/cpnode/ops"
)

// Latest is the timestamp that asks for the end of a log.
const Latest = -1

// knowsMaxTimestamp is the version of ListOffsets that brought read.MaxTimestamp, in Kafka 3.0.
const knowsMaxTimestamp = 7

// Lookup is a lookup of an offset in a copy.
type Lookup struct {
	*read.Lookup
	Topic string
}

// IsAtSource reports whether the source, and not the copy, has the result of a lookup. A copy's end lags behind the writes that were
// acknowledged; its start is its own.
func IsAtSource(m *ops.Migration, timestamp int64) bool {
	return m.Unsealed() && m.HasSource() && (timestamp >= Latest || timestamp == read.MaxTimestamp)
}

// Offsets asks the source. It returns the lookups that are left to the copy, because that turns out to be sealed. Each
// partition is named once.
func (f *Forwarder) Offsets(ctx context.Context, lookups []Lookup, isolation int8) (left []*read.Lookup) {
	if len(lookups) == 0 {
		return nil
	}
	logs := make([]ops.LogRef, len(lookups))
	for i, l := range lookups {
		logs[i] = l.Log
		l.fail()
	}
	if err := f.listOffsets(ctx, lookups, isolation); err != nil {
		f.config.Logger.Warn("migration: cannot list the source's offsets; consumers retry", "error", err)
	}
	migrations, err := f.readMigrations(ctx, logs)
	for _, l := range lookups {
		switch m := migrations[l.Log.TopicID]; {
		case err != nil:
			l.fail()
		case !IsAtSource(&m, l.Time) || l.Code == kerr.UnsupportedVersion.Code:
			*l.Lookup = read.Lookup{Log: l.Log, Time: l.Time}
			left = append(left, l.Lookup)
		}
	}
	return left
}

// fail sets an error after which every client retries.
func (l Lookup) fail() {
	l.Code = kerr.NotLeaderForPartition.Code
	l.Offset = -1
	l.Timestamp = -1
}

func (f *Forwarder) listOffsets(ctx context.Context, lookups []Lookup, isolation int8) error {
	if f.config.Source == nil {
		return errNoSource
	}
	client, err := f.config.Source.Client()
	if err != nil {
		return err
	}
	asked := make(source.ByPartition[Lookup], len(lookups))
	for _, l := range lookups {
		asked[source.Partition{Topic: l.Topic, Index: l.Log.Partition}] = l
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	for _, shard := range client.RequestSharded(ctx, listOffsetsRequest(lookups, isolation)) {
		if shard.Err == nil {
			shard.Err = takeOffsets(shard.Resp.(*kmsg.ListOffsetsResponse), asked)
		}
		err = cmp.Or(err, shard.Err)
	}
	return err
}

func listOffsetsRequest(lookups []Lookup, isolation int8) *kmsg.ListOffsetsRequest {
	request := kmsg.NewPtrListOffsetsRequest()
	request.IsolationLevel = isolation
	slices.SortFunc(lookups, func(a, b Lookup) int { return a.Log.Compare(b.Log) })
	for i, l := range lookups {
		if i == 0 || lookups[i-1].Topic != l.Topic {
			request.Topics = append(request.Topics, kmsg.ListOffsetsRequestTopic{Topic: l.Topic})
		}
		p := kmsg.NewListOffsetsRequestTopicPartition()
		p.Partition = l.Log.Partition
		p.Timestamp = l.Time
		topic := &request.Topics[len(request.Topics)-1]
		topic.Partitions = append(topic.Partitions, p)
	}
	return request
}

func takeOffsets(response *kmsg.ListOffsetsResponse, asked source.ByPartition[Lookup]) (err error) {
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			switch l, ok := asked[source.Partition{Topic: t.Topic, Index: p.Partition}]; {
			case !ok:
			case l.Time == read.MaxTimestamp && response.Version < knowsMaxTimestamp:
				l.Code = kerr.UnsupportedVersion.Code
			case p.ErrorCode != 0:
				err = kerr.ErrorForCode(p.ErrorCode)
			default:
				l.Code = 0
				l.Offset = p.Offset
				l.Timestamp = p.Timestamp
			}
		}
	}
	return err
}
