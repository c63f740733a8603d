package convert

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/internal/kafka/schemaframe"
	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
)

// HasRawKeys reports whether a table treats all keys as raw bytes.
func HasRawKeys(config map[string]string) bool {
	return topicconfig.TableKeyFormat.Of(config) == topicconfig.KeysRaw || topicconfig.TableFormat.Of(config) == topicconfig.FormatRaw
}

// ofKey returns the decoding of a record's key. A key without a schema id is decoded only in a table with the JSON format, and only if the
// key embeds a Kafka Connect schema.
func (d *decoders) ofKey(ctx context.Context, key []byte, headers []kgo.RecordHeader) (decoding, error) {
	frame, hasSchema := schemaframe.OfKey(key, headers)
	switch {
	case d.hasRawKeys:
		return decoding{}, nil
	case !hasSchema && d.format == topicconfig.FormatJSON:
		return decoding{reader: d.envelopes.Reader(key)}, nil
	case !hasSchema:
		return decoding{}, nil
	}
	found, err := d.find(ctx, d.keySubject, &frame, len(key))
	// A schema id in a header is unambiguous.
	if found.reader == nil || d.topics == nil || frame.IsInHeader() {
		return found, err
	}
	isForeign, err := d.belongsToOtherTopics(ctx, schemaUse{schemaframe.Key, frame.ID}, found.reader.Type().Name, headers)
	if isForeign || err != nil {
		return decoding{}, err
	}
	return found, nil
}
