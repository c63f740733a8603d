package glue

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/fakeglue"
)

var writes = []string{createOperation, updateOperation, deleteOperation}

func TestGlueFollowsTheLifeOfATable(t *testing.T) {
	simulate(t, func(l *leader) {
		l.publish()
		entry := l.glue.Table("orders")
		require.Equal(t, "EXTERNAL_TABLE", entry.TableType)
		require.Equal(t, "ICEBERG", entry.Parameters["table_type"])
		require.Equal(t, "bigint", entry.StorageDescriptor.Columns[0].Type)
		entry.Description = "All orders"
		entry.Owner = "ada"
		entry.Parameters["team"] = "shop"
		l.glue.Put(entry)

		l.change(1, commit)
		l.awaitCurrent(1)
		updated := l.glue.Table("orders")
		require.Equal(t, entry.Pointer(), updated.Parameters["previous_metadata_location"])
		require.Equal(t, "All orders shop", updated.Description+" "+updated.Parameters["team"])
		require.Equal(t, "ada", updated.Owner)
		require.Zero(t, l.glue.Archived())

		l.change(1, func(t *store.Table) { t.Name = "sales" })
		l.awaitNames("sales")
		l.change(1, drop)
		l.awaitNames()
		l.change(1, func(t *store.Table) { t.PurgeAt = 0 })
		l.awaitNames("sales")
		l.change(1, func(t *store.Table) { t.Config = map[string]string{"table.glue.enable": "false"} })
		l.awaitNames()
		l.await(time.Second, "the end of the record", func() bool { return !l.table(1).hasRecord() })
	})
}

func TestTablesSwapTheirNamesWhileTheLeaderIsDown(t *testing.T) {
	simulate(t, func(l *leader) {
		l.create(2, "orders_2")
		l.create(3, "purged")
		l.publish()
		l.awaitNames("orders", "orders_2", "purged")
		l.stop()
		l.change(1, func(t *store.Table) { t.Name = "swapping" })
		l.change(2, func(t *store.Table) { t.Name = "orders" })
		l.change(1, func(t *store.Table) { t.Name = "orders_2" })
		l.change(3, drop)
		l.update(func(tx *store.WriteTx) error { return tx.RemoveTable(idOf(3)) })
		l.start()
		l.awaitCurrent(1)
		l.awaitCurrent(2)
		l.awaitNames("orders", "orders_2")
	})
}

func TestAnIdleTableCausesOnlyListings(t *testing.T) {
	simulate(t, func(l *leader) {
		l.publish()
		time.Sleep(time.Minute)
		requests := l.glue.Requests()
		entries := l.entries.Load()
		time.Sleep(time.Hour)
		require.InDelta(t, 12, l.glue.Requests()-requests, 1)
		require.Equal(t, entries, l.entries.Load())
	})
}

func TestAnErasureWaitsForAnOutageAndARestart(t *testing.T) {
	for text, fault := range map[string]fakeglue.Fault{
		"connection refused":          {Refused: true},
		"InternalServiceException":    {Code: "InternalServiceException"},
		"throttles":                   {Code: "ThrottlingException"},
		"check the IAM policy":        {Code: "AccessDeniedException", Operation: updateOperation},
		"UnrecognizedClientException": {Code: "UnrecognizedClientException"},
		"timed out":                   {Delay: 10 * time.Minute, Operation: getOperation},
	} {
		simulate(t, func(l *leader) {
			l.publish()
			l.glue.SetFault(fault)
			l.change(1, erase)
			l.awaitProblem(1, text)
			entries := l.entries.Load()
			l.start()
			time.Sleep(2 * time.Minute)
			require.EqualValues(t, 1, l.table(1).ErasuresAwaitingGlue(), text)
			require.Equal(t, entries, l.entries.Load(), "a failure that repeats is recorded once")

			l.glue.SetFault(fakeglue.Fault{})
			l.await(listInterval+time.Minute, "the pointer", func() bool { return l.isCurrent(l.table(1)) })
			require.Zero(t, l.table(1).ErasuresAwaitingGlue())
			require.Zero(t, l.table(1).Glue.BehindSince)
		})
	}
}

