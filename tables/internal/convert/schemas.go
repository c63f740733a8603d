package convert

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/cpnode/cpnode/internal/kafka/datum"
	"github.com/cpnode/cpnode/internal/kafka/schemaframe"
	"github.com/cpnode/cpnode/registry/format"
	"github.com/cpnode/cpnode/registry/serde"
	"github.com/cpnode/cpnode/tables/internal/columns"
	"github.com/cpnode/cpnode/tables/internal/connect"
)

// Registry is a schema registry client with a cache of parsed schemas, which never change. It is safe for concurrent use.
type Registry struct {
	client *serde.Client
	own    Plane

	mu     sync.Mutex
	parsed map[schemaKey]*format.Schema
	owned  map[ownerKey]bool
}

// NewRegistry returns a Registry without making any request. own is the cluster's control plane if the registry is the cluster's built-in
// registry, and nil otherwise.
func NewRegistry(client *serde.Client, own Plane) *Registry {
	return &Registry{client: client, own: own, parsed: map[schemaKey]*format.Schema{}, owned: map[ownerKey]bool{}}
}

// schemaKey identifies a schema. The key includes the subject, because each context of a registry has its own ids.
type schemaKey struct {
	subject string
	id      int
	guid    string
}

func (k schemaKey) String() string {
	if k.guid != "" {
		return k.guid
	}
	return fmt.Sprint(k.id)
}

func (r *Registry) cached(key schemaKey) *format.Schema {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.parsed[key]
}

// fetch fetches a schema from the registry, and caches it. A full cache is cleared.
func (r *Registry) fetch(ctx context.Context, key schemaKey) (*format.Schema, error) {
	const maxParsed = 512
	schema, err := r.client.Fetch(ctx, key.subject, key.id, key.guid)
	if err != nil {
		return nil, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.parsed) == maxParsed {
		clear(r.parsed)
	}
	r.parsed[key] = schema
	return schema, nil
}

const (
	// missesBeforeList is the number of failed id lookups after which the round lists all of the registry's schemas instead. Binary records
	// that begin with a zero byte may each appear to have a different id.
	missesBeforeList = 100
	// maxLookups bounds the schemas and the messages of a round.
	maxLookups = 4096
)

// lookups finds and caches the readers of one round. All records of a round were written before the round began, so a missing schema was
// also unknown when the record was written. Such a negative result must not outlive the round.
type lookups struct {
	registry *Registry
	schemas  map[schemaKey]lookup
	readers  map[readerKey]datum.Reader
	foreign  map[schemaUse][]string // the results of foreignSubjects
	misses   int
	listed   map[int]bool // all ids in the registry; nil until missesBeforeList is reached
	// inTrash is the result of checkTrash before the first request. A later check would miss a topic that has just been undeleted.
	inTrash    error
	hasChecked bool
	// knowsConnect gives the logical types of Kafka Connect their own kinds.
	knowsConnect bool
	rules        connect.Rules
}

func newLookups(registry *Registry, table *columns.Schema) lookups {
	return lookups{
		registry: registry, schemas: map[schemaKey]lookup{}, readers: map[readerKey]datum.Reader{},
		foreign:      map[schemaUse][]string{},
		knowsConnect: table.KnowsConnect(), rules: connect.Rules{CapsScale: table.IsRevised},
	}
}

type lookup struct {
	schema *format.Schema
	reason string // why schema is nil
}

type readerKey struct {
	schema   *format.Schema
	message  string
	fromJSON bool
}

// find returns the decoding of a key or value with a schema id. size is the length of the key or value. An unusable schema only sets the
// decoding's reason. find returns an error if the registry is unavailable, or errFull if the round has looked up too many schemas.
func (l *lookups) find(ctx context.Context, subject string, frame *schemaframe.Frame, size int) (decoding, error) {
	key := schemaKey{subject, frame.ID, frame.GUID}
	found, err := l.schema(ctx, key)
	if err != nil || found.schema == nil {
		return decoding{schemaID: frame.ID, reason: found.reason}, err
	}
	record, message, err := frame.Record(found.schema.Type() == format.Protobuf)
	var reader datum.Reader
	if err == nil {
		reader, err = l.reader(readerKey{schema: found.schema}, record, message)
	}
	if err != nil {
		return decoding{schemaID: frame.ID, reason: fmt.Sprintf("schema %s: %v", key, err)}, nil
	}
	return decoding{reader: reader, from: size - len(record), schemaID: frame.ID}, nil
}

