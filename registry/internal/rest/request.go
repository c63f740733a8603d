package rest

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/internal/base/budget"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/registry/format"
	"github.com/cpnode/cpnode/registry/internal/catalog"
	"github.com/cpnode/cpnode/registry/internal/index"
	"github.com/cpnode/cpnode/registry/internal/journal"
	"github.com/cpnode/cpnode/registry/internal/records"
	"github.com/cpnode/cpnode/registry/internal/refusal"
)

const (
	// maxBodyBytes leaves room for a schema's escapes and references.
	maxBodyBytes = 4 * format.MaxBytes
	// bodyMemory bounds the bodies in progress together, and what they are decoded to.
	bodyMemory = 128 << 20

	maxSubjectBytes = 1024
)

// request is one call of a route.
type request struct {
	*API
	ctx     context.Context
	http    *http.Request
	writer  http.ResponseWriter
	query   url.Values
	caller  *access.Identity
	subject string // records.Global if the path has none
	memory  budget.Part
	view    *journal.View // nil before sync
}

func (q *request) run(handle handler) (_ any, err error) {
	if err := q.guard.Check(q.caller); err != nil {
		return nil, err
	}
	if _, err := withoutContext(q.query.Get("subject")); err != nil {
		return nil, err
	}
	if name := q.http.PathValue("subject"); name != "" {
		if q.subject, err = parseSubject(name); err != nil {
			return nil, err
		}
	}
	if q.subject != records.Global && followsAliases(q.http.Pattern) {
		if err := q.followAlias(); err != nil {
			return nil, err
		}
	}
	return handle(q)
}

// followsAliases is false for the routes of settings, which make and remove an alias.
func followsAliases(pattern string) bool { return strings.Contains(pattern, "/subjects/{subject}") }

// followAlias precedes all checks of permissions, so that an alias gives access to nothing.
func (q *request) followAlias() error {
	view, err := q.sync()
	if err != nil {
		return err
	}
	if config, _ := view.Config(q.subject); config.Alias != "" {
		q.subject, err = parseSubject(config.Alias)
	}
	return err
}

// sync returns a view with every change that was acknowledged before the request.
func (q *request) sync() (_ *journal.View, err error) {
	if q.view == nil {
		q.view, err = q.journal.Sync(q.ctx)
	}
	return q.view, err
}

// A copy is normally less than half a second behind its source.
const copyPatience, copyPollInterval = 3 * time.Second, 100 * time.Millisecond

// syncUntil is sync, but gives a copy of another registry's topic some time to bring what is missing. A consumer can get a record
// from the source before its schema has been copied, and would fail on "not found".
func (q *request) syncUntil(found func(*index.Index) bool) (*journal.View, error) {
	view, err := q.sync()
	began := time.Now()
	for err == nil && view.Copying && !found(view.Index) && time.Since(began) < copyPatience {
		if err := sleep.For(q.ctx, copyPollInterval); err != nil {
			return nil, err
		}
		q.view = nil
		view, err = q.sync()
	}
	return view, err
}

func parseSubject(name string) (string, error) {
	subject, err := withoutContext(name)
	switch {
	case err != nil:
		return "", err
	case subject == "" || len(subject) > maxSubjectBytes || !utf8.ValidString(subject) || strings.ContainsFunc(subject, unicode.IsControl):
		return "", refusal.InvalidSubject.Errorf("subject: must be 1 to %d bytes of UTF-8, without control characters", maxSubjectBytes)
	case subject == "__GLOBAL" || subject == "__EMPTY":
		return "", refusal.InvalidSubject.Errorf("subject: the name %s is reserved", subject)
	}
	return subject, nil
}

// withoutContext removes the prefix that stands for the default context or for all, and refuses any other.
func withoutContext(name string) (string, error) {
	name = strings.TrimPrefix(strings.TrimPrefix(name, ":*:"), ":.:")
	if records.InContext(name) {
		return "", refusal.Unsupported("contexts")
	}
	return name, nil
}

func (q *request) flag(name string) bool { return strings.EqualFold(q.query.Get(name), "true") }

// filter is that of the parameter deleted.
func (q *request) filter() catalog.Filter {
	if q.flag("deleted") {
		return catalog.WithDeleted
	}
	return catalog.Live
}

// listFilter also heeds deletedOnly.
func (q *request) listFilter() catalog.Filter {
	if q.flag("deletedOnly") {
		return catalog.OnlyDeleted
	}
	return q.filter()
}

func (q *request) version() (int32, error) {
	text := q.http.PathValue("version")
	if strings.EqualFold(text, "latest") {
		return catalog.Latest, nil
	}
	n, err := strconv.ParseInt(text, 10, 32)
	if err != nil || n < 1 && n != catalog.Latest {
		return 0, refusal.InvalidVersion.Errorf(`Version %.40q is not valid: use a number from 1 to 2147483647, or "latest"`, text)
	}
	return int32(n), nil
}

// page returns the items that the parameters offset and limit select. limit is at most most.
func page[T any](q *request, items []T, most int) ([]T, error) {
	offset, badOffset := q.number("offset")
	limit, badLimit := q.number("limit")
	if limit <= 0 || limit > most {
		limit = most
	}
	items = items[min(max(offset, 0), len(items)):]
	return append([]T{}, items[:min(limit, len(items))]...), cmp.Or(badOffset, badLimit)
}

// number is 0 for a parameter that is absent.
func (q *request) number(name string) (int, error) {
	n, err := strconv.Atoi(cmp.Or(q.query.Get(name), "0"))
	if err != nil {
		return 0, refusal.BadRequest.Errorf("%s: must be a number", name)
	}
	return n, nil
}

// decodeBody ignores unknown fields, which newer clients send.
func (q *request) decodeBody(into any) error {
	body, err := q.readBody()
	if err != nil {
		return err
	}
	err = json.Unmarshal(body, into)
	wrong, hasWrongType := errors.AsType[*json.UnmarshalTypeError](err)
	switch {
	case hasWrongType && wrong.Field == "schema":
		return refusal.BadRequest.Errorf("schema: must be a string, with the schema's own quotes escaped")
	case hasWrongType && wrong.Field != "":
		name := wrong.Field[strings.LastIndex(wrong.Field, ".")+1:] // the path also has the names of embedded structs
		return refusal.BadRequest.Errorf("%s: must not be a JSON %s", name, wrong.Value)
	case err != nil:
		return refusal.BadRequest.Errorf("The body is not the JSON object that this route takes: %v", err)
	}
	return nil
}

var errBodyTooLarge = refusal.SchemaTooLarge.Errorf("The body exceeds %d bytes; a schema may have %d", maxBodyBytes, format.MaxBytes)

// readBody takes memory as the bytes arrive, so that a slow sender holds little.
func (q *request) readBody() ([]byte, error) {
	if q.http.ContentLength > maxBodyBytes {
		return nil, errBodyTooLarge
	}
	body, err := q.memory.ReadAll(http.MaxBytesReader(q.writer, q.http.Body, maxBodyBytes), nil, q.http.ContentLength)
	switch _, tooLarge := errors.AsType[*http.MaxBytesError](err); {
	case tooLarge:
		return nil, errBodyTooLarge
	case errors.Is(err, budget.ErrSpent):
		return nil, refusal.TooManyRequests.Errorf("The request may be repeated: %v", err)
	case err != nil:
		return nil, refusal.BadRequest.Errorf("The body cannot be read: %v", err)
	}
	return body, nil
}

// read returns the current state, if the caller may read the subject.
func (q *request) read() (*journal.View, error) {
	if err := q.authorize(access.Describe); err != nil {
		return nil, err
	}
	return q.sync()
}
