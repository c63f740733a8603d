package walk

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/objectstore"
)

// This file implements the rule for failed downloads: an object is unreadable if its downloads keep failing while comparable objects can be
// read. Otherwise the store is unavailable, and nothing is known about the object. The failing object is called the suspect, and the
// comparable object the witness. witness.go selects the witness.
//
// Both objects are read with ranged reads of the same small size. The comparison therefore transfers few bytes, and a slow link or a
// proxy that truncates long downloads affects both objects equally.

const (
	// probeBytes is the largest compared range.
	probeBytes = 64 << 10
	// In each round, a read of the suspect must fail, and witnessReads reads of the witness must succeed. A store that fails at random,
	// at any error rate, produces this pattern in all rounds with a probability of at most about one in a million.
	rounds, witnessReads = 6, 3
	// roundPause spreads the rounds over time, so that a transient failure of one key does not count as corruption.
	roundPause = 200 * time.Millisecond
	// A witness must respond within quickLimit. A read of the suspect counts as hanging only after hangLimit without progress, which is
	// several times as long.
	quickLimit, hangLimit = 5 * time.Second, 20 * time.Second

	// The search for the failing range splits a range into searchParts parts, of at most maxRangeBytes each.
	searchParts, maxRangeBytes = 16, 4 << 20
	maxSearchReads             = 512
)

var (
	// causesOfCorruption are the errors with which stores respond to a request for bytes that fail the store's own checksum.
	causesOfCorruption = []objectstore.Cause{
		objectstore.CauseUnavailable, objectstore.CauseThrottled, objectstore.CauseTimeout, objectstore.CauseInterrupted,
	}
	// causesOfDenial are the errors that deny access to a whole object, which may be intact.
	causesOfDenial = []objectstore.Cause{objectstore.CauseDenied, objectstore.CauseEncryption}

	errInconclusive = errors.New("the object does not keep failing while a comparable object can be read")
)

// causeOf classifies the error of a download. Unlike in [objectstore.CauseOf], a connection that ends early and a disk read error both
// count as CauseInterrupted. They may indicate corruption, because stores such as MinIO and Garage truncate the download of a corrupt
// object.
func causeOf(err error) objectstore.Cause {
	cause := objectstore.CauseOf(err)
	if cause != objectstore.CauseUnreachable && cause != objectstore.CauseUnknown {
		return cause
	}
	network, isOfNetwork := errors.AsType[*net.OpError](err)
	hasEnded := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, syscall.EIO)
	if hasEnded || (isOfNetwork && network.Op == "read") {
		return objectstore.CauseInterrupted
	}
	return cause
}

// isCorruption reports whether err is an error that stores return for corrupt bytes. An outage causes the same errors.
func isCorruption(err error) bool { return slices.Contains(causesOfCorruption, causeOf(err)) }

// IsDiagnosisDue reports whether a caller that retries a download should now call [Diagnose]. failures is the number of failed attempts
// so far, and attempts is the maximum. A diagnosis is due after the last attempt, or after the first if retries would be slow (a
// timeout) or useless (an archive storage class).
func IsDiagnosisDue(err error, failures, attempts int) bool {
	cause := causeOf(err)
	isFirstHang := cause == objectstore.CauseTimeout && failures == 1
	isLast := err != nil && failures == attempts
	return isFirstHang || isLast || cause == objectstore.CauseArchived
}

// IsUnreadable reports whether [Diagnose] finds a problem.
func IsUnreadable(ctx context.Context, objects objectstore.Store, key string, err error) bool {
	return Diagnose(ctx, objects, key, err).Kind == Unreadable
}

// Diagnose decides whether the object itself caused a download to fail with err. If so, Diagnose returns a problem of kind Unreadable. The
// result is the zero Problem if the store is at fault, or if the object can be read after all.
//
// A diagnosis takes about a second, or about half a minute if requests for the object hang. A diagnosis transfers little more than the part
// of the object that the failed download did not receive.
func Diagnose(ctx context.Context, objects objectstore.Store, key string, err error) Problem {
	return diagnose(ctx, objects, key, err, false)
}

