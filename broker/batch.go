package broker

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/broker/internal/recordbatch"
)

// checkBatch is the batch that a producer sent for one partition, or why it is refused.
func (a *accepted) checkBatch(sent []byte, now time.Time) (recordbatch.Batch, *kerr.Error) {
	switch {
	case len(sent) > a.maxBytes:
		return nil, kerr.MessageTooLarge
	case recordbatch.OtherFormat(sent):
		return nil, kerr.UnsupportedForMessageFormat
	}
	b, rest, ok := recordbatch.Cut(sent)
	switch {
	case !ok || !b.Intact():
		return nil, kerr.CorruptMessage
	case len(rest) > 0, // one batch a partition
		b.Count() < 1, b.LastDelta() != b.Count()-1,
		!b.KnownCodec(), b.OfTransaction():
		return nil, kerr.InvalidRecord
	case !a.appendTime && (b.MaxTimestamp() > now.Add(a.ahead).UnixMilli() || b.MaxTimestamp() >= 0 && b.MaxTimestamp() < now.Add(-a.behind).UnixMilli()):
		return nil, kerr.InvalidTimestamp
	}
	return b, nil
}
