package engine

import (
	"fmt"
	"io"
	"os"

	"github.com/cpnode/cpnode/store/internal/boltfile"
)

// ZeroFreePages makes the stream hold zeros in place of free pages, and so no deleted row. The first read then walks the
// whole state. It must be called before Read and Detach.
func (s *Snapshot) ZeroFreePages() {
	s.mu.Lock()
	defer s.mu.Unlock()
	meta, _ := s.metas.Newest() // Engine.Snapshot has checked them
	s.pages = &reachablePages{pages: s.pages, file: s.file, metas: s.metas, pageSize: meta.PageSize, offset: 2 * meta.PageSize}
}

// reachablePages reads the pages of a pinned state, with zeros for those that its tree does not reach.
type reachablePages struct {
	pages     io.Reader
	file      *os.File
	metas     boltfile.MetaPages
	pageSize  int64
	offset    int64  // in the file, of the next byte
	reachable []bool // by page ID; nil before the first read
}

func (r *reachablePages) Read(p []byte) (int, error) {
	if r.reachable == nil {
		reachable, problem, err := boltfile.Reachable(r.file, r.metas)
		if err != nil {
			return 0, err
		}
		if problem != "" {
			return 0, fmt.Errorf("%w: %s", ErrCorrupt, problem)
		}
		r.reachable = reachable
	}
	n, err := r.pages.Read(p)
	for rest := p[:n]; len(rest) > 0; {
		inPage := min(int64(len(rest)), r.pageSize-r.offset%r.pageSize)
		if !r.reachable[r.offset/r.pageSize] {
			clear(rest[:inPage])
		}
		rest, r.offset = rest[inPage:], r.offset+inPage
	}
	return n, err
}
