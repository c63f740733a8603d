package ops_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// newCurrentTable returns a node at the newest feature level, whose table has converted 10 of 30 offsets.
func newCurrentTable(t *testing.T) *tabled {
	c := newTabled(t, "")
	c.level(ops.FeatureLevel)
	c.write(1, 1, 1)
	require.Equal(t, ops.None, c.change(c.request(0, 0, 10)))
	return c
}

func (c *tabled) trash(topic store.TopicID) ops.TrashedTopic {
	return c.takes(&ops.TrashTopicsRequest{TopicIDs: []store.TopicID{topic}}, c.now).(*ops.TrashTopicsResponse).Topics[0]
}

// purge returns the number of logs that a purge removes.
func (c *tabled) purge() int64 {
	return c.takes(&ops.PurgeDeletedLogsRequest{}, c.now).(*ops.PurgeDeletedLogsResponse).LogsPurged
}

func (c *tabled) readError(inTrash bool) ops.Code {
	request := &ops.FindBatchesRequest{Requests: []ops.FindBatches{{TopicID: smallTopic}}, InTrash: inTrash}
	return c.takes(request, c.now).(*ops.FindBatchesResponse).Responses[0].Error
}

func TestTheTrashKeepsATopicUntilItsTableHasAllRecords(t *testing.T) {
	topics := []store.TopicID{smallTopic}
	for name, deletion := range map[string]func(*tabled){
		"trash-topics":  func(c *tabled) { c.trash(smallTopic) },
		"delete-topics": func(c *tabled) { c.takes(&ops.DeleteTopicsRequest{TopicIDs: topics}, c.now) },
		"no window": func(c *tabled) {
			c.settings.UndeleteWindowMs = 0
			c.trash(smallTopic)
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCurrentTable(t)
			deletion(c)
			c.now += 10 * dayMs
			require.Zero(t, c.purge())
			require.True(t, c.table().Finishing)
			require.Equal(t, ops.UnknownTopicOrPartition, c.readError(false))
			require.Equal(t, ops.None, c.readError(true))

			require.Equal(t, ops.None, c.change(c.request(1, 10, 30)))
			require.Equal(t, ops.TableDetached, c.table().State)
			require.EqualValues(t, 1, c.purge())
		})
	}
}

func TestAPermanentDeletionDoesNotWaitForTheTable(t *testing.T) {
	c := newCurrentTable(t)
	c.trash(smallTopic)
	c.takes(&ops.TrashTopicsRequest{TopicIDs: []store.TopicID{smallTopic}, Now: true}, c.now)
	require.Equal(t, ops.UnknownTopicOrPartition, c.readError(true))
	require.Equal(t, ops.InvalidRequest, c.change(c.request(1, 10, 30)))
	require.EqualValues(t, 1, c.purge())
}

func TestBelowLevel13ADeletedTopicDetachesItsTable(t *testing.T) {
	c := newTabled(t, "")
	c.level(12)
	c.write(1)
	c.trash(smallTopic)
	require.Equal(t, ops.InvalidRequest, c.change(c.request(0, 0, 10)))
	c.now += dayMs
	require.EqualValues(t, 1, c.purge())
}

// createAgain creates another topic with the name small.
func (c *tabled) createAgain(id store.TopicID, hasTable bool) {
	c.now++
	topic := ops.CreateTopic{TopicID: id, TopicName: "small", NumPartitions: 1, Config: map[string]string{"table.enable": fmt.Sprint(hasTable)}}
	created := c.takes(&ops.CreateTopicsRequest{Topics: []ops.CreateTopic{topic}}, c.now).(*ops.CreateTopicsResponse)
	require.Equal(c.T, ops.None, created.Topics[0].Error)
}

// names returns the name of each topic's table. A superseded table's name ends with a star.
func (c *tabled) names() map[store.TopicID]string {
	names := map[store.TopicID]string{}
	for _, t := range c.takes(&ops.ListTablesRequest{}, c.now).(*ops.ListTablesResponse).Tables {
		names[t.TopicID] = t.Name
		if t.Superseded {
			names[t.TopicID] += "*"
		}
	}
	return names
}

var secondTopic, thirdTopic = store.TopicID{2, 2}, store.TopicID{3, 3}

func TestTheNameOfATableLeadsToTheLiveTopic(t *testing.T) {
	c := newCurrentTable(t)
	c.trash(smallTopic)
	require.Equal(t, map[store.TopicID]string{smallTopic: "small"}, c.names())
	c.createAgain(secondTopic, true)
	require.Equal(t, map[store.TopicID]string{smallTopic: "small_old*", secondTopic: "small"}, c.names())
	c.trash(secondTopic)
	c.createAgain(thirdTopic, false)
	c.trash(thirdTopic)
	require.Equal(t, map[store.TopicID]string{smallTopic: "small_old*", secondTopic: "small*"}, c.names())

	c.takes(&ops.UndeleteTopicRequest{TopicID: smallTopic}, c.now)
	require.Equal(t, map[store.TopicID]string{smallTopic: "small", secondTopic: "small_old_2*"}, c.names())
	c.takes(&ops.UndeleteTopicRequest{TopicID: secondTopic, TopicName: "saved.small"}, c.now)
	require.Equal(t, map[store.TopicID]string{smallTopic: "small", secondTopic: "saved_small"}, c.names())
}

