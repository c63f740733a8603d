// Package arena allocates short-lived byte buffers from reusable chunks.
package arena

// Arena allocates the buffers that rows are encoded into. They are reused after each transaction.
type Arena struct {
	chunks [][]byte
	full   int // chunks before this one have no room
}

const chunkSize = 64 << 10

// Buf returns an empty buffer with capacity n. Appending beyond that allocates, which is correct but slower.
func (a *Arena) Buf(n int) []byte {
	for {
		if a.full == len(a.chunks) {
			a.chunks = append(a.chunks, make([]byte, 0, max(chunkSize, n)))
		}
		c := a.chunks[a.full]
		if cap(c)-len(c) >= n {
			a.chunks[a.full] = c[:len(c)+n]
			return c[len(c) : len(c) : len(c)+n]
		}
		a.full++
	}
}

// Reset makes all buffers available for reuse.
func (a *Arena) Reset() {
	for i := range a.chunks {
		a.chunks[i] = a.chunks[i][:0]
	}
	if len(a.chunks) > maxIdleChunks {
		a.chunks = a.chunks[:maxIdleChunks]
	}
	a.full = 0
}

// maxIdleChunks bounds what an unusually large transaction leaves behind.
const maxIdleChunks = 64
