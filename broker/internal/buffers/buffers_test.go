package buffers

import (
	"bytes"
	"io"
	"runtime"
	"testing"
	"testing/iotest"
	"weak"

	"github.com/stretchr/testify/require"
)

func TestCapacityIsAtMostAnEighthTooLarge(t *testing.T) {
	for base := int64(minReusedBytes); base < 1<<40; base += base / 16 {
		for _, size := range []int64{base, base + 1} {
			capacity := Capacity(size)
			require.GreaterOrEqual(t, capacity, size)
			require.LessOrEqual(t, capacity, size+size/8)
			require.Equal(t, capacity, Capacity(capacity))
		}
	}
}

func TestBufferIsReusedOnlyAfterItsLastHolder(t *testing.T) {
	b := New(100_000)
	b.Hold()
	b.Release()
	require.NotSame(t, b.block, New(100_000).block)
	b.Release()
	require.Same(t, b.block, New(100_001).block)
	require.NotSame(t, b.block, New(100_000).block)
}

func TestFreeBlocksAreBoundedOverAllCapacities(t *testing.T) {
	var list freeList
	var blocks []*block
	for size := int64(minReusedBytes); size < 32<<20; size = Capacity(size + 1) {
		blocks = append(blocks, &block{make([]byte, size)})
		list.put(blocks[len(blocks)-1])
	}
	kept := 0
	for _, b := range blocks {
		if list.takeNewest(len(b.bytes)) != nil {
			kept += len(b.bytes)
		}
	}
	require.LessOrEqual(t, kept, maxFreeBytes)
	require.Greater(t, kept, maxFreeBytes/2)
}

func TestFreeBlocksSurviveCollectionsUntilNobodyNeedsThem(t *testing.T) {
	var list freeList
	const usedBytes, unusedBytes = 1 << 20, 2 << 20
	used := weak.Make(list.putNew(usedBytes))
	unused := weak.Make(list.putNew(unusedBytes))
	for range 2 {
		runtime.GC()
		require.NotNil(t, unused.Value())
		list.put(list.take(usedBytes))
		list.trim()
	}
	runtime.GC()
	require.Nil(t, unused.Value())
	require.NotNil(t, used.Value())
	list.trim()
	require.Zero(t, list.bytes)
}

func (l *freeList) putNew(capacity int) *block {
	b := l.take(capacity)
	l.put(b)
	return b
}

func TestReaderNeverReturnsTheBytesOfTheNextUse(t *testing.T) {
	b := New(300_000)
	b.Bytes()[0] = 1
	chain := b.Chain()
	r := chain.NewReader()
	p := make([]byte, 1)
	_, err := r.Read(p)
	require.NoError(t, err)
	require.Equal(t, []byte{1}, p)

	chain.Release()
	require.Same(t, b.block, New(300_000).block)
	_, err = r.Read(p)
	require.ErrorIs(t, err, ErrReleased)
	_, err = r.ReadAt(p, 0)
	require.ErrorIs(t, err, ErrReleased)
	_, err = r.WriteTo(io.Discard)
	require.ErrorIs(t, err, ErrReleased)
}

func TestChainHasItsPartsInOrder(t *testing.T) {
	first := Of([]byte("-abc-gh-"))
	second := Of([]byte("def"))
	chain := NewChain()
	chain.Append(first.Bytes()[1:4], first)
	chain.Append(second.Bytes(), second)
	chain.Append(first.Bytes()[5:7], first)
	require.Equal(t, first.memory()+second.memory()+3*partOverhead, chain.Memory())

	const content = "abcdefgh"
	for from := range len(content) {
		for to := from; to <= len(content); to++ {
			require.Equal(t, content[from:to], string(bytes.Join(chain.Range(int64(from), int64(to-from)), nil)))
		}
	}
	require.NoError(t, iotest.TestReader(chain.NewReader(), []byte(content)))
	r := chain.NewReader()
	_, err := r.Seek(2, io.SeekStart)
	require.NoError(t, err)
	var rest bytes.Buffer
	for range 2 {
		_, err = r.WriteTo(&rest)
		require.NoError(t, err)
		require.Equal(t, content[2:], rest.String())
	}
}

func TestChainKeepsItsBuffersFromReuse(t *testing.T) {
	b := New(400_000)
	chain := NewChain()
	chain.Append(b.Bytes()[:1], b)
	chain.Append(b.Bytes()[2:], b)
	b.Release()
	chain.Hold()
	chain.Release()
	require.NotSame(t, b.block, New(400_000).block)
	chain.Release()
	require.Same(t, b.block, New(400_000).block)
}
