package compaction

import (
	"cmp"
	"context"
	"encoding/binary"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync"

	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/objectstore/s3sim"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

const compactedFolder = "/compacted/"

// bucket has an endpoint for each node. So it knows who has put an object, and can hold the response back when the object is
// there: the compactor then stands between its put and its swap.
type bucket struct {
	server    *s3sim.Server
	objects   objectstore.Store
	endpoints []*httptest.Server

	mu   sync.Mutex
	puts []put // of compactors, in order
	trap *trap // nil while none is set
}

// put is an object of a compactor.
type put struct {
	node    *localcluster.Node
	key     string
	size    int64
	records bool // else it has spilled keys
}

// trap holds the first put with records that matches.
type trap struct {
	matches  func(put) bool
	caught   chan put
	released context.Context
}

func (b *bucket) close() error {
	for _, e := range b.endpoints {
		e.CloseClientConnections()
		e.Close()
	}
	return nil
}

func (b *bucket) endpointFor(n *localcluster.Node) string {
	config := b.server.S3Config()
	target := cmp.Or(n.StoreEndpoint, config.Endpoint) // the node's door, if the run has faults of the bucket
	proxy := httputil.NewSingleHostReverseProxy(must.Get(url.Parse(target)))
	proxy.ErrorLog = log.New(io.Discard, "", 0) // killed nodes break their requests
	proxy.ModifyResponse = func(r *http.Response) error {
		key := strings.TrimPrefix(r.Request.URL.Path, "/"+config.Bucket+"/")
		if r.Request.Method == http.MethodPut && r.StatusCode == http.StatusOK && strings.Contains(key, compactedFolder) {
			b.stored(r.Request.Context(), put{node: n, key: key})
		}
		return nil
	}
	b.endpoints = append(b.endpoints, httptest.NewServer(proxy))
	return b.endpoints[len(b.endpoints)-1].URL
}

// stored notes a put, and holds it if the trap is set for it.
func (b *bucket) stored(ctx context.Context, p put) {
	if body, err := b.objects.Get(context.WithoutCancel(ctx), p.key); err == nil {
		content, _ := io.ReadAll(body) // a part has no records
		body.Close()
		const atLength, atMagic = 8, 16
		p.size = int64(len(content))
		p.records = p.size > atMagic && content[atMagic] == 2 && int64(binary.BigEndian.Uint32(content[atLength:])) < p.size
	}
	b.mu.Lock()
	b.puts = append(b.puts, p)
	t := b.trap
	caught := t != nil && p.records && t.matches(p)
	if caught {
		b.trap = nil
	}
	b.mu.Unlock()
	if caught {
		t.caught <- p
		select {
		case <-t.released.Done():
		case <-ctx.Done():
		}
	}
}

func (b *bucket) setTrap(t *trap) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.trap = t
}

// catch calls start, and waits for a put that matches. It is held until release, which is idempotent.
func (b *bucket) catch(ctx context.Context, matches func(put) bool, start func()) (held put, release func()) {
	released, release := context.WithCancel(ctx)
	t := &trap{matches, make(chan put, 1), released}
	b.setTrap(t)
	start()
	if err := localcluster.Within(ctx, passPatience, "a compactor's put",
		func() (bool, error) { return len(t.caught) > 0, nil }); err != nil {
		release()
		must.Do(err)
	}
	return <-t.caught, release
}

func (b *bucket) allPuts() []put {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.puts
}