// schema looks up a schema in the round's cache, then in the Registry's cache, and then in the schema registry. An unusable schema is not
// an error, and only sets the result's reason. errFull means that the round has looked up too many schemas.
func (l *lookups) schema(ctx context.Context, key schemaKey) (found lookup, err error) {
	found, known := l.schemas[key]
	switch {
	case known:
		return found, nil
	case len(l.schemas)+len(l.readers) >= maxLookups:
		return found, errFull
	}
	found.schema = l.registry.cached(key)
	// After many unknown ids, check one listing of all ids instead of making a request for each id.
	isLikelyUnknown := l.misses >= missesBeforeList && key.guid == ""
	if found.schema == nil && isLikelyUnknown {
		if err := l.list(ctx); err != nil || !l.listed[key.id] {
			return lookup{reason: fmt.Sprintf("schema %s: %v", key, serde.ErrUnusable)}, err
		}
	}
	if found.schema == nil {
		found.schema, err = l.fetch(ctx, key)
	}
	switch {
	case errors.Is(err, serde.ErrUnusable):
		l.misses++
		found.reason = fmt.Sprintf("schema %s: %.300v", key, err)
	case err != nil:
		return found, fmt.Errorf("the schema registry does not return schema %s: %w", key, err)
	}
	l.schemas[key] = found
	return found, nil
}

// fetch fetches a schema from the registry. fetch returns serde.ErrUnusable only if retrying later would not help. While the built-in
// registry's topic is deleted but still in the trash, an undelete may still restore the schema, so fetch returns a different error.
func (l *lookups) fetch(ctx context.Context, key schemaKey) (*format.Schema, error) {
	if !l.hasChecked {
		l.inTrash = l.registry.checkTrash(ctx)
		l.hasChecked = true
	}
	schema, err := l.registry.fetch(ctx, key)
	if errors.Is(err, serde.ErrUnusable) && l.inTrash != nil {
		return nil, l.inTrash
	}
	return schema, err
}

// confirmMisses returns an error if the round's lookups may have failed because the registry's topic was deleted during the round. Such a
// round must not be committed, because an undelete may restore the schemas.
func (l *lookups) confirmMisses(ctx context.Context) error {
	if l.misses == 0 {
		return nil
	}
	if err := l.registry.checkTrash(ctx); err != nil {
		return fmt.Errorf("the schema registry does not return a schema: %w", err)
	}
	return nil
}

// list loads the ids of all schemas in the registry into l.listed, once per round, including soft-deleted schemas.
func (l *lookups) list(ctx context.Context) error {
	if l.listed != nil {
		return nil
	}
	all, err := l.registry.client.AllSchemas(sr.WithParams(ctx, sr.ShowDeleted))
	if err != nil {
		return fmt.Errorf("the schema registry does not list its schemas: %w", serde.Explain(err))
	}
	l.listed = map[int]bool{}
	for _, schema := range all {
		l.listed[schema.ID] = true
	}
	return nil
}

// reader returns the cached or new reader for a schema. message holds the Protobuf message indexes. A new reader is cached, and returned
// without an error, only if the reader can decode record, so that bytes that merely look like a schema id add no columns.
func (l *lookups) reader(key readerKey, record []byte, message []int) (datum.Reader, error) {
	var position []byte
	for _, index := range message {
		position = binary.AppendVarint(position, int64(index))
	}
	key.message = string(position)
	if reader := l.readers[key]; reader != nil {
		return reader, nil
	}
	reader, err := l.newReader(key, record, message)
	if err == nil {
		_, err = new(datum.Arena).Read(reader, record)
	}
	if err == nil {
		l.readers[key] = reader
	}
	return reader, err
}

// newReader creates a reader for a schema, given a sample record and the Protobuf message indexes. The reader converts Kafka Connect's
// logical types if l.knowsConnect is set. With key.fromJSON, the reader takes JSON, and first encodes the JSON with the schema.
func (l *lookups) newReader(key readerKey, sample []byte, message []int) (reader datum.Reader, err error) {
	if key.fromJSON {
		sample, err = key.schema.Encode(new(datum.Arena).RepairJSON(sample), message)
	}
	if err == nil {
		reader, err = key.schema.Reader(sample, message)
	}
	if err == nil && l.knowsConnect {
		reader = l.rules.Reader(reader)
	}
	if err == nil && key.fromJSON {
		reader = &transcoder{reader, key.schema, message}
	}
	return reader, err
}
