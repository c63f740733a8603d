package glue

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/fakeglue"
)

func optOut(t *store.Table) { t.Config = map[string]string{"table.glue.enable": "false"} }

func (l *leader) register(name string) {
	l.glue.Put(&fakeglue.Table{Name: name, Parameters: map[string]string{"metadata_location": l.table(1).pointer()}})
}

func TestAnErasureWaitsUntilARegistrationIsDeleted(t *testing.T) {
	nothing := func(*store.Table) {}
	for name, c := range map[string]struct {
		entry         string
		before, after func(*store.Table)
	}{
		"a rename":                  {"orders", nothing, func(t *store.Table) { t.Name = "sales" }},
		"an opt-out":                {"orders", nothing, optOut},
		"a drop":                    {"orders", nothing, drop},
		"an opt-out from the start": {"orders", optOut, nothing},
		"another name":              {"alias", nothing, commit},
		"another name, opted out":   {"alias", nothing, optOut},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(l *leader) {
				l.create(1, "orders")
				l.change(1, c.before)
				l.register(c.entry)
				l.start()
				time.Sleep(time.Minute)
				l.change(1, erase)
				time.Sleep(5 * time.Second)
				l.change(1, c.after)
				time.Sleep(time.Minute)
				l.start()
				time.Sleep(2 * listInterval)
				waiting := l.table(1)
				require.EqualValues(t, 1, waiting.ErasuresAwaitingGlue())
				require.Contains(t, waiting.Glue.Problem, "lake."+c.entry+" was not created by cpnode, but points to")
				require.NotContains(t, waiting.Glue.Problem, "rename")
				require.Equal(t, waiting.belongsInGlue(), l.glue.Table(waiting.Name).Pointer() == waiting.pointer())

				requests := l.glue.Requests()
				time.Sleep(time.Hour)
				require.InDelta(t, 12, l.glue.Requests()-requests, 1, "the wait causes only listings")

				l.glue.Delete(c.entry)
				time.Sleep(listInterval + 5*time.Second)
				require.Zero(t, l.table(1).ErasuresAwaitingGlue())
				require.Empty(t, l.table(1).Glue.Problem)
				require.Equal(t, waiting.belongsInGlue(), l.table(1).hasRecord())
			})
		})
	}
}

func TestARegistrationHoldsAnErasureUnderALeaderWithoutSettings(t *testing.T) {
	simulate(t, func(l *leader) {
		l.create(1, "orders")
		l.register("orders")
		l.start()
		l.awaitProblem(1, "points to this table's files")
		l.change(1, erase)
		l.database = ""
		l.start()
		time.Sleep(time.Minute)
		require.EqualValues(t, 1, l.table(1).ErasuresAwaitingGlue())
	})
}
