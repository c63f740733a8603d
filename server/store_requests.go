package server

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/cpnode/cpnode/objectstore"
)

func newStoreRequests(registerer prometheus.Registerer) *prometheus.CounterVec {
	requests := promauto.With(registerer).NewCounterVec(prometheus.CounterOpts{
		Name: "cpnode_object_store_requests_total",
		Help: "Requests to the object store for clients, workers, tables, lag metrics and the web UI, by kind: put, get, list or delete. " +
			"Probes and the checks at startup are not counted.",
	}, []string{"request"})
	for _, kind := range []objectstore.Request{
		objectstore.RequestPut, objectstore.RequestGet, objectstore.RequestList, objectstore.RequestDelete,
	} {
		requests.WithLabelValues(string(kind))
	}
	return requests
}

// countRequest is the objectstore.Interceptor that counts a request for the metrics and for the web UI. All users of the store share it,
// so a part of the server without a counter of its own still shows in the total.
func (h *host) countRequest(ctx context.Context, kind objectstore.Request, do func() error) error {
	h.storeRequests.WithLabelValues(string(kind)).Inc()
	return h.meter.Observe(ctx, kind, do)
}
