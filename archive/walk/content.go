package walk

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/cpnode/cpnode/internal/base/backoff"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
)

// Kind classifies the problem of a needed object. These strings appear in the JSON output of commands.
type Kind string

// The kinds of problems. An intact object has the empty Kind.
const (
	Missing    Kind = "missing"
	WrongSize  Kind = "wrong_size"
	Unreadable Kind = "unreadable" // the downloads keep failing, while comparable objects can be read
	Damaged    Kind = "damaged"
)

// Problem is the result of examining a needed object. The zero value means that the object is intact.
type Problem struct {
	Kind Kind
	Text string // completes a sentence beginning with the object's key
	// Cause is why the downloads of an Unreadable object fail. Cause is empty for the other kinds.
	Cause objectstore.Cause
}

// IsInaccessible reports whether the object exists and may be intact, but is not served by the store: the object is in an archive tier, the
// encryption key is unavailable, or access is denied. Nothing may overwrite or discard such an object.
func (p Problem) IsInaccessible() bool {
	return p.Kind == Unreadable && !slices.Contains(causesOfCorruption, p.Cause)
}

var (
	isMissing  = Problem{Kind: Missing, Text: "is missing"}
	isArchived = Problem{Kind: Unreadable, Text: "is in an archive storage class, and cannot be read", Cause: objectstore.CauseArchived}
)

// problemOf compares a need with the size and storage class that the store reports for the object.
func problemOf(n Need, o objectstore.Object) Problem {
	switch {
	case !n.HasSize(o.Size):
		return Problem{Kind: WrongSize, Text: fmt.Sprintf("has %d bytes instead of %d", o.Size, n.Size)}
	case o.IsArchived:
		return isArchived
	}
	return Problem{}
}

// LookUp checks the existence, size and storage class of a needed object, without downloading the object.
func (p Place) LookUp(ctx context.Context, n Need) (Problem, error) {
	objects, key := p.Locate(n)
	o, err := objects.Stat(ctx, key)
	switch {
	case errors.Is(err, objectstore.ErrNotFound):
		return isMissing, nil
	// A store may also fail the metadata request for a corrupt object, so check whether only this object fails.
	case isCorruption(err):
		if problem := diagnose(ctx, objects, key, err, p.AcceptsAnyWitness); problem.Kind != "" {
			return problem, nil
		}
		return Problem{}, err
	case err != nil:
		return Problem{}, err
	}
	return problemOf(n, o), nil
}

// Check verifies the size of a downloaded object, and the checksums in the content. If another program committed the object, cpnode does
// not know the format and checks only the size.
func (t Tables) Check(n Need, content []byte) Problem {
	var err error
	switch {
	case !n.HasSize(int64(len(content))):
		return problemOf(n, objectstore.Object{Size: int64(len(content))})
	case ops.IsBrokerKey(n.Key):
		err = checkBatches(content)
	case strings.HasPrefix(n.Key, TablesPrefix) && t.CheckFile != nil:
		err = t.CheckFile(n.Key, content)
	}
	if err != nil {
		return Problem{Kind: Damaged, Text: fmt.Sprintf("is damaged: %.200s", strings.Join(strings.Fields(err.Error()), " "))}
	}
	return Problem{}
}

// checkBatches returns an error unless content consists of whole record batches in the supported format, with valid checksums.
func checkBatches(content []byte) error {
	for rest := content; len(rest) > 0; {
		batch, next, isWhole := recordbatch.Cut(rest)
		isIntact := isWhole && !recordbatch.OtherFormat(batch) && batch.Intact()
		if !isIntact {
			return fmt.Errorf("the record batch at byte %d differs from its checksum", len(content)-len(rest))
		}
		rest = next
	}
	return nil
}

const (
	// readAttempts is the number of corrupt downloads that prove corruption in the store. A read also stops after the same number of failed
	// requests, counted separately.
	readAttempts = 4
	// maxUnsizedBytes limits the download of a file whose size is unknown.
	maxUnsizedBytes = 1 << 28
)

var readPauses = backoff.Policy{First: 100 * time.Millisecond, Max: time.Second}

const streamBufferBytes = 256 << 10

var streamBuffers = sync.Pool{New: func() any { return bufio.NewReaderSize(nil, streamBufferBytes) }}

// IsSoundInOnePass streams a data object once, without buffering, and reports whether the object is intact. The result is false after any
// failure, and for anything but a data object. The caller then uses Read to find out whether there is a problem.
func (p Place) IsSoundInOnePass(ctx context.Context, n Need) bool {
	if !ops.IsBrokerKey(n.Key) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, timeoutFor(n.Size))
	defer cancel()
	body, err := open(ctx, p.Objects, n.Key, 0)
	if err != nil {
		return false
	}
	defer body.Close()
	return HasSoundRecords(n, body)
}

