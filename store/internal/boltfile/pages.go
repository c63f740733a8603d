// Package boltfile reads and validates the pages of a bbolt file without opening it in bbolt.
package boltfile

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"slices"
)

// bbolt trusts its pages: corruption makes it panic, loop or, with one bad meta page, silently open an older
// state. This package therefore parses them first. Integers are in native byte order:
//
//	page   | page id 8 | flags 2 | count 2 | overflow 4 | elements ... | keys and values ... |
//	meta   | magic 4 | version 4 | page size 4 | flags 4 | root page 8 | sequence 8 | free list 8
//	       | high water 8 | transaction 8 | FNV-1a of the fields before 8 |
//	branch | position of the key 4 | key size 4 | page id 8 |
//	leaf   | flags 4 | position of the key 4 | key size 4 | value size 4 |
//	bucket | root page 8, 0: a page follows inline | sequence 8 | page ... |
//
// Positions count from the element itself. Keys and values lie one after the
// other, in the order of the elements, without a gap.
const (
	boltMagic       = 0xED0CDAED
	boltVersion     = 2
	boltHeaderSize  = 16
	boltElementSize = 16
	boltBucketSize  = 16
	boltMetaSize    = 64
	boltNoFreelist  = 1<<64 - 1

	boltBranchPage = 0x01
	boltLeafPage   = 0x02
	boltMetaPage   = 0x04
	boltSubBucket  = 0x01

	maxTreeDepth = 32
)

// Check reads every page that is reachable from the newest meta page, and describes the first corrupt one. problem
// is empty if there is none.
func Check(path string) (problem string, err error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close() //nolint:errcheck // it was only read
	metas, problem, err := LoadMetas(f)
	if problem != "" || err != nil {
		return problem, err
	}
	return Walk(f, metas, nil)
}

// Walk reads every page that is reachable from the newer meta page. It calls row, unless nil, for each bucket
// (with a nil key) and each row; a non-empty result ends the walk as its problem.
func Walk(f *os.File, metas MetaPages, row func(bucket, key, value []byte) string) (problem string, err error) {
	return new(pageWalk).run(f, metas, row)
}

// Reachable reports, by page ID, which pages the newer meta page leads to.
func Reachable(f *os.File, metas MetaPages) (reachable []bool, problem string, err error) {
	var w pageWalk
	problem, err = w.run(f, metas, nil)
	return w.seen, problem, err
}

// run checks that the file is as long as its meta page says, and then walks the tree of buckets from the root.
func (w *pageWalk) run(f *os.File, metas MetaPages, row func(bucket, key, value []byte) string) (problem string, err error) {
	info, err := f.Stat()
	if err != nil {
		return "", err
	}
	meta, problem := metas.Newest()
	if problem != "" {
		return problem, nil
	}
	if meta.Pages > uint64(info.Size()/meta.PageSize) {
		return fmt.Sprintf("the file ends after %d bytes, before its page %d", info.Size(), meta.Pages-1), nil
	}
	readAhead(f, int64(meta.Pages)*meta.PageSize)
	*w = pageWalk{file: f, meta: meta, seen: make([]bool, meta.Pages), row: row}
	problem = w.checkTree(pageRef{id: meta.Root, root: true, buckets: true})
	return problem, w.err
}

// pageWalk is the state of a depth-first walk over all pages of a file.
type pageWalk struct {
	file io.ReaderAt
	meta Meta
	seen []bool // by page id: the page was reached
	row  func(bucket, key, value []byte) string
	err  error // an I/O error, as opposed to corruption

	// levels are the current page and its ancestors.
	levels [maxTreeDepth + 2]pageLevel
}

// pageLevel holds buffers that pages at the same depth reuse.
type pageLevel struct {
	page     []byte
	elements []pageElement
}

// buffer returns the level's page buffer with the given size, growing it if necessary.
func (l *pageLevel) buffer(size int64) []byte {
	if int64(cap(l.page)) < size {
		l.page = make([]byte, size)
	}
	return l.page[:size]
}

// pageRef is a reference to a page, with what its parent requires of it.
type pageRef struct {
	id       uint64
	min, max []byte // its keys are in [min, max); nil is no bound
	root     bool   // it is the root of its bucket, and so may be an empty leaf
	buckets  bool   // its leaves hold buckets, not rows
	bucket   []byte // name of the bucket that its rows belong to
	inline   bool   // it is stored inside its bucket's value
	depth    int
}

// checkTree checks a page and all pages below it, and returns the first problem. It returns "" if there is none, and also after an
// I/O error, which it records in w.err.
func (w *pageWalk) checkTree(ref pageRef) (problem string) {
	page, problem := w.readPage(ref)
	if problem == "" && w.err == nil {
		problem = w.checkElements(page, ref)
	}
	return problem
}

// readPage returns a page with its overflow pages, and marks them as seen. Rejecting a page that was seen before keeps
// a cycle from making the walk endless.
func (w *pageWalk) readPage(ref pageRef) (page []byte, problem string) {
	bad := func(what string) ([]byte, string) { return nil, fmt.Sprintf("page %d: %s", ref.id, what) }
	if ref.id < 2 || ref.id >= w.meta.Pages {
		return bad("does not exist")
	}
	if ref.depth > maxTreeDepth {
		return bad("is nested too deeply")
	}
	level := &w.levels[ref.depth]
	page = level.buffer(w.meta.PageSize)
	if _, w.err = w.file.ReadAt(page, int64(ref.id)*w.meta.PageSize); w.err != nil {
		return nil, ""
	}
	if binary.NativeEndian.Uint64(page) != ref.id {
		return bad("carries another page's number")
	}
	last := ref.id + uint64(binary.NativeEndian.Uint32(page[12:]))
	if last >= w.meta.Pages {
		return bad("reaches beyond the last page")
	}
	for i := ref.id; i <= last; i++ {
		if w.seen[i] {
			return bad("is used twice")
		}
		w.seen[i] = true
	}
	if last > ref.id {
		page = level.buffer(int64(last-ref.id+1) * w.meta.PageSize)
		_, w.err = w.file.ReadAt(page, int64(ref.id)*w.meta.PageSize)
	}
	return page, ""
}

