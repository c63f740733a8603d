package mirror

import (
	"hash/crc32"
	"io"
	"sync"

	"github.com/cpnode/cpnode/archive/walk"
	"github.com/cpnode/cpnode/ops"
)

const (
	// blockBytes is the unit in which ranges of the copy are verified. A ranged read grows by less than two blocks.
	blockBytes = 128 << 10
	// generationBytes is the memory of one generation of checksums, which covers about 800 GB of merged objects.
	generationBytes = 32 << 20
	// objectOverheadBytes estimates the memory of an object's key and map entry.
	objectOverheadBytes = 200
)

// blockSums has a CRC-32 for each block of an object, computed from the bytes uploaded by this process to the copy.
//
// A record batch's own checksum is not enough to prove that a rebuilt object equals the source's object: the batch's checksum omits the
// base offset and the leader epoch, and is also valid for a record batch that belongs elsewhere. The state has no checksum of an object.
type blockSums struct {
	size int64
	sums []uint32
}

func (s blockSums) memoryBytes() int { return objectOverheadBytes + crc32.Size*len(s.sums) }

// widen extends a range of the object to whole blocks, because only a whole block can be verified with its checksum.
func (s blockSums) widen(from, to int64) (blockFrom, blockTo int64) {
	return from - from%blockBytes, min((to+blockBytes-1)/blockBytes*blockBytes, s.size)
}

// matches reports whether content, which was read from the object at byte from, matches the checksums of the uploaded blocks. The range
// must consist of whole blocks, as returned by widen.
func (s blockSums) matches(from int64, content []byte) bool {
	for block := from / blockBytes; len(content) > 0; block++ {
		size := min(len(content), blockBytes)
		if crc32.ChecksumIEEE(content[:size]) != s.sums[block] {
			return false
		}
		content = content[size:]
	}
	return true
}

// checksums holds the blockSums of data objects by key. When the current generation is full, the previous generation is dropped.
// The methods are safe for concurrent use.
type checksums struct {
	mu                sync.Mutex
	current, previous map[string]blockSums
	currentBytes      int
}

func newChecksums() *checksums { return &checksums{current: map[string]blockSums{}} }

var blockBuffers = sync.Pool{New: func() any { return new([blockBytes]byte) }}

// record computes and stores the block checksums of an intact object in the copy. Objects that no broker wrote are ignored, because only
// brokers guarantee that a key is never reused.
func (c *checksums) record(n walk.Need, content io.ReaderAt) error {
	if !ops.IsBrokerKey(n.Key) {
		return nil
	}
	buffer := blockBuffers.Get().(*[blockBytes]byte)
	defer blockBuffers.Put(buffer)
	object := blockSums{size: n.Size, sums: make([]uint32, (n.Size+blockBytes-1)/blockBytes)}
	for i := range object.sums {
		from := int64(i) * blockBytes
		block := buffer[:min(blockBytes, n.Size-from)]
		if _, err := content.ReadAt(block, from); err != nil {
			return err
		}
		object.sums[i] = crc32.ChecksumIEEE(block)
	}
	c.add(n.Key, object)
	return nil
}

// add stores the block checksums of an object in the current generation. To bound memory, a full generation becomes the previous
// generation, and the older checksums are dropped.
func (c *checksums) add(key string, object blockSums) {
	c.forget(key)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.currentBytes+object.memoryBytes() > generationBytes {
		c.previous = c.current
		c.current = map[string]blockSums{}
		c.currentBytes = 0
	}
	c.current[key] = object
	c.currentBytes += object.memoryBytes()
}

// find returns the block checksums of an object, from the current generation or the previous generation.
func (c *checksums) find(key string) (_ blockSums, isKnown bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	object, isKnown := c.current[key]
	if !isKnown {
		object, isKnown = c.previous[key]
	}
	return object, isKnown
}

// forget removes the block checksums of an object from both generations.
func (c *checksums) forget(key string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if object, isKnown := c.current[key]; isKnown {
		c.currentBytes -= object.memoryBytes()
	}
	delete(c.current, key)
	delete(c.previous, key)
}
