package boltfile

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"hash/fnv"
	"io"
	"math/bits"
)

// MetaPages are both meta pages of a bbolt file, without their padding.
type MetaPages [2][MetaPageSize]byte

// MetaPageSize is the number of bytes that bbolt uses of a meta page.
const MetaPageSize = boltHeaderSize + boltMetaSize

// Meta is a decoded meta page.
type Meta struct {
	PageSize int64
	Root     uint64
	freelist uint64
	Pages    uint64 // all page ids are below it
	TxID     uint64
}

// LoadMetas reads both meta pages. Both must be valid: if one is corrupt, the other may be an older state.
func LoadMetas(f io.ReaderAt) (m MetaPages, problem string, err error) {
	var first Meta
	for i := range m {
		if _, err := f.ReadAt(m[i][:], int64(i)*first.PageSize); err == io.EOF {
			return m, fmt.Sprintf("the file ends in meta page %d", i), nil
		} else if err != nil {
			return m, "", err
		}
		if i == 0 {
			if first, problem = decodeBoltMeta(m[0][:], 0); problem != "" {
				return m, "meta page 0: " + problem, nil
			}
		}
	}
	_, problem = m.Newest()
	return m, problem, nil
}

// ReadMetas reads both meta pages.
func ReadMetas(f io.ReaderAt, pageSize int64) (m MetaPages, err error) {
	for i := range m {
		if _, err := f.ReadAt(m[i][:], int64(i)*pageSize); err != nil {
			return m, err
		}
	}
	return m, nil
}

// Newest decodes the newer meta page; both must be valid.
func (m MetaPages) Newest() (newest Meta, problem string) {
	var metas [2]Meta
	for i := range m {
		if metas[i], problem = decodeBoltMeta(m[i][:], uint64(i)); problem != "" {
			return newest, fmt.Sprintf("meta page %d: %s", i, problem)
		}
	}
	if metas[0].PageSize != metas[1].PageSize || metas[0].TxID == metas[1].TxID {
		return newest, "the meta pages do not belong together"
	}
	newest = metas[0]
	if metas[1].TxID > newest.TxID {
		newest = metas[1]
	}
	if newest.freelist != boltNoFreelist {
		return newest, "the file has a free list page, which this package does not write"
	}
	return newest, ""
}

func (m MetaPages) String() string { return hex.EncodeToString(append(m[0][:], m[1][:]...)) }

// ParseMetas is the inverse of MetaPages.String.
func ParseMetas(s string) (m MetaPages, err error) {
	b, err := hex.DecodeString(s)
	if err != nil || len(b) != 2*MetaPageSize {
		return m, fmt.Errorf("%q is not two meta pages", s)
	}
	copy(m[0][:], b)
	copy(m[1][:], b[MetaPageSize:])
	return m, nil
}

// Standalone returns two full meta pages that both point to the newer state, since a snapshot lacks the pages of
// the older one.
func (m MetaPages) Standalone() (_ []byte, problem string) {
	newest, problem := m.Newest()
	if problem != "" {
		return nil, problem
	}
	// bbolt writes transaction n to meta page n%2. The other page becomes a copy with its own page id, the previous
	// transaction id and a new checksum.
	at := newest.TxID % 2
	pages := make([]byte, 2*newest.PageSize)
	here := pages[int64(at)*newest.PageSize:]
	other := pages[int64(1-at)*newest.PageSize:]
	copy(here, m[at][:])
	copy(other, m[at][:])
	e := binary.NativeEndian
	e.PutUint64(other, 1-at)
	e.PutUint64(other[boltHeaderSize+boltMetaSize-16:], newest.TxID-1)
	h := fnv.New64a()
	h.Write(other[boltHeaderSize : boltHeaderSize+boltMetaSize-8])
	e.PutUint64(other[boltHeaderSize+boltMetaSize-8:], h.Sum64())
	return pages, ""
}

// decodeBoltMeta decodes and validates the meta page with the given page id.
func decodeBoltMeta(buf []byte, id uint64) (m Meta, problem string) {
	e := binary.NativeEndian
	b := buf[boltHeaderSize:]
	h := fnv.New64a()
	h.Write(b[:boltMetaSize-8])
	switch {
	case e.Uint32(b) != boltMagic:
		return m, "not a state file"
	case e.Uint32(b[4:]) != boltVersion:
		return m, "unknown version"
	case e.Uint64(b[56:]) != h.Sum64():
		return m, "checksum mismatch"
	case e.Uint64(buf) != id || e.Uint16(buf[8:]) != boltMetaPage || e.Uint16(buf[10:]) != 0 || e.Uint32(buf[12:]) != 0:
		return m, "wrong header"
	}
	m = Meta{
		PageSize: int64(e.Uint32(b[8:])), Root: e.Uint64(b[16:]), freelist: e.Uint64(b[32:]),
		Pages: e.Uint64(b[40:]), TxID: e.Uint64(b[48:]),
	}
	if m.PageSize < 1<<10 || m.PageSize > 1<<16 || bits.OnesCount64(uint64(m.PageSize)) != 1 {
		return m, "impossible page size"
	}
	return m, ""
}
