package layout

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io"

	"github.com/klauspost/compress/zstd"

	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

const (
	// partBytes is the size of each part of a base. The upload keeps a single part in memory.
	partBytes = 8 << 20
)

// Manifest is the content of the object that marks a base as complete. The manifest has no checksum of the base, because the backup stream
// contains a checksum.
type Manifest struct {
	Format int `json:"format"`
	// Members are the Raft addresses of the cluster's nodes. Releases before 0.5.0 did not write this field.
	Members []string `json:"members,omitempty"`
	// Entry is the fingerprint of the log entry at the base's index, if the log still had that entry. Releases before 0.5.0 did not
	// write this field.
	Entry string `json:"entry,omitempty"`
	// FeatureLevel is the cluster's feature level. Releases before 0.9.0 did not write this field.
	FeatureLevel uint64 `json:"feature_level,omitempty"`
}

// maxMemberBytes limits the total size of the addresses, so that a manifest stays below MaxNoteBytes even if JSON escapes every byte.
const maxMemberBytes = 600

// NewManifest returns a base's manifest with the Raft addresses of as many members as fit into maxMemberBytes.
func NewManifest(members []raftnode.Peer, featureLevel uint64) Manifest {
	m := Manifest{Format: Format, FeatureLevel: featureLevel}
	size := 0
	for _, p := range members {
		if size += len(p.Addr) + 1; size <= maxMemberBytes {
			m.Members = append(m.Members, p.Addr)
		}
	}
	return m
}

// NewNonce returns the random part of a new base's key, which distinguishes bases that two leaders take at the same index.
func NewNonce() string {
	var nonce [8]byte
	rand.Read(nonce[:]) // never fails
	return hex.EncodeToString(nonce[:])
}

// WriteBase compresses a backup stream of the state, and uploads the stream as the parts of a base, followed by the manifest m, which marks
// the base as complete. The parameter named to supplies the base's index, time and nonce. After an error, the result describes the uploaded
// parts.
func (b Bucket) WriteBase(ctx context.Context, at Location, to Base, state io.WriterTo, m Manifest) (Base, error) {
	w := &partWriter{ctx: ctx, bucket: b, at: at, base: to}
	compressed, err := zstd.NewWriter(w, encoderOptions...)
	if err != nil {
		return w.base, err
	}
	if _, err := state.WriteTo(compressed); err != nil {
		return w.base, err
	}
	if err := compressed.Close(); err != nil {
		return w.base, err
	}
	if err := w.flush(); err != nil {
		return w.base, err
	}
	complete := w.base
	complete.Parts = len(complete.listed)
	if err := b.PutJSON(ctx, at.Manifest(complete), m); err != nil {
		return w.base, err
	}
	return complete, nil
}

// partWriter splits a stream into parts and uploads them.
type partWriter struct {
	ctx    context.Context
	bucket Bucket
	at     Location
	base   Base
	part   []byte
}

// Write appends p to the current part, and uploads each part that becomes full.
func (w *partWriter) Write(p []byte) (int, error) {
	for rest := p; len(rest) > 0; {
		n := min(len(rest), partBytes-len(w.part))
		w.part = append(w.part, rest[:n]...)
		rest = rest[n:]
		if len(w.part) == partBytes {
			if err := w.flush(); err != nil {
				return 0, err
			}
		}
	}
	return len(p), w.ctx.Err()
}

// flush uploads the buffered bytes, if any, as the next part, and adds the part's number and size to w.base.
func (w *partWriter) flush() error {
	if len(w.part) == 0 {
		return nil
	}
	n := len(w.base.listed)
	if err := w.bucket.PutWithRetries(w.ctx, w.at.part(w.base, n), w.part); err != nil {
		return err
	}
	w.base.listed = append(w.base.listed, n)
	w.base.Size = w.base.Size + int64(len(w.part))
	w.part = w.part[:0]
	return nil
}

// ExtractBase writes the state file of a complete base to path, and verifies the file.
func (b Bucket) ExtractBase(ctx context.Context, at Location, from Base, path string) error {
	return b.readBase(ctx, at, from, func(stream io.Reader) error {
		info, err := store.Extract(stream, path)
		if err == nil && info.Index != from.Index {
			return fmt.Errorf("%s %w: it holds the state at index %d", at.Base(from), ErrDamaged, info.Index)
		}
		return err
	})
}

// readBase passes the backup stream of a complete base to consume.
func (b Bucket) readBase(ctx context.Context, at Location, from Base, consume func(io.Reader) error) error {
	if _, err := b.ReadManifest(ctx, at, from); err != nil {
		return err
	}
	return b.ReadParts(ctx, at, from, consume)
}

// ReadManifest returns the manifest of a complete base.
func (b Bucket) ReadManifest(ctx context.Context, at Location, of Base) (m Manifest, _ error) {
	if err := b.GetJSON(ctx, at.Manifest(of), &m); err != nil {
		return m, err
	}
	return m, checkFormat(at.Manifest(of), m.Format)
}

// ReadParts downloads and decompresses the parts of a complete base, and passes the resulting backup stream to consume. The manifest is not
// read. A corrupt stream yields ErrDamaged.
func (b Bucket) ReadParts(ctx context.Context, at Location, from Base, consume func(io.Reader) error) error {
	objects := make([]Wanted, from.Parts)
	for n := range objects {
		objects[n] = Wanted{at.part(from, n), min(from.Size, partBytes)}
	}
	parts := &partReader{Fetcher: b.Prefetch(ctx, objects)}
	defer parts.Close()
	stream, err := zstd.NewReader(parts, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(8*compressionWindow))
	if err != nil {
		return err
	}
	defer stream.Close()
	err = consume(decompressed{stream})
	switch {
	// A failed download also breaks the stream, so check the downloads first. Otherwise an outage would look like corruption.
	case parts.err != nil && !errors.Is(parts.err, io.EOF):
		return parts.err
	case errors.Is(err, store.ErrStream):
		return fmt.Errorf("%s %w: %w", at.Base(from), ErrDamaged, err)
	}
	return err
}

// DiscardStream reads a base's stream to the end, which verifies the checksum of the compressed data. An empty stream is an error.
func DiscardStream(stream io.Reader) error {
	n, err := io.Copy(io.Discard, stream)
	if err == nil && n == 0 {
		return fmt.Errorf("%w: it is empty", store.ErrStream)
	}
	return err
}

// partReader joins the parts of a base.
type partReader struct {
	*Fetcher
	part []byte
	err  error
}

// Read returns bytes of the current part, and waits for the next part when the current part is used up.
func (r *partReader) Read(p []byte) (int, error) {
	for len(r.part) == 0 && r.err == nil {
		r.part, r.err = r.Next()
	}
	n := copy(p, r.part)
	r.part = r.part[n:]
	return n, r.err
}

// decompressed wraps a zstd reader, and reports the reader's errors as store.ErrStream, which indicates a corrupt stream.
type decompressed struct{ io.Reader }

func (d decompressed) Read(p []byte) (int, error) {
	n, err := d.Reader.Read(p)
	if err != nil && err != io.EOF { //nolint:errorlint // readers return io.EOF itself
		err = fmt.Errorf("%w: %w", store.ErrStream, err)
	}
	return n, err
}
