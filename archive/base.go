package archive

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
	// partBytes is the size of a base's parts, one of which is in memory at a time.
	partBytes = 8 << 20
	// partAttempts keeps one failed put from costing a whole base.
	partAttempts = 3
)

// manifest is the content of the object that completes a base. The stream has a checksum of its own.
type manifest struct {
	Format int `json:"format"`
	// Members are the raft addresses of the cluster's nodes. Releases before 0.5.0 wrote none.
	Members []string `json:"members,omitempty"`
	// Entry is the fingerprint of the log entry at the base's index, if the log still had it. Releases before 0.5.0 wrote none.
	Entry string `json:"entry,omitempty"`
}

// maxMemberBytes of addresses keep a manifest below maxNoteBytes, even if JSON escapes every byte.
const maxMemberBytes = 600

func newManifest(members []raftnode.Peer) manifest {
	m, size := manifest{Format: format}, 0
	for _, p := range members {
		if size += len(p.Addr) + 1; size <= maxMemberBytes {
			m.Members = append(m.Members, p.Addr)
		}
	}
	return m
}

func newNonce() string {
	var nonce [8]byte
	rand.Read(nonce[:]) // never fails
	return hex.EncodeToString(nonce[:])
}

// writeBase uploads a backup stream of the state under the index, time and nonce of to.
func (b bucket) writeBase(ctx context.Context, at location, to base, state io.WriterTo, m manifest) (base, error) {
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
	complete.parts = len(complete.listed)
	if err := b.putJSON(ctx, at.manifest(complete), m); err != nil {
		return w.base, err
	}
	return complete, nil
}

// partWriter cuts a stream into parts and uploads them.
type partWriter struct {
	ctx    context.Context
	bucket bucket
	at     location
	base   base
	part   []byte
}

func (w *partWriter) Write(p []byte) (int, error) {
	for rest := p; len(rest) > 0; {
		n := min(len(rest), partBytes-len(w.part))
		w.part, rest = append(w.part, rest[:n]...), rest[n:]
		if len(w.part) == partBytes {
			if err := w.flush(); err != nil {
				return 0, err
			}
		}
	}
	return len(p), w.ctx.Err()
}

func (w *partWriter) flush() error {
	if len(w.part) == 0 {
		return nil
	}
	n := len(w.base.listed)
	for attempt := 1; ; attempt++ {
		err := w.bucket.put(w.ctx, w.at.part(w.base, n), w.part)
		if err == nil {
			break
		}
		if attempt == partAttempts || requestBackoff.Wait(w.ctx, attempt-1) != nil {
			return err
		}
	}
	w.base.listed, w.base.size, w.part = append(w.base.listed, n), w.base.size+int64(len(w.part)), w.part[:0]
	return nil
}

// extractBase writes the state file of a complete base to path, and verifies it.
func (b bucket) extractBase(ctx context.Context, at location, from base, path string) error {
	return b.readBase(ctx, at, from, func(stream io.Reader) error {
		info, err := store.Extract(stream, path)
		if err == nil && info.Index != from.index {
			return fmt.Errorf("%s %w: it holds the state at index %d", at.base(from), errDamaged, info.Index)
		}
		return err
	})
}

// readBase passes the backup stream of a complete base to consume.
func (b bucket) readBase(ctx context.Context, at location, from base, consume func(io.Reader) error) error {
	if _, err := b.readManifest(ctx, at, from); err != nil {
		return err
	}
	return b.readParts(ctx, at, from, consume)
}

func (b bucket) readManifest(ctx context.Context, at location, of base) (m manifest, _ error) {
	if err := b.getJSON(ctx, at.manifest(of), &m); err != nil {
		return m, err
	}
	return m, checkFormat(at.manifest(of), m.Format)
}

func (b bucket) readParts(ctx context.Context, at location, from base, consume func(io.Reader) error) error {
	objects := make([]wanted, from.parts)
	for n := range objects {
		objects[n] = wanted{at.part(from, n), min(from.size, partBytes)}
	}
	parts := &partReader{fetcher: b.prefetch(ctx, objects)}
	defer parts.close()
	stream, err := zstd.NewReader(parts, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(8*compressionWindow))
	if err != nil {
		return err
	}
	defer stream.Close()
	err = consume(decompressed{stream})
	switch {
	case parts.err != nil && !errors.Is(parts.err, io.EOF):
		return parts.err
	case errors.Is(err, store.ErrStream):
		return fmt.Errorf("%s %w: %w", at.base(from), errDamaged, err)
	}
	return err
}

// partReader joins the parts of a base.
type partReader struct {
	*fetcher
	part []byte
	err  error
}

func (r *partReader) Read(p []byte) (int, error) {
	for len(r.part) == 0 && r.err == nil {
		r.part, r.err = r.next()
	}
	n := copy(p, r.part)
	r.part = r.part[n:]
	return n, r.err
}

// decompressed reports the errors of zstd as those of a corrupt stream.
type decompressed struct{ io.Reader }

func (d decompressed) Read(p []byte) (int, error) {
	n, err := d.Reader.Read(p)
	if err != nil && err != io.EOF { //nolint:errorlint // readers return io.EOF itself
		err = fmt.Errorf("%w: %w", store.ErrStream, err)
	}
	return n, err
}
