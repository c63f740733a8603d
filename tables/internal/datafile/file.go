package datafile

import (
	"io"
	"slices"
	"sync"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/compress/zstd"

	"github.com/cpnode/cpnode/internal/kafka/datum"
	"github.com/cpnode/cpnode/tables/internal/seal"
)

// codec is shared, so that all files share its encoders.
var codec = &zstd.Codec{Level: zstd.SpeedFastest}

// File is a Parquet file under construction. The file is built in memory, because a stateless broker has no disk.
type File struct {
	Layout *Layout

	mu      sync.Mutex
	writer  *parquet.GenericWriter[any]
	content chunks
}

// NewFile returns a file without rows. The file's metadata reserves a blank value for the checksum, which Close fills in. The page buffers
// of all columns share about allPages bytes, so a wide table gets smaller pages.
func NewFile(layout *Layout) *File {
	const allPages, minPage, maxPage = 8 << 20, 8 << 10, 256 << 10
	options := []parquet.WriterOption{
		layout.parquet, parquet.Compression(codec), parquet.DataPageVersion(1), parquet.DataPageStatistics(false),
		parquet.KeyValueMetadata(seal.Key, seal.Blank),
		parquet.WriteBufferSize(0), parquet.PageBufferSize(min(max(allPages/len(layout.leaves), minPage), maxPage)),
	}
	for _, leaf := range layout.leaves {
		// Omit the bounds of binary and JSON columns, which no query can use. Also omit the bounds of floating-point columns: those bounds
		// exclude NaN, so DuckDB would skip rows that have NaN.
		if slices.Contains([]datum.Kind{datum.Binary, datum.JSON, datum.Float, datum.Double}, leaf.Kind) {
			options = append(options, parquet.SkipPageBounds(leaf.path...))
		}
	}
	f := &File{Layout: layout}
	f.writer = parquet.NewGenericWriter[any](&f.content, options...)
	return f
}

// Close finishes the file, and returns the content and statistics. All row groups must have been committed.
func (f *File) Close() (*io.SectionReader, Statistics, error) {
	if err := f.writer.Close(); err != nil {
		return nil, Statistics{}, err
	}
	footer := f.writer.File().Metadata()
	statistics := f.Layout.statisticsOf(footer)
	var err error
	// Shorten the long string bounds in the footer, and then embed the file's checksum, the seal.
	if truncateBounds(footer) {
		err = replaceFooter(&f.content, footer)
	}
	if err == nil {
		err = f.content.seal()
	}
	return io.NewSectionReader(&f.content, 0, f.content.size), statistics, err
}

const chunkBytes = 1 << 20

// chunks is a buffer that grows without copying its content. All chunks but the last are full.
type chunks struct {
	all  [][]byte
	size int64
}

func (c *chunks) Write(p []byte) (int, error) {
	for rest := p; len(rest) > 0; {
		if c.size == int64(len(c.all))*chunkBytes {
			c.all = append(c.all, make([]byte, 0, min(c.size, chunkBytes))) // the first chunk grows on demand, as most files are small
		}
		last := &c.all[len(c.all)-1]
		n := min(len(rest), chunkBytes-len(*last))
		*last = append(*last, rest[:n]...)
		rest = rest[n:]
		c.size += int64(n)
	}
	return len(p), nil
}

// truncate shortens the buffer to size, which must be positive.
func (c *chunks) truncate(size int64) {
	last := (size - 1) / chunkBytes
	c.all = c.all[:last+1]
	c.all[last] = c.all[last][:size-last*chunkBytes]
	c.size = size
}

// ReadAt implements io.ReaderAt.
func (c *chunks) ReadAt(p []byte, offset int64) (n int, _ error) {
	for n < len(p) {
		at := offset + int64(n)
		if at >= c.size {
			return n, io.EOF
		}
		n += copy(p[n:], c.all[at/chunkBytes][at%chunkBytes:])
	}
	return n, nil
}
