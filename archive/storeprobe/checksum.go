package storeprobe

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"net/http/httptrace"
	"sync/atomic"

	"github.com/cpnode/cpnode/objectstore"
)

// ChecksumResult is what a store does with an upload whose checksum is wrong.
type ChecksumResult string

// The results. A local store has no result, because its uploads cross no network.
const (
	ChecksumVerified   ChecksumResult = "verified"
	ChecksumUnverified ChecksumResult = "unverified"
)

const checksumProbeBytes = 1024

// SendWrongChecksum uploads an object with a bit that flips after its checksum has been computed. The request is otherwise the same as
// that of a node. An error leaves the result unknown.
func SendWrongChecksum(ctx context.Context, objects objectstore.Store) (ChecksumResult, error) {
	key := Prefix + rand.Text()
	defer Remove(ctx, objects, key)
	// An intact upload settles which checksums the store gets, and shows that nothing else about the request is rejected.
	if err := Put(ctx, objects, key, checksumProbeBytes, RequestTimeout); err != nil {
		return "", err
	}

	uploading, cancel := context.WithTimeout(ctx, RequestTimeout)
	defer cancel()
	body := &flippedBody{content: bytes.NewReader(contentOf(checksumProbeBytes))}
	trace := &httptrace.ClientTrace{
		WroteHeaders:         func() { body.isOnTheWire.Store(true) },
		GotFirstResponseByte: func() { body.isOnTheWire.Store(false) }, // a repeated upload computes its checksum again
	}
	err := objects.Put(httptrace.WithClientTrace(uploading, trace), key, body, checksumProbeBytes)
	switch {
	case !body.hasFlipped.Load():
		return "", err
	case err == nil:
		return ChecksumUnverified, nil
	case isRejection(err):
		return ChecksumVerified, nil
	}
	return "", err
}

// isRejection reports a response of the store that has no other cause, such as throttling. Stores have many codes for a mismatch.
func isRejection(err error) bool {
	response, isResponse := errors.AsType[*objectstore.Error](err)
	return isResponse && response.Cause == objectstore.CauseUnknown
}

// flippedBody has a wrong first bit while it is being sent. Like brokenBody, it relies on stores behind HTTP to use ReadAt.
type flippedBody struct {
	content     *bytes.Reader
	isOnTheWire atomic.Bool
	hasFlipped  atomic.Bool
}

func (b *flippedBody) Read(p []byte) (int, error) { return b.content.Read(p) }

func (b *flippedBody) Seek(offset int64, whence int) (int64, error) {
	return b.content.Seek(offset, whence)
}

func (b *flippedBody) ReadAt(p []byte, offset int64) (int, error) {
	n, err := b.content.ReadAt(p, offset)
	if offset == 0 && n > 0 && b.isOnTheWire.Load() {
		p[0] ^= 1
		b.hasFlipped.Store(true)
	}
	return n, err
}
