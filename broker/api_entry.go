package broker

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// apiEntry is an entry of the API table in apis.go: all that a broker knows of one kind of request.
type apiEntry struct {
	key      int16
	name     string
	min, max int16 // the supported versions
	needs    needs
	routing  routing
	// fencedSince is the first version whose clients know PRODUCER_FENCED, if the request can fail with it.
	fencedSince int16
	// handle serves a request here. The function that it returns waits for the response, and is called once, after those of the
	// connection's earlier requests.
	handle func(*Broker, context.Context, *call) func() kmsg.Response
}

// apiTable holds the supported requests by their API key.
type apiTable map[int16]*apiEntry

// tableOf panics on a mistake in the table, so that no broker starts with one.
func tableOf(entries ...apiEntry) apiTable {
	table := apiTable{}
	for _, entry := range entries {
		switch {
		case entry.needs == (needs{}):
			panic("broker: the table does not say what " + entry.name + " needs")
		case entry.routing.server == 0:
			panic("broker: the table does not say how " + entry.name + " is forwarded")
		case entry.routing.server == groupCoordinator && entry.routing.key != entry.key:
			panic("broker: the table forwards " + entry.name + " by the groups of another request")
		case table[entry.key] != nil:
			panic("broker: the table has " + entry.name + " twice")
		}
		table[entry.key] = &entry
	}
	return table
}

// asyncAPI returns the entry for a handler whose response may be ready only after it has returned.
func asyncAPI[R kmsg.Request](
	low, high int16, handle func(*Broker, context.Context, *call, R) func() kmsg.Response, n needs, r routing,
) apiEntry {
	var request R
	return apiEntry{
		key:     request.Key(),
		name:    kmsg.NameForKey(request.Key()),
		min:     low,
		max:     high,
		needs:   n,
		routing: r,
		handle: func(b *Broker, ctx context.Context, c *call) func() kmsg.Response {
			return handle(b, ctx, c, c.Request.(R))
		},
	}
}

// syncAPI returns the entry for a handler that returns its response.
func syncAPI[R kmsg.Request, A kmsg.Response](
	low, high int16, handle func(*Broker, context.Context, *call, R) A, n needs, r routing,
) apiEntry {
	async := func(b *Broker, ctx context.Context, c *call, request R) func() kmsg.Response {
		return readyResponse(handle(b, ctx, c, request))
	}
	return asyncAPI(low, high, async, n, r)
}

// orderedAPI returns the entry for a handler that begins when the connection's earlier requests have their responses, as all do in
// Kafka. It runs on the writer. Clients take a later response for the newer one: if the end of a log is older than the Fetch ahead of
// it, Java has a negative lag until the next record, and Kafka Streams does not process that partition's task meanwhile.
func orderedAPI[R kmsg.Request, A kmsg.Response](
	low, high int16, handle func(*Broker, context.Context, *call, R) A, n needs, r routing,
) apiEntry {
	async := func(b *Broker, ctx context.Context, c *call, request R) func() kmsg.Response {
		return func() kmsg.Response { return handle(b, ctx, c, request) }
	}
	return asyncAPI(low, high, async, n, r)
}

// producerFencedSince returns the entry with its fencedSince set.
func (e apiEntry) producerFencedSince(version int16) apiEntry {
	e.fencedSince = version
	return e
}

// readyResponse wraps a response that is ready.
func readyResponse(r kmsg.Response) func() kmsg.Response { return func() kmsg.Response { return r } }
