package store

// arena hands out the buffers that rows are encoded into. All of them are used again
// after a transaction.
type arena struct {
	chunks [][]byte
	full   int // chunks before this one have no room
}

const arenaChunk = 64 << 10

// buf is an empty buffer with room for n bytes. Growing beyond that moves it to
// memory of its own, which is correct but slower.
func (a *arena) buf(n int) []byte {
	for {
		if a.full == len(a.chunks) {
			a.chunks = append(a.chunks, make([]byte, 0, max(arenaChunk, n)))
		}
		c := a.chunks[a.full]
		if cap(c)-len(c) >= n {
			a.chunks[a.full] = c[:len(c)+n]
			return c[len(c) : len(c) : len(c)+n]
		}
		a.full++
	}
}

func (a *arena) reset() {
	for i := range a.chunks {
		a.chunks[i] = a.chunks[i][:0]
	}
	if len(a.chunks) > maxIdleArenaChunks {
		a.chunks = a.chunks[:maxIdleArenaChunks]
	}
	a.full = 0
}

// maxIdleArenaChunks bounds what an unusually large transaction leaves behind.
const maxIdleArenaChunks = 64
