package migration

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/base/wake"
	"github.com/cpnode/cpnode/test/framework/must"
)

// proxy lies between cpnode and the source, and holds requests or drops responses by their API key.
type proxy struct {
	addrs   []string
	ctx     context.Context
	stop    context.CancelFunc
	running sync.WaitGroup
	rules   sync.Map // *rule by kmsg.Key
}

// rule lasts until its release. A held request is then delivered, even if its sender has died.
type rule struct {
	dropsResponse bool
	hits          atomic.Int64
	released      chan struct{}
	release       func()
}

func newProxy() *proxy {
	p := &proxy{}
	p.ctx, p.stop = context.WithCancel(context.Background())
	return p
}

func (p *proxy) close() {
	p.stop()
	p.running.Wait()
}

func (p *proxy) holdRequests(key kmsg.Key) *rule  { return p.add(key, &rule{}) }
func (p *proxy) dropResponses(key kmsg.Key) *rule { return p.add(key, &rule{dropsResponse: true}) }

func (p *proxy) add(key kmsg.Key, r *rule) *rule {
	r.released = make(chan struct{})
	r.release = sync.OnceFunc(func() {
		p.rules.Delete(key)
		close(r.released)
	})
	p.rules.Store(key, r)
	return r
}

func (r *rule) await(ctx context.Context, hits int64) {
	must.RetryWithin(ctx, patience, "requests at the proxy", func() { must.Hold(r.hits.Load() >= hits, "too few came") })
}

// listen returns the address at which the proxy serves a broker.
func (p *proxy) listen(broker string) string {
	listener := must.Get(net.Listen("tcp", "127.0.0.1:0"))
	context.AfterFunc(p.ctx, func() { _ = listener.Close() })
	p.running.Go(func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			p.running.Go(func() { p.serve(client, broker) })
		}
	})
	p.addrs = append(p.addrs, listener.Addr().String())
	return listener.Addr().String()
}

// serve passes one request at a time, as Kafka handles them.
func (p *proxy) serve(client net.Conn, addr string) {
	defer client.Close()
	broker, err := net.Dial("tcp", addr)
	if err != nil {
		return
	}
	defer broker.Close()
	defer context.AfterFunc(p.ctx, func() { _, _ = client.Close(), broker.Close() })()
	for err == nil {
		err = must.Try(func() { p.exchange(client, broker) })
	}
}

func (p *proxy) exchange(client, broker net.Conn) {
	request := readFrame(client)
	r := p.ruleFor(request)
	if r != nil && !r.dropsResponse {
		r.hits.Add(1)
		must.Do(wake.Wait(p.ctx, r.released))
	}
	must.Get(broker.Write(request))
	response := readFrame(broker)
	if r != nil && r.dropsResponse {
		r.hits.Add(1)
		must.Fail("the response is dropped")
	}
	must.Get(client.Write(response))
}

// ruleFor lets a check of permissions pass. ValidateOnly is the last field of that request, before its tags.
func (p *proxy) ruleFor(request []byte) *rule {
	key := kmsg.Key(binary.BigEndian.Uint16(request[4:]))
	found, ok := p.rules.Load(key)
	if !ok || key == kmsg.IncrementalAlterConfigs && request[len(request)-2] == 1 {
		return nil
	}
	return found.(*rule)
}

func readFrame(from io.Reader) []byte {
	frame := make([]byte, 4)
	must.Get(io.ReadFull(from, frame))
	frame = append(frame, make([]byte, binary.BigEndian.Uint32(frame))...)
	must.Get(io.ReadFull(from, frame[4:]))
	return frame
}