func TestADroppedTableIsSupersededToo(t *testing.T) {
	c := newCurrentTable(t)
	old := c.table().TableID
	c.change(&ops.DropTableRequest{TableID: old})
	c.trash(smallTopic)
	c.createAgain(secondTopic, true)
	require.Equal(t, ops.None, c.change(&ops.UndeleteTableRequest{TableID: old}))
	require.Equal(t, map[store.TopicID]string{smallTopic: "small_old*", secondTopic: "small"}, c.names())
}

func TestLevel13SupersedesTheTablesOfTopicsThatWereCreatedAgain(t *testing.T) {
	c := newTabled(t, "")
	c.level(12)
	c.trash(smallTopic)
	c.createAgain(secondTopic, true)
	c.trash(secondTopic)
	c.createAgain(thirdTopic, true)
	require.Equal(t, map[store.TopicID]string{smallTopic: "small", secondTopic: "small_2", thirdTopic: "small_3"}, c.names())
	c.takes(&ops.RaiseFeatureLevel{Level: 13}, c.now)
	require.Equal(t, map[store.TopicID]string{smallTopic: "small*", secondTopic: "small_2*", thirdTopic: "small_3"}, c.names())
}

func (c *tabled) recreateTable() {
	c.change(&ops.DropTableRequest{TableID: c.table().TableID})
	c.now++
	c.configure("table.enable=true")
}

func (c *tabled) remembered() []ops.RememberedErasure {
	request := &ops.GetTableErasuresRequest{TableID: c.table().TableID, Remembered: true}
	return c.takes(request, c.now).(*ops.GetTableErasuresResponse).Remembered
}

func TestATopicRemembersAnErasureForAsLongAsItHasTheRecords(t *testing.T) {
	c := newCurrentTable(t)
	first := c.table().TableID
	c.trash(smallTopic)
	c.erase(1, "email")
	c.purge()
	c.takes(&ops.UndeleteTopicRequest{TopicID: smallTopic}, c.now)
	c.write(1)
	c.recreateTable()
	erasure := ops.TableErasure{Number: 1, RequestedAt: startMs, Columns: []string{"email"}, Digests: someDigests(1), Ends: []int64{30}}
	require.Equal(t, []ops.RememberedErasure{{TableErasure: erasure, TableID: first, Config: map[string]string{}}}, c.remembered())

	for offset, isRemembered := range []bool{true, false} {
		c.takes(&ops.DeleteRecordsRequest{Requests: []ops.DeleteRecords{{TopicID: smallTopic, Offset: 29 + int64(offset)}}}, c.now)
		c.purge()
		require.Equal(t, isRemembered, c.table().RemembersErasures)
	}
}

func TestANewTableBeginsAfterTheErasuresThatDoNotFit(t *testing.T) {
	c := newCurrentTable(t)
	const fitting = 13
	for erased := range int64(fitting + 2) {
		if erased == fitting {
			require.Equal(t, ops.InvalidRequest, c.erase(20_000), "the table has not read the records of the first erasure")
			catchUp := c.request(c.table().Version, 10, 40)
			catchUp.Erased = erased
			require.Equal(t, ops.None, c.change(catchUp))
		}
		require.Equal(t, ops.None, c.erase(20_000))
		commit := c.request(c.table().Version, 0, 0)
		commit.Ranges = nil
		commit.Erased = erased + 1
		require.Equal(t, ops.None, c.change(commit))
		c.write(1)
	}
	c.recreateTable()
	remembered := c.remembered()
	require.Len(t, remembered, fitting)
	require.EqualValues(t, 3, remembered[0].Number)
	require.EqualValues(t, 40, c.table().Partitions[0].Offset, "the end of the second erasure")
}

func TestErasedKeysCoverTheRecordsThatTheTableHasConverted(t *testing.T) {
	c := newTabled(t, "")
	c.level(12)
	c.write(1, 1, 1)
	commit := c.request(0, 0, 10)
	commit.ErasedKeys = someDigests(1)
	require.Equal(t, ops.UnsupportedFeatureLevel, c.change(commit))
	c.level(13)
	require.Equal(t, ops.None, c.change(commit))
	require.Empty(t, c.remembered())
	c.recreateTable()
	require.Equal(t, []int64{10}, c.remembered()[0].Ends)
}

func TestAnErasureTakesTheDroppedTablesOfItsTopicOutOfTheTrash(t *testing.T) {
	for level, undeletion := range map[uint64]ops.Code{12: ops.None, 13: ops.ResourceNotFound} {
		c := newTabled(t, "")
		c.level(level)
		other := ops.CreateTopic{TopicID: secondTopic, TopicName: "other", NumPartitions: 1}
		other.Config = map[string]string{"table.enable": "true"}
		c.takes(&ops.CreateTopicsRequest{Topics: []ops.CreateTopic{other}}, c.now)
		unrelated := c.find(ops.DescribeTableRequest{Name: "other"}).TableID
		c.change(&ops.DropTableRequest{TableID: unrelated})
		older := c.table().TableID
		c.recreateTable()
		require.Equal(t, ops.None, c.erase(1))
		c.change(&ops.DropTableRequest{TableID: c.table().TableID})

		require.Equal(t, undeletion, c.change(&ops.UndeleteTableRequest{TableID: older}), "level %d", level)
		require.Equal(t, ops.None, c.change(&ops.UndeleteTableRequest{TableID: unrelated}))
	}
}