// diagnose implements Diagnose. diagnose looks for a witness, and checks whether the object keeps failing while the witness can be read.
// With acceptsAnyWitness, any readable object may be the witness even if all similar objects fail; see Place.AcceptsAnyWitness.
func diagnose(ctx context.Context, objects objectstore.Store, key string, err error, acceptsAnyWitness bool) Problem {
	cause := causeOf(err)
	isUnreadable := cause == objectstore.CauseArchived // this response always concerns a single object
	if isCorruption(err) || slices.Contains(causesOfDenial, cause) {
		failure, _ := errors.AsType[downloadError](err)
		c, isComparable := newComparison(ctx, objects, key, cause, acceptsAnyWitness)
		if isComparable {
			isUnreadable = c.keepsFailing(ctx, failure.received)
		} else if cause == objectstore.CauseTimeout && c.suspect.Key == "" {
			// c.suspect is unset, so even the request for the object's metadata has failed. Ceph can hang like that on a corrupt object.
			isUnreadable = c.hangsWithItsListing(ctx, key)
		}
	}
	if !isUnreadable || ctx.Err() != nil {
		return Problem{}
	}
	if cause != objectstore.CauseOf(err) {
		err = &objectstore.Error{Cause: cause, Err: err}
	}
	return Problem{Kind: Unreadable, Text: "cannot be read: " + explain(cause, err), Cause: cause}
}

// explain describes the error of an unreadable object. For errors indicating corruption, explain replaces the usual description and advice,
// which assume a problem of the whole store. MinIO, for example, responds to a request for a corrupt object with a throttling error.
func explain(cause objectstore.Cause, err error) string {
	if !slices.Contains(causesOfCorruption, cause) {
		return objectstore.Explain(err)
	}
	text := strings.Join(strings.Fields(err.Error()), " ")
	return fmt.Sprintf("its download keeps failing while other objects can be read (%.400s): check the store's logs for corruption", text)
}

// span is the half-open byte range [from, to) of an object.
type span struct{ from, to int64 }

func (s span) size() int64 { return s.to - s.from }

// split divides s into the given number of consecutive spans of equal size; the last may be shorter. The result has more spans if a span
// would otherwise exceed maxRangeBytes.
func (s span) split(parts int64) (spans []span) {
	size := min((s.size()+parts-1)/parts, maxRangeBytes)
	for from := s.from; from < s.to; from += size {
		spans = append(spans, span{from, min(from+size, s.to)})
	}
	return spans
}

// comparison compares the suspect, an object whose download has failed, with a witness, a comparable object that can be read.
type comparison struct {
	objects          objectstore.Store
	cause            objectstore.Cause
	suspect, witness objectstore.Object
	searchReads      int
}

// isDenial reports whether the suspect's download failed because of permissions or an encryption key, rather than possible corruption.
func (c *comparison) isDenial() bool { return slices.Contains(causesOfDenial, c.cause) }

// failsLikeOriginal reports whether err has the same cause as the original failure, or a cause that indicates corruption.
func (c *comparison) failsLikeOriginal(err error) bool {
	return causeOf(err) == c.cause || isCorruption(err)
}

// probeSize returns how many bytes of o the comparison reads in one request. One byte is enough if access was denied, because a denial
// applies to the whole object.
func (c *comparison) probeSize(o objectstore.Object) int64 {
	if c.isDenial() {
		return 1
	}
	return min(o.Size, c.suspect.Size, probeBytes)
}

func (c *comparison) read(ctx context.Context, key string, s span, limit time.Duration) error {
	return readRange(ctx, c.objects, key, s.from, make([]byte, s.size()), limit)
}