// IsIntactInOneDownload is like IsSoundInOnePass, but also accepts a table file, which is buffered. There is no retry, so a false result
// does not prove a problem.
func (p Place) IsIntactInOneDownload(ctx context.Context, tables Tables, n Need) bool {
	if ops.IsBrokerKey(n.Key) {
		return p.IsSoundInOnePass(ctx, n)
	}
	problem, err := p.readOnce(ctx, tables, n, 0, &bytes.Buffer{})
	return err == nil && problem == (Problem{})
}

// HasSoundRecords reports whether n is a data object that a broker wrote, and content has the expected size and consists of intact record
// batches.
func HasSoundRecords(n Need, content io.Reader) bool {
	if !ops.IsBrokerKey(n.Key) {
		return false
	}
	stream := streamBuffers.Get().(*bufio.Reader)
	defer streamBuffers.Put(stream)
	stream.Reset(io.LimitReader(content, n.Size+1))
	defer stream.Reset(nil)
	size, areIntact := recordbatch.AreIntact(stream)
	return areIntact && size == n.Size
}

// Read downloads a needed object into a buffer, and verifies the content. Read reports corruption only if several downloads are corrupt,
// and uses [Diagnose] to decide whether the object is unreadable. In both cases, the buffer holds the bytes that did arrive. An error means
// that the store is unavailable.
func (p Place) Read(ctx context.Context, tables Tables, n Need, into *bytes.Buffer) (Problem, error) {
	into.Reset()
	problem, err := p.readWithRetries(ctx, tables, n, into)
	if ctx.Err() != nil {
		return Problem{}, ctx.Err()
	}
	if err != nil {
		return Problem{}, fmt.Errorf("read %s: %w", n.Key, err)
	}
	return problem, nil
}

// readWithRetries repeats a download until the result is conclusive. Corrupt downloads and failed requests are counted separately, so that
// a single corrupt download after an outage does not decide the result.
func (p Place) readWithRetries(ctx context.Context, tables Tables, n Need, into *bytes.Buffer) (Problem, error) {
	objects, key := p.Locate(n)
	var failed, corrupt int
	for {
		problem, err := p.readOnce(ctx, tables, n, failed, into)
		switch {
		case problem.Kind == Damaged:
			corrupt++
		case err == nil:
			return problem, nil
		default:
			failed++
		}
		// After the last attempt, or earlier if retries would be slow or useless, check whether the object is the cause rather than the
		// store.
		if IsDiagnosisDue(err, failed, readAttempts) {
			if unreadable := diagnose(ctx, objects, key, err, p.AcceptsAnyWitness); unreadable.Kind != "" {
				return unreadable, nil
			}
		}
		isFinal := failed == readAttempts || corrupt == readAttempts
		if isFinal || readPauses.Wait(ctx, failed+corrupt-1) != nil {
			return problem, err
		}
	}
}

// readOnce makes one attempt to download and verify an object. failures is the number of earlier failed attempts, which selects the stall
// limit. If the request fails before the response begins, the buffer keeps the bytes of the previous attempt.
func (p Place) readOnce(ctx context.Context, tables Tables, n Need, failures int, into *bytes.Buffer) (Problem, error) {
	ctx, cancel := context.WithTimeout(ctx, timeoutFor(n.Size))
	defer cancel()
	objects, key := p.Locate(n)
	body, err := open(ctx, objects, key, failures)
	if err == nil {
		defer body.Close()
		into.Reset()
		into.Grow(int(n.Size) + bytes.MinRead)
		_, err = into.ReadFrom(io.LimitReader(body, cmp.Or(n.Size, maxUnsizedBytes)+1))
	}
	switch {
	case errors.Is(err, objectstore.ErrNotFound):
		into.Reset()
		return isMissing, nil
	// The store's checksum has failed. Prefer the result of the object's own checks, which is more precise.
	case errors.Is(err, objectstore.ErrChecksum):
		return cmp.Or(tables.Check(n, into.Bytes()), Problem{Kind: Damaged, Text: "differs from the store's checksum"}), nil
	case err != nil:
		return Problem{}, err
	}
	return tables.Check(n, into.Bytes()), nil
}

// timeoutFor returns the timeout for transferring an object of the given size: 30 seconds, plus the time at the lowest accepted rate.
func timeoutFor(size int64) time.Duration {
	const leastBytesPerSecond = 64 << 10
	return time.Duration(30+size/leastBytesPerSecond) * time.Second
}

// Put uploads a data object or a table file.
func (p Place) Put(ctx context.Context, key string, content []byte) error {
	ctx, cancel := context.WithTimeout(ctx, timeoutFor(int64(len(content))))
	defer cancel()
	objects, ownKey := p.Locate(Need{Key: key})
	if err := objects.Put(ctx, ownKey, bytes.NewReader(content), int64(len(content))); err != nil {
		return fmt.Errorf("put %s: %w", key, err)
	}
	return nil
}
