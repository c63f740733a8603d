package demo

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/archive/storeprobe"
	"github.com/cpnode/cpnode/objectstore"
)

const (
	// SampleBytes is about the size of an object under the check's load.
	SampleBytes = 1 << 20
	samples     = 100
	samplers    = 4
	// samplingTime ends the PUTs early on a narrow link.
	samplingTime  = 10 * time.Second
	sampleTimeout = time.Minute
)

// Latency sums up the durations of some requests.
type Latency struct {
	Count int     `json:"count"`
	P50Ms float64 `json:"p50_ms"`
	P99Ms float64 `json:"p99_ms"`
}

// RequestLatency is that of one kind of request to the object store.
type RequestLatency struct {
	Request objectstore.Request `json:"request"`
	Latency
}

// latencyOf sorts durations, of which there must be one.
func latencyOf(durations []time.Duration) Latency {
	slices.Sort(durations)
	percentile := func(p int) float64 { return float64(durations[(len(durations)*p+99)/100-1].Microseconds()) / 1000 }
	return Latency{Count: len(durations), P50Ms: percentile(50), P99Ms: percentile(99)}
}

// measureRequests puts objects, and then gets, lists and deletes each.
func measureRequests(ctx context.Context, objects objectstore.Store) (all []RequestLatency, _ error) {
	count := samples
	for _, kind := range []objectstore.Request{
		objectstore.RequestPut, objectstore.RequestGet, objectstore.RequestList, objectstore.RequestDelete,
	} {
		durations, err := sample(ctx, objects, kind, count)
		if err != nil {
			return all, fmt.Errorf("%s failed: %s", strings.ToUpper(string(kind)), objectstore.Explain(err))
		}
		count = len(durations)
		all = append(all, RequestLatency{kind, latencyOf(durations)})
	}
	return all, nil
}

// sample makes one request for each of the first count keys, or for fewer if PUTs are slow.
func sample(ctx context.Context, objects objectstore.Store, kind objectstore.Request, count int) ([]time.Duration, error) {
	durations, deadline := make([]time.Duration, count), time.Now().Add(samplingTime)
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(samplers)
	started := 0
	for i := range count {
		if i > 0 && (ctx.Err() != nil || kind == objectstore.RequestPut && time.Now().After(deadline)) {
			break
		}
		started++
		group.Go(func() error {
			began := time.Now()
			err := request(ctx, objects, kind, fmt.Sprintf("%ssample-%03d", storeprobe.Prefix, i))
			durations[i] = time.Since(began)
			return err
		})
	}
	return durations[:started], group.Wait()
}

func request(ctx context.Context, objects objectstore.Store, kind objectstore.Request, key string) error {
	ctx, cancel := context.WithTimeout(ctx, sampleTimeout)
	defer cancel()
	switch kind {
	case objectstore.RequestPut:
		return storeprobe.Put(ctx, objects, key, SampleBytes, sampleTimeout)
	case objectstore.RequestGet:
		return storeprobe.Verify(ctx, objects, key, SampleBytes, sampleTimeout)
	case objectstore.RequestList:
		return objects.List(ctx, key, "", func(objectstore.Object) bool { return false })
	}
	return objects.Delete(ctx, []string{key})[0]
}
