package schemas

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

const (
	clientsPerBroker = 2
	// versionsPerSubject is about how many registrations share a subject, from all brokers.
	versionsPerSubject = 20
	// deleteEvery is how many of a client's registrations there are for one that it deletes.
	deleteEvery = 5
	// keptPrefix begins the subjects that are never deleted.
	keptPrefix = "kept-"
)

// load is the clients of one cluster.
type load struct {
	registries []registry
	ledger     *ledger
	acked      []atomic.Int64 // by registry
	stop       func()
}

// startLoad lets all clients register at each tick, so that they race for the same id.
func startLoad(ctx context.Context, registries []registry, ledger *ledger, tick time.Duration) *load {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	l := &load{registries: registries, ledger: ledger, acked: make([]atomic.Int64, len(registries))}
	l.stop = func() {
		cancel()
		running.Wait()
	}
	for client := range clientsPerBroker * len(registries) {
		running.Go(func() {
			for n := 1; sleep.For(ctx, time.Until(time.Now().Truncate(tick).Add(tick))) == nil; n++ {
				l.step(ctx, client%len(registries), n)
			}
		})
	}
	return l
}

// step registers a new schema. A request that fails has an unknown outcome, and proves nothing.
func (l *load) step(ctx context.Context, at, n int) {
	name, temporary := "f"+rand.Text(), n%deleteEvery == 0
	subject := fmt.Sprintf("%s%06d", keptPrefix, l.ledger.length()/versionsPerSubject)
	if temporary {
		subject = name
	}
	text := fmt.Sprintf(`{"type":"record","name":"R","fields":[{"name":%q,"type":"int","default":0}]}`, name)
	v, err := l.registries[at].register(ctx, subject, text)
	if err != nil {
		return
	}
	l.ledger.acknowledge(v, temporary)
	l.acked[at].Add(1)
	other := l.registries[(at+1+n%(len(l.registries)-1))%len(l.registries)]
	for _, path := range []string{fmt.Sprint("/schemas/ids/", v.ID), fmt.Sprintf("/subjects/%s/versions/%d", subject, v.Version)} {
		if got, err := other.get(ctx, path); err == nil || errors.Is(err, errNotFound) {
			l.ledger.readBack(v, got)
		}
	}
	if temporary && other.purge(ctx, subject) == nil {
		l.ledger.count(purged)
	}
}

// advance waits until each broker has acknowledged so many more registrations.
func (l *load) advance(ctx context.Context, more int64) {
	l.advanceWithin(ctx, more, localcluster.Patience)
}

func (l *load) advanceWithin(ctx context.Context, more int64, timeout time.Duration) {
	for i := range l.acked {
		target := l.acked[i].Load() + more
		hasAdvanced := func() (bool, error) { return l.acked[i].Load() >= target, nil }
		must.Do(localcluster.Within(ctx, timeout, "registrations at "+l.registries[i].url, hasAdvanced))
	}
}

// compare checks that each broker has what was acknowledged.
func (l *load) compare(ctx context.Context) {
	for _, r := range l.registries {
		before := l.ledger.length()
		var listed []version
		must.Retry(ctx, "the list of schemas", func() { listed = must.Get(r.list(ctx)) })
		l.ledger.compare(before, listed)
	}
}