func TestATableThatFailsAloneDelaysNoOther(t *testing.T) {
	simulate(t, func(l *leader) {
		l.create(2, "views")
		l.publish()
		l.awaitCurrent(2)
		l.glue.SetFault(fakeglue.Fault{Code: "InternalServiceException", Table: "orders"})
		l.change(1, erase)
		for range 60 {
			l.change(2, commit)
			l.await(2*time.Second, "the other table", func() bool { return l.isCurrent(l.table(2)) })
		}
		require.Contains(t, l.table(1).Glue.Problem, "InternalServiceException")
	})
}

func TestALostResponseDoesNotRepeatAWrite(t *testing.T) {
	simulate(t, func(l *leader) {
		l.glue.SetFault(fakeglue.Fault{Operation: createOperation, LostResponses: true})
		l.publish()
		require.Equal(t, 1, l.glue.Requests(writes...))
	})
}

func TestALateUpdateOfADeposedLeaderIsRejected(t *testing.T) {
	simulate(t, func(l *leader) {
		l.publish()
		l.glue.SetFault(fakeglue.Fault{Operation: updateOperation, Delay: 10 * time.Second})
		l.change(1, commit)
		l.await(5*time.Second, "the update", func() bool { return l.glue.Requests(updateOperation) == 1 })
		l.glue.SetFault(fakeglue.Fault{})
		l.change(1, erase)
		l.start()
		l.awaitCurrent(1)
		time.Sleep(11 * time.Second)
		require.True(t, l.isCurrent(l.table(1)))
	})
}

func TestAnErasureWaitsForALateCreationUnderAnEarlierName(t *testing.T) {
	simulate(t, func(l *leader) {
		l.glue.SetFault(fakeglue.Fault{Operation: createOperation, Delay: 10 * time.Second})
		l.create(1, "orders")
		l.start()
		l.await(5*time.Second, "the creation", func() bool { return l.glue.Requests(createOperation) == 1 })
		l.glue.SetFault(fakeglue.Fault{})
		l.change(1, func(t *store.Table) { t.Name = "sales" })
		l.change(1, erase)
		l.start()
		l.awaitNames("orders")
		require.EqualValues(t, 1, l.table(1).ErasuresAwaitingGlue())
		time.Sleep(lateRequestDelay)
		l.awaitNames("sales")
	})
}

func TestAnotherWritersChangesAreUndone(t *testing.T) {
	simulate(t, func(l *leader) {
		l.publish()
		moved := l.glue.Table("orders")
		moved.Parameters["metadata_location"] = "s3://elsewhere/1.json"
		l.glue.Put(moved)
		l.await(listInterval, "the report", func() bool { return l.table(1).Glue.RestoredAt != 0 })
		require.True(t, l.isCurrent(l.table(1)))

		l.glue.Delete("orders")
		time.Sleep(listInterval + 5*time.Second)
		require.True(t, l.isCurrent(l.table(1)))
	})
}

func TestAForeignTableIsNeverChanged(t *testing.T) {
	simulate(t, func(l *leader) {
		l.glue.Put(&fakeglue.Table{Name: "orders"})
		l.create(1, "orders")
		l.start()
		l.awaitProblem(1, "lake.orders was not created by cpnode")
		l.change(1, erase)
		require.Zero(t, l.table(1).ErasuresAwaitingGlue(), "Glue does not show the rows")

		l.glue.Put(&fakeglue.Table{Name: "orders", Parameters: map[string]string{"metadata_location": l.table(1).pointer()}})
		time.Sleep(2 * listInterval)
		l.change(1, erase)
		time.Sleep(time.Minute)
		require.EqualValues(t, 1, l.table(1).ErasuresAwaitingGlue(), "a table that a user has registered shows the rows")
		require.Zero(t, l.glue.Requests(writes...))

		l.change(1, func(t *store.Table) { t.Name = "sales" })
		l.awaitNames("orders", "sales")
	})
}

func TestTwoClustersShareADatabase(t *testing.T) {
	simulate(t, func(l *leader) {
		l.publish()
		other := newLeader(l.T, "other", l.glue)
		other.update(func(tx *store.WriteTx) error { return tx.SetLineage(store.Lineage{LeaderEpoch: 9}) })
		other.create(2, "orders")
		other.create(3, "views")
		other.start()
		other.awaitProblem(2, "belongs to the cluster first")
		other.awaitCurrent(3)
		other.change(2, drop)
		time.Sleep(2 * listInterval)
		l.change(1, commit)
		l.awaitCurrent(1)
		require.Zero(t, l.glue.Requests(deleteOperation))
	})
}

