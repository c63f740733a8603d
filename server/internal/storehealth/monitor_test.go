package storehealth

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

type member struct {
	report atomic.Pointer[raftnode.StoreReport]
}

func (*member) Lineage() store.Lineage                  { return store.Lineage{} }
func (m *member) StoreReport() raftnode.StoreReport     { return *m.report.Load() }
func (m *member) SetStoreReport(r raftnode.StoreReport) { m.report.Store(&r) }

func TestTheFailuresOfAnOutageEndWithIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var down atomic.Bool
		objects := objectstore.Intercept(objectstore.NewMemory(nil), func(_ context.Context, _ objectstore.Request, do func() error) error {
			if down.Load() {
				return errors.New("503")
			}
			return do()
		})
		node := &member{}
		m := newMonitor(node, raftnode.StoreReport{}, alone(objects))
		m.admit = func(context.Context) { m.update(func() { m.admission.state = admitted }) }
		down.Store(true)
		go m.Run(t.Context())
		for range failuresInARow {
			require.Error(t, objectstore.Intercept(objects, m.Observe).Delete(t.Context(), []string{"key"})[0])
		}
		time.Sleep(DefaultInterval)
		require.NotEmpty(t, node.StoreReport().Problem)
		down.Store(false)
		time.Sleep(2 * DefaultInterval)
		require.Empty(t, node.StoreReport().Problem)
	})
}

func TestNothingIsUploadedBeforeTheMarkersWereRead(t *testing.T) {
	m := newMonitor(&member{}, raftnode.StoreReport{}, alone(objectstore.NewMemory(nil)))
	m.Interval = time.Millisecond
	uploads := 0
	upload := func() error {
		uploads++
		return nil
	}
	m.update(func() { m.admission = admission{state: unchecked, reason: "its store has not been compared"} })
	require.ErrorContains(t, m.Observe(t.Context(), objectstore.RequestPut, upload), "has not been compared")
	m.update(func() { m.admission = admission{state: admitted} })
	require.NoError(t, m.Observe(t.Context(), objectstore.RequestPut, upload))
	require.Equal(t, 1, uploads)
}
