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
	"github.com/cpnode/cpnode/registry/serde"
	"github.com/cpnode/cpnode/store"
)

// A number from Kafka's LongSerializer begins with a zero byte, like a key or a value with a schema id. For numbers of 2^24 and above, the
// next four bytes look like a schema id. An id of another registry also finds an unrelated schema. So a table does not trust a schema
// that is registered only for other topics.

// strictLevel is the feature level from which a new table also checks the schemas of values, and compares the names of a key's fields.
const strictLevel = 13

// originHeaders name the topic from which a dead-letter or retry record was copied: in share groups, Kafka Connect, Kafka Streams, and
// Spring's dead-letter and retry topics.
var originHeaders = []string{
	"__dlq.errors.topic", "__connect.errors.topic", "__streams.errors.topic", "kafka_dlt-original-topic", "kafka_original-topic",
}

// schemaUse is a schema that a record uses for its key or for its value.
type schemaUse struct {
	part schemaframe.Part
	id   int
}

// belongsToOtherTopics reports whether a schema is registered neither for the table's topic, nor for a topic from which the record was
// copied. record is the name of the schema's record or message.
func (d *decoders) belongsToOtherTopics(ctx context.Context, use schemaUse, record string, headers []kgo.RecordHeader) (bool, error) {
	subjects, isKnown := d.foreign[use]
	if !isKnown {
		var err error
		if subjects, err = d.foreignSubjects(ctx, use, record); err != nil {
			return false, err
		}
		d.foreign[use] = subjects
	}
	if subjects == nil || !d.isStrict {
		return subjects != nil, nil
	}
	return !slices.ContainsFunc(headers, func(h kgo.RecordHeader) bool {
		return slices.Contains(originHeaders, h.Key) && !use.part.AreOfOtherTopics(subjects, string(h.Value), record)
	}), nil
}

// foreignSubjects returns the subjects of a schema if all of them belong to other topics, and otherwise nil. For a new table, the subjects
// of the schemas that refer to the schema count too.
func (d *decoders) foreignSubjects(ctx context.Context, use schemaUse, record string) ([]string, error) {
	key := ownerKey{d.table, use}
	if d.registry.isOwn(key) {
		return nil, nil
	}
	areForeign := func(subjects []string) bool {
		return !slices.ContainsFunc(d.topics, func(topic string) bool { return !use.part.AreOfOtherTopics(subjects, topic, record) })
	}
	versions, err := d.registry.versionsOf(ctx, use.id)
	var subjects []string
	for _, version := range versions {
		subjects = append(subjects, version.Subject)
	}
	if err == nil && d.isStrict && areForeign(subjects) {
		var referring []string
		referring, err = d.registry.subjectsReferringTo(ctx, versions)
		subjects = append(subjects, slices.DeleteFunc(referring, func(s string) bool { return !schemaframe.NamesPart(s) })...)
	}
	if err != nil {
		return nil, fmt.Errorf("the schema registry does not return the subjects of schema %d: %w", use.id, serde.Explain(err))
	}
	if areForeign(subjects) {
		return subjects, nil
	}
	d.registry.setOwn(key)
	return nil, nil
}

// versionsOf returns the subjects and versions under which a schema is registered.
func (r *Registry) versionsOf(ctx context.Context, id int) ([]sr.SubjectVersion, error) {
	versions, err := r.client.SchemaVersionsByID(sr.WithParams(ctx, sr.ShowDeleted), id)
	return versions, unlessRejected(err)
}

// subjectsReferringTo returns the subjects of the schemas that refer directly to one of the first versions.
func (r *Registry) subjectsReferringTo(ctx context.Context, versions []sr.SubjectVersion) (subjects []string, _ error) {
	const maxVersions = 16
	for _, version := range versions[:min(len(versions), maxVersions)] {
		referring, err := r.client.SchemaReferences(ctx, version.Subject, version.Version)
		if err := unlessRejected(err); err != nil {
			return nil, err
		}
		for _, schema := range referring {
			subjects = append(subjects, schema.Subject)
		}
	}
	return subjects, nil
}

// unlessRejected returns nil if the registry has rejected a request, for example because of an ACL or a missing route.
func unlessRejected(err error) error {
	rejections := []int{http.StatusForbidden, http.StatusNotFound, http.StatusMethodNotAllowed, http.StatusNotImplemented}
	if response, ok := errors.AsType[*sr.ResponseError](err); ok && slices.Contains(rejections, response.StatusCode) {
		return nil
	}
	return err
}

// ownerKey is the use of a schema in one table.
type ownerKey struct {
	table store.TableID
	schemaUse
}

// isOwn reports whether a schema is known to belong to a table's topic. A negative result is not cached, because the topic's producer may
// register the schema at any time.
func (r *Registry) isOwn(key ownerKey) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.owned[key]
}

// setOwn caches that a schema belongs to a table's topic. A full cache is cleared.
func (r *Registry) setOwn(key ownerKey) {
	const maxOwned = 1 << 14
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.owned) == maxOwned {
		clear(r.owned)
	}
	r.owned[key] = true
}