func TestARestoredClusterTakesOverAndFencesItsPredecessor(t *testing.T) {
	simulate(t, func(old *leader) {
		old.create(2, "views")
		old.publish()
		old.awaitCurrent(2)
		restored := old.restore("second", tookOver)
		old.change(1, commit)
		old.create(3, "lost")
		old.awaitCurrent(1)
		old.awaitCurrent(3)
		old.stop()

		restored.change(2, drop)
		restored.start()
		restored.awaitCurrent(1) // an earlier version
		restored.awaitNames("orders")
		restored.stop()

		before := old.glue.Requests(writes...)
		old.change(1, commit)
		old.change(2, commit)
		old.start()
		old.awaitProblem(2, "the cluster second has published from a later state")
		time.Sleep(2 * listInterval)
		require.Equal(t, before, old.glue.Requests(writes...))
	})
}

func TestAClusterThatDoesNotOwnItsPrefixMakesNoRequest(t *testing.T) {
	for _, lineage := range []store.Lineage{
		{Archive: store.ArchiveReadOnly, Other: "first"}, {Archive: store.ArchiveNone, Other: "first"},
		{Archive: store.ArchiveRestored}, {Archive: store.ArchiveEnded, Other: "third"},
	} {
		simulate(t, func(l *leader) {
			l.publish()
			l.stop()
			before := l.glue.Requests()
			drill := l.restore("drill", lineage)
			drill.start()
			time.Sleep(time.Minute)
			_, err := drill.running.RunOnce(l.Context())
			require.ErrorContains(t, err, "does not contact Glue")
			require.Equal(t, before, l.glue.Requests(), lineage)
		})
	}
}

func TestACloneInAnotherStoreLeavesTheOriginalsTables(t *testing.T) {
	simulate(t, func(l *leader) {
		l.create(2, "views")
		l.publish()
		l.awaitCurrent(2)
		clone := l.restore("clone", store.Lineage{Archive: store.ArchiveOwned, Claim: 1})
		clone.storeURL = "s3://staging/tables"
		clone.change(2, drop)
		clone.create(3, "trial")
		clone.start()
		clone.awaitProblem(1, "outside this cluster's store")
		clone.awaitCurrent(3)
		time.Sleep(2 * listInterval)
		l.change(1, commit)
		l.awaitCurrent(1)
		require.Zero(t, l.glue.Requests(deleteOperation))
	})
}

func TestALeaderWithOtherSettingsHoldsAnErasure(t *testing.T) {
	for database, text := range map[string]string{"": "has no table.glue.database", "typo": "publishes to typo in eu-west-1"} {
		simulate(t, func(l *leader) {
			l.publish()
			l.database = database
			l.start()
			l.change(1, erase)
			l.awaitProblem(1, text)
			time.Sleep(time.Minute)
			require.EqualValues(t, 1, l.table(1).ErasuresAwaitingGlue())
			l.database = fakeglue.Database
			l.start()
			l.awaitCurrent(1)
		})
	}
}

func TestAMistypedDatabaseNeedsOnlyItsCorrection(t *testing.T) {
	simulate(t, func(l *leader) {
		l.database = "typo"
		l.create(1, "orders")
		l.start()
		l.awaitProblem(1, "the database typo in eu-west-1 does not exist")
		l.database = fakeglue.Database
		l.start()
		l.awaitCurrent(1)
	})
}

func TestThePointerDoesNotWaitForTheColumns(t *testing.T) {
	simulate(t, func(l *leader) {
		l.publish()
		l.metadata.Store(nil)
		l.change(1, commit)
		l.awaitCurrent(1)
		require.Len(t, l.glue.Table("orders").StorageDescriptor.Columns, 1)
		l.metadata.Store(new(wideMetadata(100, 10)))
		l.await(listInterval, "the columns", func() bool { return len(l.glue.Table("orders").StorageDescriptor.Columns) == 100 })

		l.glue.SetFault(fakeglue.Fault{RequestBytes: 2000})
		l.change(1, commit)
		l.awaitCurrent(1)
		require.Equal(t, columnsTruncated, l.glue.Table("orders").Parameters[columnsParameter])
	})
}

