package convert

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/cpnode/cpnode/internal/kafka/schemaframe"
	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
	"github.com/cpnode/cpnode/registry/serde"
)

// A key from Kafka's LongSerializer begins with a zero byte, like a key with a schema id. For numbers of 2^24 and above, the next four
// bytes look like a schema id. If such a schema decoded the key, different numbers would become the same key.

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
	// A key from Kafka's LongSerializer can look like a key with a schema id. So a table with keyTopics ignores a schema registered only
	// for other topics. A schema id in a header is unambiguous.
	if found.reader == nil || d.keyTopics == nil || frame.IsInHeader() {
		return found, err
	}
	isForeign, err := d.belongsToOtherTopics(ctx, frame.ID, found.reader.Type().Name)
	if isForeign || err != nil {
		return decoding{}, err
	}
	return found, nil
}

// belongsToOtherTopics reports whether a schema is registered only for other topics. record is the name of the schema's record or message.
func (d *decoders) belongsToOtherTopics(ctx context.Context, id int, record string) (bool, error) {
	if isForeign, isKnown := d.foreign[id]; isKnown {
		return isForeign, nil
	}
	key := schemaKey{subject: d.keySubject, id: id}
	isForeign := false
	if !d.registry.isOwn(key) {
		subjects, err := d.registry.subjectsOf(ctx, id)
		if err != nil {
			return false, err
		}
		isOwn := func(topic string) bool { return !schemaframe.AreOfOtherTopics(subjects, topic, record) }
		isForeign = !slices.ContainsFunc(d.keyTopics, isOwn)
	}
	if !isForeign {
		d.registry.setOwn(key)
	}
	d.foreign[id] = isForeign
	return isForeign, nil
}

// subjectsOf returns the subjects under which a schema is registered. The result is empty if the registry rejects the request, for example
// because of an ACL or a missing route.
func (r *Registry) subjectsOf(ctx context.Context, id int) (subjects []string, _ error) {
	uses, err := r.client.SchemaVersionsByID(sr.WithParams(ctx, sr.ShowDeleted), id)
	rejections := []int{http.StatusForbidden, http.StatusNotFound, http.StatusMethodNotAllowed, http.StatusNotImplemented}
	if response, ok := errors.AsType[*sr.ResponseError](err); ok && slices.Contains(rejections, response.StatusCode) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("the schema registry does not return the subjects of schema %d: %w", id, serde.Explain(err))
	}
	for _, use := range uses {
		subjects = append(subjects, use.Subject)
	}
	return subjects, nil
}

// isOwn reports whether a schema is known to be a key schema of a topic. A negative result is not cached, because the topic's producer may
// register the schema at any time.
func (r *Registry) isOwn(key schemaKey) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.ownKeys[key]
}

// setOwn caches that a schema is a key schema of a topic. A full cache is cleared.
func (r *Registry) setOwn(key schemaKey) {
	const maxOwnKeys = 1 << 14
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.ownKeys) == maxOwnKeys {
		clear(r.ownKeys)
	}
	r.ownKeys[key] = true
}
