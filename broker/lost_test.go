package broker

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/purger/objectstore"
)

// Every reader hears of a lost object, the log once.
func TestLostObjectIsLoggedOnce(t *testing.T) {
	var log bytes.Buffer
	b := &Broker{logger: slog.New(slog.NewTextHandler(&log, nil)), reader: newReader(nil, 0, nil)}
	for _, key := range []string{"a", "a", "b", "a", "b"} {
		part := &fetchedPart{gone: true, answer: &kmsg.FetchResponseTopicPartition{}}
		(&fetching{broker: b, ctx: t.Context()}).lost(part, &ops.FoundBatch{ObjectKey: key}, objectstore.ErrNotFound)
		require.Equal(t, kerr.KafkaStorageError.Code, part.answer.ErrorCode)
	}
	require.Equal(t, 2, strings.Count(log.String(), "level=ERROR"))
}