func TestAThousandTablesStayWithinARateLimit(t *testing.T) {
	const count, rate = 1000, 10
	simulate(t, func(l *leader) {
		var updated []string
		l.glue.OnChange = func(before, after *fakeglue.Table) {
			if before != nil {
				updated = append(updated, after.Name)
			}
		}
		awaitAll := func() {
			deadline := time.Now().Add(10 * time.Minute)
			for slices.ContainsFunc(l.tables(), func(t *table) bool { return !l.isCurrent(t) }) {
				require.True(t, time.Now().Before(deadline))
				time.Sleep(10 * time.Second)
			}
		}
		for i := range count {
			l.create(i, fmt.Sprint("t", i))
		}
		l.glue.SetFault(fakeglue.Fault{Rate: rate})
		l.start()
		awaitAll()
		require.Less(t, l.glue.Requests(), 2*count*110/100, "few requests are throttled")

		l.stop()
		for i := range 100 {
			l.change(i, commit)
			l.change(i, commit)
		}
		time.Sleep(time.Second)
		l.change(count-1, erase)
		l.glue.SetFault(fakeglue.Fault{})
		before := l.glue.Requests()
		l.start()
		awaitAll()
		require.Len(t, updated, 101)
		require.Less(t, slices.Index(updated, fmt.Sprint("t", count-1)), parallelJobs, "the erasure comes first")
		require.Equal(t, count/pageSize+2*101, l.glue.Requests()-before, "a new leader lists the tables that are current")
	})
}

func TestARejectedCreationDoesNotDelayARename(t *testing.T) {
	for _, fault := range []fakeglue.Fault{{Code: "EntityNotFoundException"}, {Code: "ExpiredTokenException"}, {Refused: true}} {
		simulate(t, func(l *leader) {
			fault.Operation = createOperation
			l.glue.SetFault(fault)
			l.create(1, "orders")
			l.start()
			l.awaitProblem(1, "")
			require.Equal(t, fault.Refused, strings.Contains(l.table(1).Glue.Problem, "unavailable"), "each problem has one remedy")
			l.glue.SetFault(fakeglue.Fault{})
			l.change(1, func(t *store.Table) { t.Name = "sales" })
			l.awaitNames("sales")
		})
	}
}

func TestARenameReportsThatItWaitsForAnUnconfirmedCreation(t *testing.T) {
	simulate(t, func(l *leader) {
		l.glue.SetFault(fakeglue.Fault{Operation: createOperation, LostResponses: true})
		l.publish()
		l.glue.SetFault(fakeglue.Fault{})
		l.change(1, func(t *store.Table) { t.Name = "sales" })
		l.awaitProblem(1, "an unconfirmed request to create the Glue table lake.orders")
		_, err := l.running.RunOnce(l.Context())
		require.ErrorContains(t, err, "may still arrive")
		time.Sleep(lateRequestDelay)
		l.awaitCurrent(1)
	})
}

func TestAFailingListingIsReportedWhileTheTablesAreIdle(t *testing.T) {
	for text, fault := range map[string]fakeglue.Fault{
		"does not exist":       {Code: "EntityNotFoundException"},
		"connection refused":   {Refused: true},
		"check the IAM policy": {Code: "AccessDeniedException", Operation: listOperation},
	} {
		for _, next := range []string{"idle", "election", "worker run"} {
			simulate(t, func(l *leader) {
				l.publish()
				time.Sleep(time.Minute)
				l.glue.SetFault(fault)
				switch next {
				case "idle":
					time.Sleep(listInterval)
				case "election":
					l.start()
					time.Sleep(lateRequestDelay)
				default:
					_, err := l.running.RunOnce(l.Context())
					require.ErrorContains(t, err, text)
				}
				l.awaitProblem(1, text)
				require.NotZero(t, l.table(1).Glue.BehindSince)
				entries := l.entries.Load()
				time.Sleep(listInterval)
				require.Equal(t, entries, l.entries.Load(), "a failure that repeats is recorded once")

				l.glue.SetFault(fakeglue.Fault{})
				time.Sleep(lateRequestDelay)
				l.awaitCurrent(1)
			})
		}
	}
}

func TestAFailingListingDelaysNoPointer(t *testing.T) {
	simulate(t, func(l *leader) {
		l.publish()
		l.glue.SetFault(fakeglue.Fault{Code: "AccessDeniedException", Operation: listOperation})
		time.Sleep(listInterval)
		l.change(1, erase)
		l.await(2*time.Second, "the erasure", func() bool { return l.table(1).ErasuresAwaitingGlue() == 0 })
		require.Contains(t, l.table(1).Glue.Problem, "cannot list")
	})
}