// pagesFor returns how many pages hold size bytes.
func (w *pageWalk) pagesFor(size int) int64 {
	return (int64(size) + w.meta.PageSize - 1) / w.meta.PageSize
}

// pageElement is one element of a branch or leaf page.
type pageElement struct {
	flags      uint32
	key, value []byte
	child      uint64
}

// checkElements checks that a page's elements are packed without gaps, sorted, and within the parent's key range. It
// then checks the rows or subtrees that they point to.
func (w *pageWalk) checkElements(page []byte, ref pageRef) (problem string) {
	bad := func(format string, args ...any) string {
		return fmt.Sprintf("page %d: ", ref.id) + fmt.Sprintf(format, args...)
	}
	flags := binary.NativeEndian.Uint16(page[8:])
	count := int(binary.NativeEndian.Uint16(page[10:]))
	leaf := flags == boltLeafPage
	end := boltHeaderSize + count*boltElementSize // where the next element's key must start
	switch {
	case !leaf && flags != boltBranchPage:
		return bad("is neither branch nor leaf")
	case end > len(page):
		return bad("has more elements than fit")
	case count == 0 && !(leaf && ref.root):
		return bad("is empty")
	}
	level := &w.levels[ref.depth]
	level.elements = slices.Grow(level.elements[:0], count)[:count]
	all := level.elements
	for i := range all {
		el, size, ok := decodeElement(page, boltHeaderSize+i*boltElementSize, end, leaf)
		switch {
		case !ok:
			return bad("element %d is at the wrong position", i)
		case i > 0 && bytes.Compare(all[i-1].key, el.key) >= 0:
			return bad("keys are not in order at element %d", i)
		case ref.min != nil && bytes.Compare(el.key, ref.min) < 0, ref.max != nil && bytes.Compare(el.key, ref.max) >= 0:
			return bad("key of element %d belongs to another page", i)
		}
		all[i] = el
		end += size
	}
	if !ref.inline && len(page) != int(w.pagesFor(end)*w.meta.PageSize) {
		return bad("takes more pages than it fills")
	}
	for i, el := range all {
		if leaf {
			problem = w.checkLeafElement(el, ref)
		} else {
			below := pageRef{id: el.child, min: el.key, max: ref.max, buckets: ref.buckets, bucket: ref.bucket, depth: ref.depth + 1}
			if i+1 < count {
				below.max = all[i+1].key
			}
			problem = w.checkTree(below)
		}
		if problem != "" || w.err != nil {
			return problem
		}
	}
	return ""
}

// decodeElement decodes the element header at off, and returns the size of its key and value. ok is false unless they
// start exactly at data and end within the page.
func decodeElement(page []byte, off, data int, leaf bool) (el pageElement, size int, ok bool) {
	e := binary.NativeEndian
	b := page[off : off+boltElementSize]
	var pos, keySize, valueSize uint32
	if leaf {
		el.flags = e.Uint32(b)
		pos = e.Uint32(b[4:])
		keySize = e.Uint32(b[8:])
		valueSize = e.Uint32(b[12:])
	} else {
		pos = e.Uint32(b)
		keySize = e.Uint32(b[4:])
		el.child = e.Uint64(b[8:])
	}
	size = int(keySize) + int(valueSize)
	if off+int(pos) != data || size > len(page)-data {
		return el, 0, false
	}
	el.key = page[data : data+int(keySize)]
	el.value = page[data+int(keySize) : data+size]
	return el, size, true
}

// checkLeafElement checks one element of a leaf. In the root tree it must be a bucket, whose own tree is then checked.
// In a bucket it must be a plain row, which is passed to the callback.
func (w *pageWalk) checkLeafElement(el pageElement, ref pageRef) (problem string) {
	if !ref.buckets {
		if el.flags != 0 {
			return fmt.Sprintf("page %d: a row has flags", ref.id)
		}
		if w.row != nil {
			return w.row(ref.bucket, el.key, el.value)
		}
		return ""
	}
	if el.flags != boltSubBucket || len(el.value) < boltBucketSize {
		return fmt.Sprintf("page %d: %q is not a bucket", ref.id, el.key)
	}
	if w.row != nil {
		if problem := w.row(el.key, nil, nil); problem != "" {
			return problem
		}
	}
	below := pageRef{id: binary.NativeEndian.Uint64(el.value), root: true, bucket: el.key, depth: ref.depth + 1}
	if below.id != 0 {
		return w.checkTree(below)
	}
	below.inline = true
	inline := el.value[boltBucketSize:]
	if len(inline) < boltHeaderSize || binary.NativeEndian.Uint16(inline[8:]) != boltLeafPage {
		return fmt.Sprintf("page %d: bucket %q holds no leaf", ref.id, el.key)
	}
	return w.checkElements(inline, below)
}
