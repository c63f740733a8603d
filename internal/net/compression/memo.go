package compression

import (
	"bytes"
	"slices"
	"sync"
)

// memoEntries are more than the commits that a leader usually has in flight, and memoBytes is the size of the largest payload that is kept.
const memoEntries, memoBytes = 16, 1 << 20

// Memo saves a leader the second decompression of a payload that it checks before the log entry, and needs when it applies that. Its
// results are always those of Decompress, because it compares all bytes. The zero value is ready, and may be used from any goroutine.
type Memo struct {
	mu      sync.Mutex
	entries []memoEntry // the oldest first
}

type memoEntry struct{ compressed, payload []byte }

// Check returns the error of Decompress, and keeps the payload for Take.
func (m *Memo) Check(compressed []byte, size int64) error {
	payload, err := Decompress(compressed, size)
	if err != nil || max(len(payload), len(compressed)) > memoBytes {
		return err
	}
	entry := memoEntry{bytes.Clone(compressed), payload} // the caller may change its bytes afterwards
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.entries) == memoEntries {
		m.entries = slices.Delete(m.entries, 0, 1)
	}
	m.entries = append(m.entries, entry)
	return nil
}

// Take is Decompress. The memo forgets a payload that it returns.
func (m *Memo) Take(compressed []byte, size int64) ([]byte, error) {
	if payload := m.remove(compressed, size); payload != nil {
		return payload, nil
	}
	return Decompress(compressed, size)
}

func (m *Memo) remove(compressed []byte, size int64) []byte {
	m.mu.Lock()
	defer m.mu.Unlock()
	for i, e := range m.entries {
		if int64(len(e.payload)) == size && bytes.Equal(e.compressed, compressed) {
			m.entries = slices.Delete(m.entries, i, i+1)
			return e.payload
		}
	}
	return nil
}
