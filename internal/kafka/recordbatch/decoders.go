package recordbatch

import (
	"fmt"
	"runtime"
	"sync"
	"weak"
)

// A decoder holds a window of decompressed bytes: zstd's history, or one block of snappy or LZ4.
const (
	// ordinaryWindow covers zstd up to level 19, and every client's default.
	ordinaryWindow = 8 << 20
	// MaxWindowBytes is the window of zstd's level 22, and the most that its reference decoder accepts by default.
	MaxWindowBytes = 128 << 20
)

// Decoders are shared by the process. Their work needs only the processor, so running more of them at once
// would gain nothing, and would let memory grow with the number of connections.
var (
	ordinarySlots    = make(chan struct{}, max(8, 2*runtime.GOMAXPROCS(0)))
	ordinaryDecoders = sync.Pool{New: func() any { return new(decoder) }}

	// Readers that wait have a large decoder of their own, and take no slot: what they wait for may need one. They are as few as the
	// workers that convert tables and compact topics.
	sharedLarge, waitingLarge largeDecoder
)

// largeDecoder serves all larger windows, one at a time. The garbage collector may free it while it is idle.
type largeDecoder struct {
	mu   sync.Mutex // guards the pointer, and is held for as long as the decoder is in use
	idle weak.Pointer[decoder]
}

// withDecoder waits for a decoder, and calls read with it opened on the compressed records.
func withDecoder(codec int16, in []byte, mayWait bool, read func(*decoder) error) error {
	window, err := windowOf(codec, in)
	var d *decoder
	switch {
	case err != nil:
		return undecodable(err)
	case window > MaxWindowBytes:
		return fmt.Errorf("%w: the codec needs a window of %d bytes, and the limit is %d", ErrTooLarge, window, MaxWindowBytes)
	case window > ordinaryWindow:
		large := &sharedLarge
		if mayWait {
			large = &waitingLarge
		}
		large.mu.Lock()
		defer large.mu.Unlock()
		if d = large.idle.Value(); d == nil {
			d = new(decoder)
			large.idle = weak.Make(d)
		}
	default:
		if !mayWait {
			ordinarySlots <- struct{}{}
			defer func() { <-ordinarySlots }()
		}
		d, _ = ordinaryDecoders.Get().(*decoder)
		defer ordinaryDecoders.Put(d)
	}
	defer d.close()
	if err := d.open(codec, in, window); err != nil {
		return undecodable(err)
	}
	return read(d)
}

func undecodable(err error) error {
	return fmt.Errorf("%w: decompression failed: %w", ErrUnreadable, err)
}