// keepsFailing reports whether some range of the suspect, at or after the offset from, fails on every read while every read of the witness
// succeeds. from is the number of bytes that the failed download received, so the earlier bytes are known to be readable. A denial applies
// to the whole object, so the first byte is compared in that case.
func (c *comparison) keepsFailing(ctx context.Context, from int64) bool {
	if c.isDenial() {
		return c.alternate(ctx, span{0, 1}) == nil
	}
	failing, isFound := c.narrow(ctx, span{from, c.suspect.Size})
	return isFound && c.alternate(ctx, failing) == nil
}

// hangsWithItsListing reports whether a suspect whose metadata could not be fetched keeps failing while a witness can be read. The witness
// is sought among the keys after the suspect's key, so that the listing excludes the suspect. After an attempt to overwrite a corrupt
// object, Ceph hangs on every request for the object's key, and on every listing including the key.
func (c *comparison) hangsWithItsListing(ctx context.Context, key string) bool {
	// The real size is unknown. A size of 1 makes the comparison read only the first byte.
	c.suspect = objectstore.Object{Key: key, Size: 1}
	later, _ := c.list(ctx, directoryOf(key), key) // an error only reduces the number of candidates
	s := &witnessSearch{comparison: c, tried: map[string]bool{key: true}}
	return s.tryAmong(ctx, later) && c.keepsFailing(ctx, 0)
}

// narrow recursively searches the range s of the suspect for a failing part no larger than a probe of the witness, so that the two reads
// are comparable. The search ends after maxSearchReads reads.
func (c *comparison) narrow(ctx context.Context, s span) (_ span, isFound bool) {
	// The range is small enough, and is not read here. The caller confirms the failure with alternate.
	if s.size() <= c.probeSize(c.witness) {
		return s, s.size() > 0
	}
	for _, part := range s.split(searchParts) {
		c.searchReads++
		if c.searchReads > maxSearchReads || ctx.Err() != nil {
			break
		}
		if isCorruption(c.read(ctx, c.suspect.Key, part, quickLimit)) {
			if failing, isFound := c.narrow(ctx, part); isFound {
				return failing, true
			}
		}
	}
	return span{}, false
}

// alternate reads the failing range of the suspect and the witness in turn, for several rounds. The result is nil only if every read of the
// suspect fails and every read of the witness succeeds. A round does not wait for a hanging read of the previous round, so all rounds
// together take little longer than hangLimit.
func (c *comparison) alternate(ctx context.Context, failing span) error {
	reads, ctx := errgroup.WithContext(ctx)
	var failures atomic.Int64
	reads.Go(func() error {
		for range rounds {
			hasEnded := make(chan struct{})
			reads.Go(func() error {
				defer close(hasEnded)
				if !c.failsLikeOriginal(c.read(ctx, c.suspect.Key, failing, hangLimit)) {
					return errInconclusive
				}
				failures.Add(1)
				return nil
			})
			if err := c.pause(ctx, hasEnded); err != nil {
				return err
			}
			if err := c.readWitness(ctx, witnessReads); err != nil {
				return err
			}
		}
		// Keep reading the witness until the hanging reads have ended. An outage that began after the last round would also make the reads
		// hang.
		for failures.Load() < rounds {
			if err := sleep.For(ctx, quickLimit/2); err != nil {
				return err
			}
			if err := c.readWitness(ctx, 1); err != nil {
				return err
			}
		}
		return nil
	})
	return reads.Wait()
}

// pause waits between a read of the suspect and the reads of the witness. If access was denied, pause returns as soon as the read has
// ended: a denial never leads to an overwrite, so the rounds need not be spread over time.
func (c *comparison) pause(ctx context.Context, hasEnded <-chan struct{}) error {
	if !c.isDenial() {
		return sleep.For(ctx, roundPause)
	}
	select {
	case <-hasEnded:
	case <-time.After(roundPause):
	}
	return ctx.Err()
}

// IsRetained reports whether the store's retention policy forbids deleting or replacing an object.
func IsRetained(err error) bool {
	failure, isOfStore := errors.AsType[*objectstore.Error](err)
	return isOfStore && failure.IsRetained
}
