package registry_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"math"
	"net"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/registry/internal/journal"
	"github.com/cpnode/cpnode/registry/internal/records"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/store"
)

// startJournalNode returns the configuration of a journal on a new node.
func startJournalNode(t *testing.T) journal.Config {
	c := server.DefaultConfig()
	c.Node.NodeID, c.Node.DataDir, c.Node.RaftAddr = "a", t.TempDir(), "127.0.0.1:0"
	c.HTTPAddr, c.KafkaAddr, c.Logger = "", "127.0.0.1:0", slog.New(slog.DiscardHandler)
	c.ObjectStore = objectstore.Config{Type: objectstore.TypeMemory}
	node, err := server.Start(t.Context(), c)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, node.Close()) })
	require.NoError(t, node.WaitReady(t.Context()))
	dial := func() (net.Conn, error) { return net.Dial("tcp", node.Addresses().Kafka.Listen) }
	return journal.Config{Plane: node.Plane(), Lineage: node.Node().Lineage, Dial: dial, Logger: c.Logger}
}

// adding plans version 1 of each subject, with the next id.
func adding(subjects ...string) journal.Plan {
	return func(view *journal.View) (planned []records.Record, _ error) {
		id, err := view.NextID()
		for _, subject := range subjects {
			planned = append(planned, records.OfSchema(&records.Schema{Subject: subject, Version: 1, ID: id, Text: subjects[0]}))
		}
		return planned, err
	}
}

func add(t *testing.T, j *journal.Journal, subjects ...string) int32 {
	require.NoError(t, j.Update(t.Context(), adding(subjects...)))
	return j.Current().Version(subjects[0], 1).ID
}

// withoutRecordedIDs is a control plane that tells no broker of the ids that other brokers have recorded.
type withoutRecordedIDs struct{ journal.Plane }

func (withoutRecordedIDs) RecordSchemaID(
	_ context.Context, r *ops.RecordSchemaIDRequest, _ ...api.Option,
) (*ops.RecordSchemaIDResponse, error) {
	return &ops.RecordSchemaIDResponse{HighestID: r.ID}, nil
}

func TestAnOvertakenBatchIsNotAppended(t *testing.T) {
	t.Parallel()
	for name, overtaking := range map[string][][]string{
		"as a duplicate": {{"b"}}, "as out of order": {{"b", "c"}}, "as fenced": {{"b"}, {"c"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			config := startJournalNode(t)
			// Without recorded ids, only the log can tell the slow broker that it was overtaken.
			config.Plane = withoutRecordedIDs{config.Plane}
			slow, fast := journal.New(config), journal.New(config)
			add(t, fast, "first")
			plans := 0
			require.NoError(t, slow.Update(t.Context(), func(view *journal.View) ([]records.Record, error) {
				if plans++; plans == 1 {
					for _, subjects := range overtaking {
						add(t, fast, subjects...)
					}
				}
				return adding("late")(view)
			}))
			require.Equal(t, 2, plans)
			view, err := journal.New(config).Sync(t.Context())
			require.NoError(t, err)
			require.EqualValues(t, len(overtaking)+2, view.Version("late", 1).ID)
			require.EqualValues(t, len(overtaking)+2, view.Marker().Generation)
		})
	}
}

func TestTheEpochOfTheProducerRunsOut(t *testing.T) {
	t.Parallel()
	config := startJournalNode(t)
	add(t, journal.New(config), "first")
	kafka, err := kgo.NewClient(kgo.Dialer(func(context.Context, string, string) (net.Conn, error) { return config.Dial() }))
	require.NoError(t, err)
	defer kafka.Close()
	marker := records.OfMarker(&records.Marker{Generation: math.MaxInt16 - 3})
	encoded, err := marker.Encode()
	require.NoError(t, err)
	require.NoError(t, kafka.ProduceSync(t.Context(), &kgo.Record{Topic: journal.Topic, Key: encoded.Key, Value: encoded.Value}).FirstErr())

	slow, fast, plans := journal.New(config), journal.New(config), 0
	require.NoError(t, slow.Update(t.Context(), func(view *journal.View) ([]records.Record, error) {
		if plans++; plans <= 3 { // overtaken before, across and after the change of the producer id
			add(t, fast, fmt.Sprint("a", plans))
			add(t, fast, fmt.Sprint("b", plans))
		}
		return adding("late")(view)
	}))
	require.Equal(t, 4, plans)
	require.EqualValues(t, 8, slow.Current().Version("late", 1).ID)
}

// deafConn loses the response, once it has come.
type deafConn struct {
	net.Conn
	meanwhile func()
}

func (c deafConn) Read(p []byte) (int, error) {
	_, _ = c.Conn.Read(p)
	c.meanwhile()
	return 0, io.ErrUnexpectedEOF
}

func TestABatchWhoseResponseIsLostCountsOnce(t *testing.T) {
	t.Parallel()
	config := startJournalNode(t)
	other := journal.New(config)
	add(t, other, "first")
	for subject, meanwhile := range map[string]func(){"alone": func() {}, "followed": func() { add(t, other, "next") }} {
		unlucky, deaf, plans := config, false, 0
		unlucky.Dial = func() (net.Conn, error) {
			conn, err := config.Dial()
			if deaf {
				conn, deaf = deafConn{conn, meanwhile}, false
			}
			return conn, err
		}
		require.NoError(t, journal.New(unlucky).Update(t.Context(), func(view *journal.View) ([]records.Record, error) {
			deaf, plans = true, plans+1
			return adding(subject)(view)
		}))
		require.Equal(t, 1, plans, subject)
	}
}

func TestRestoresGiveDisjointIDs(t *testing.T) {
	t.Parallel()
	config := startJournalNode(t)
	restored := func(epoch int32, claim uint64) *journal.Journal {
		c := config
		c.Lineage = func() store.Lineage { return store.Lineage{LeaderEpoch: epoch, Claim: claim} }
		return journal.New(c)
	}
	nextID := func(j *journal.Journal) int32 {
		view, err := j.Sync(t.Context())
		require.NoError(t, err)
		id, err := view.NextID()
		require.NoError(t, err)
		return id
	}
	require.EqualValues(t, 1, add(t, restored(0, 1), "a"))
	require.EqualValues(t, 2_000_502, nextID(restored(500, 2)))
	require.EqualValues(t, 3_000_503, nextID(restored(501, 3)), "from the same point")
	require.EqualValues(t, 1_000_602, nextID(restored(600, 0)), "from a file")

	require.EqualValues(t, 2_000_502, add(t, restored(500, 2), "b"))
	require.EqualValues(t, 2_000_503, add(t, restored(500, 2), "c"), "one restore skips once")
	require.EqualValues(t, 3_000_505, nextID(restored(501, 3)))
}
