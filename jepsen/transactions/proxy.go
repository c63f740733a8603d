package transactions

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/base/sleep"
)

const (
	// holdChance is that of a request to be held back.
	holdChance = 0.04
	// A held request arrives within the next few transactions of its producer.
	holdAtLeast, holdAtMost = 100 * time.Millisecond, 1500 * time.Millisecond
	maxFrameBytes           = 16 << 20
)

// The requests that are held back, as they are counted.
const (
	heldEndV1   = "held EndTxn of version 1"
	heldEndV2   = "held EndTxn of version 2"
	heldProduce = "held Produce"
	heldOffsets = "held TxnOffsetCommit"
)

// proxy stands in front of the brokers. To hold a request back it closes the client's connection, so that the client
// repeats the request on a new one, and later sends the original on the old connection to the broker.
type proxy struct {
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup
	chance  float64
	delay   func()

	mu      sync.Mutex
	count   func(string) // nil while nothing is to be held
	holding sync.WaitGroup
}

func newProxy() *proxy {
	p := &proxy{chance: holdChance}
	p.ctx, p.cancel = context.WithCancel(context.Background())
	p.delay = func() { sleep.For(p.ctx, holdAtLeast+rand.N(holdAtMost-holdAtLeast)) }
	return p
}

// listen returns an address that leads to a broker.
func (p *proxy) listen(broker string) (string, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	context.AfterFunc(p.ctx, func() { _ = listener.Close() })
	p.running.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			p.running.Go(func() { p.relay(client, broker) })
		}
	})
	return listener.Addr().String(), nil
}

// holdBack begins to hold requests back, and calls count for each.
func (p *proxy) holdBack(count func(string)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.count = count
}

// drain stops holding requests back, and waits until all have been delivered.
func (p *proxy) drain() {
	p.holdBack(nil)
	p.holding.Wait()
}

func (p *proxy) close() {
	p.cancel()
	p.running.Wait()
}

func (p *proxy) relay(client net.Conn, addr string) {
	defer client.Close()
	broker, err := net.DialTimeout("tcp", addr, requestTimeout)
	if err != nil {
		return
	}
	defer broker.Close()
	defer context.AfterFunc(p.ctx, func() { client.Close(); broker.Close() })()
	responded := make(chan struct{})
	go func() {
		defer close(responded)
		defer client.Close()
		_, _ = io.Copy(client, broker) // until either side is closed
	}()
	added := false // since the last EndTxn
	for {
		frame, err := readFrame(client)
		if err != nil {
			return
		}
		if p.chooses(holdable(frame, added)) {
			defer p.holding.Done()
			client.Close()
			p.delay()
			// The broker may drop the request if its connection is closed before the response.
			broker.SetDeadline(time.Now().Add(requestTimeout))
			_, _ = broker.Write(frame) // it may have been killed
			<-responded
			return
		}
		if _, err := broker.Write(frame); err != nil {
			return
		}
		key := keyOf(frame)
		added = key == kmsg.AddPartitionsToTxn || key == kmsg.AddOffsetsToTxn || added && key != kmsg.EndTxn
	}
}

// chooses decides whether to hold a request of a kind back, and if so counts it.
func (p *proxy) chooses(kind string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if kind == "" || p.count == nil || rand.Float64() >= p.chance {
		return false
	}
	p.count(kind)
	p.holding.Add(1)
	return true
}

// Positions in a request's frame.
const atKey, atVersion, atClientID = 4, 6, 14

func keyOf(frame []byte) kmsg.Key {
	if len(frame) < atVersion {
		return -1
	}
	return kmsg.Key(binary.BigEndian.Uint16(frame[atKey:]))
}

// holdable returns the kind of a copier's request that may arrive late without harm, or "". In transaction version 1
// two reach the next transaction, as in Apache Kafka: a late TxnOffsetCommit, and a late EndTxn on a connection that
// has added nothing to its transaction.
func holdable(frame []byte, added bool) string {
	if len(frame) < atClientID || !bytes.HasPrefix(frame[atClientID:], []byte(copierClientID)) {
		return ""
	}
	key, version := keyOf(frame), int16(binary.BigEndian.Uint16(frame[atVersion:]))
	switch v2 := version >= requestVersions[2][key]; {
	case key == kmsg.Produce:
		return heldProduce
	case key == kmsg.EndTxn && v2:
		return heldEndV2
	case key == kmsg.EndTxn && added:
		return heldEndV1
	case key == kmsg.TxnOffsetCommit && v2:
		return heldOffsets
	}
	return ""
}

// readFrame reads a request or response, with its length.
func readFrame(r io.Reader) ([]byte, error) {
	frame := make([]byte, 4)
	if _, err := io.ReadFull(r, frame); err != nil {
		return nil, err
	}
	size := binary.BigEndian.Uint32(frame)
	if size > maxFrameBytes {
		return nil, fmt.Errorf("a frame of %d bytes", size)
	}
	frame = append(frame, make([]byte, size)...)
	_, err := io.ReadFull(r, frame[4:])
	return frame, err
}
