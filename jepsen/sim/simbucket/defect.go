package simbucket

import (
	"bytes"
	"context"
	"errors"
	"io"
	"time"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/internal/storeio/storestall"
	"github.com/cpnode/cpnode/objectstore"
)

// Symptom is how the store responds to a read of an object with a defect.
type Symptom string

// The first three are how real stores were observed to treat a block that fails their own checksum. They serve the other blocks.
const (
	// CutsShort sends the bytes before the block and closes the connection, as Garage does.
	CutsShort Symptom = "cut short"
	// SlowsDown is like CutsShort, but a whole download that begins with the block gets 503 SlowDownRead, as on MinIO.
	SlowsDown Symptom = "rejected with 503"
	// Hangs sends the bytes before the block and then nothing, as Ceph does. A HEAD request hangs too.
	Hangs Symptom = "hanging"

	// Archived and KeyUnavailable reject every download of an object that is intact.
	Archived       Symptom = "in an archive tier"
	KeyUnavailable Symptom = "under an unavailable key"
)

// Defect makes an object unreadable for clients, until it is put again or deleted.
type Defect struct {
	Symptom Symptom
	// From and To delimit the corrupt block. It excludes To.
	From, To int64
}

// clientPatience is how long the S3 client waits for the headers of a response, in three attempts.
const clientPatience = 7 * silenceTimeout

var (
	errInterrupted  = &objectstore.Error{Cause: objectstore.CauseInterrupted, Err: io.ErrUnexpectedEOF}
	errSlowDownRead = &objectstore.Error{Cause: objectstore.CauseThrottled, Err: errors.New("503 SlowDownRead")}
	errInternal     = &objectstore.Error{Cause: objectstore.CauseUnavailable, Err: errors.New("500 InternalError")}
	errStalled      = &objectstore.Error{Cause: objectstore.CauseTimeout, Err: errors.New("the request made no progress")}
	errArchived     = &objectstore.Error{Cause: objectstore.CauseArchived, Err: errors.New("403 InvalidObjectState")}
	errKeyDisabled  = &objectstore.Error{Cause: objectstore.CauseEncryption, Err: errors.New("400 KMS.DisabledException")}
)

// SetDefect gives an object a defect. The zero value removes it.
func (b *Bucket) SetDefect(key string, d Defect) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.defects[key] = d
}

// DefectOf is zero for an object that clients can read.
func (b *Bucket) DefectOf(key string) Defect {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.defects[key]
}

// outcome is what becomes of a download.
type outcome struct {
	sent int64 // bytes
	// failure, unless nil, ends the download after those. If isRejected, the response has no body.
	failure    func(context.Context) error
	isRejected bool
}

func failWith(err error) func(context.Context) error {
	return func(context.Context) error { return err }
}

func hangFor(limit time.Duration) func(context.Context) error {
	return func(ctx context.Context) error {
		if err := sleep.For(ctx, max(limit, storestall.Tolerance(ctx))); err != nil {
			return err
		}
		storestall.Note(ctx)
		return errStalled
	}
}

// outcomeOf decides about a request for some bytes of an object that exists.
func (c *Client) outcomeOf(key string, from, size int64, isRanged bool) outcome {
	f := c.path.condition()
	d := c.bucket.DefectOf(key)
	before := max(d.From-from, 0)
	isAtStart := before == 0 && !isRanged
	switch {
	case f.KeyDisabled, d.Symptom == KeyUnavailable:
		return outcome{failure: failWith(errKeyDisabled), isRejected: true}
	case d.Symptom == Archived:
		return outcome{failure: failWith(errArchived), isRejected: true}
	case f.DownloadErrors > 0 && c.bucket.chance() < f.DownloadErrors:
		return outcome{failure: failWith(errInternal), isRejected: true}
	case f.CutAfterBytes > 0 && size > f.CutAfterBytes:
		return outcome{sent: f.CutAfterBytes, failure: failWith(errInterrupted)}
	case from >= d.To || from+size <= d.From:
		return outcome{sent: size}
	case d.Symptom == Hangs && isAtStart:
		return outcome{failure: hangFor(clientPatience), isRejected: true}
	case d.Symptom == Hangs:
		return outcome{sent: before, failure: hangFor(silenceTimeout)}
	case d.Symptom == SlowsDown && isAtStart:
		return outcome{failure: failWith(errSlowDownRead), isRejected: true}
	}
	return outcome{sent: before, failure: failWith(errInterrupted)}
}

// body returns what the client receives of an object.
func (o outcome) body(ctx context.Context, content io.ReadCloser) io.ReadCloser {
	if o.failure == nil {
		return content
	}
	defer content.Close()
	sent, _ := io.ReadAll(io.LimitReader(content, o.sent)) // it is in memory
	return io.NopCloser(io.MultiReader(bytes.NewReader(sent), failingReader(func() error { return o.failure(ctx) })))
}

type failingReader func() error

func (r failingReader) Read([]byte) (int, error) { return 0, r() }

// describe adds what a listing and a HEAD request show of a defect.
func (b *Bucket) describe(o objectstore.Object) objectstore.Object {
	o.IsArchived = b.DefectOf(o.Key).Symptom == Archived
	return o
}
