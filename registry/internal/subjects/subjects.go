// Package subjects tells a broker whether the schema id of a record belongs to the subject of its topic.
//
// It has no cache of verdicts, which wrong ids could fill. The index has every id in memory, and the record names of a schema are kept
// with it once a topic has needed them.
package subjects

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/cpnode/cpnode/internal/kafka/schemaid"
	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
	"github.com/cpnode/cpnode/registry/format"
	"github.com/cpnode/cpnode/registry/internal/catalog"
	"github.com/cpnode/cpnode/registry/internal/index"
	"github.com/cpnode/cpnode/registry/internal/journal"
)

// syncInterval bounds the reads of the control plane that unknown ids can cause, however many producers send them.
const syncInterval = 20 * time.Millisecond

var errCopying = errors.New("the id is unknown, but " + journal.Topic + " is being migrated, and its source may have newer schemas")

// Checker implements schemaid.Registry.
type Checker struct {
	journal *journal.Journal
	catalog *catalog.Catalog // its own, so that records do not wait for the parses of the REST API
}

var _ schemaid.Registry = (*Checker)(nil)

// New returns the checker of a journal's schemas.
func New(j *journal.Journal) *Checker { return &Checker{journal: j, catalog: catalog.New()} }

// Known implements schemaid.Registry.
func (c *Checker) Known(rule schemaid.Rule, frame []byte) int {
	return validLength(c.journal.Current().Index, rule, frame)
}

// Sync implements schemaid.Registry.
func (c *Checker) Sync(ctx context.Context) error {
	_, err := c.journal.SyncPaced(ctx, syncInterval)
	return err
}

// Verify implements schemaid.Registry.
func (c *Checker) Verify(ctx context.Context, rule schemaid.Rule, frame []byte) (bool, error) {
	view := c.journal.Current()
	if rule.Strategy != topicconfig.TopicNameStrategy {
		id, _ := schemaid.Cut(frame)
		for _, number := range numbersOf(view.Index, id) {
			if err := c.loadNames(ctx, view.Index, number); err != nil {
				return false, err
			}
		}
	}
	switch {
	case validLength(view.Index, rule, frame) > 0:
		return true, nil
	case view.Copying:
		return false, errCopying
	}
	return false, c.journal.CheckTrash(ctx, view) // a producer drops a record that is rejected, but an undelete may make it valid
}

// loadNames parses a schema once. One that cannot be parsed has no names.
func (c *Checker) loadNames(ctx context.Context, x *index.Index, id int32) error {
	versions := x.ByID(id)
	if len(versions) == 0 || versions[0].Names.Load() != nil {
		return nil
	}
	names := index.Names(func([]int) []string { return nil })
	schema, err := c.catalog.Parse(ctx, x, versions[0])
	if err == nil {
		names = schema.RecordNames()
	} else if ctx.Err() != nil {
		return err
	}
	versions[0].Names.Store(&names)
	return nil
}

// numbersOf returns the ids that a frame may mean. Schemas with the same content have one GUID.
func numbersOf(x *index.Index, id schemaid.ID) []int32 {
	if id.GUID != "" {
		return x.IDsOf(id.GUID)
	}
	return []int32{id.Number}
}

// validLength returns how many bytes of a frame make it valid, or 0.
func validLength(x *index.Index, rule schemaid.Rule, frame []byte) int {
	id, afterID := schemaid.Cut(frame)
	for _, number := range numbersOf(x, id) {
		subjects, rest := subjectsOf(x, rule, number, afterID)
		for _, subject := range subjects {
			if x.HasID(followAlias(x, subject), number) {
				return len(frame) - len(rest)
			}
		}
	}
	return 0
}

// subjectsOf returns those that a rule allows for a schema, and the bytes of the frame on which they do not depend.
func subjectsOf(x *index.Index, rule schemaid.Rule, id int32, afterID []byte) (subjects []string, rest []byte) {
	if rule.Strategy == topicconfig.TopicNameStrategy {
		return []string{rule.Topic + "-" + rule.Part}, afterID
	}
	names, rest := recordNames(x, id, afterID)
	if rule.Strategy == topicconfig.RecordNameStrategy {
		return names, rest
	}
	for _, name := range names {
		subjects = append(subjects, rule.Topic+"-"+name)
	}
	return subjects, rest
}

// recordNames returns none before loadNames. A record of Protobuf has the name of the message that its frame selects.
func recordNames(x *index.Index, id int32, afterID []byte) (names []string, rest []byte) {
	versions := x.ByID(id)
	if len(versions) == 0 {
		return nil, nil
	}
	namesAt := versions[0].Names.Load()
	if namesAt == nil {
		return nil, nil
	}
	if format.Type(versions[0].Type) != format.Protobuf {
		return (*namesAt)(nil), afterID
	}
	message, rest, err := new(sr.ConfluentHeader).DecodeIndex(afterID, format.MaxNesting)
	if err != nil {
		return nil, nil
	}
	return (*namesAt)(message), rest
}

func followAlias(x *index.Index, subject string) string {
	config, _ := x.Config(subject)
	if config.Alias == "" {
		return subject
	}
	return strings.TrimPrefix(config.Alias, ":.:") // that is the default context
}
