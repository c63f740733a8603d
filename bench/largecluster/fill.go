package largecluster

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"net/http"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

const (
	// itemsPerRequest is the most ACLs that one request may create, and also suits the topics of a Produce request.
	itemsPerRequest = 250
	// concurrentRequests lets the node combine the small writes of the fill.
	concurrentRequests = 60
	shareGroup         = "team-0.share"
)

// filler writes the content of a cluster as adminUser.
type filler struct {
	*Cluster
	api    *api.Client
	topics []ops.CreateTopic
}

// Fill turns access control on, and writes the content of an empty cluster in bulk. progress receives the name of each step.
func (c *Cluster) Fill(ctx context.Context, progress func(step string)) error {
	if err := c.addUsers(ctx); err != nil {
		return fmt.Errorf("adding users: %w", err)
	}
	plane, err := c.plane(adminUser)
	if err != nil {
		return err
	}
	defer plane.Close()
	f := &filler{Cluster: c, api: plane}
	for _, step := range []struct {
		name string
		run  func(context.Context) error
	}{
		{"ACLs", f.addACLs},
		{"topics", f.addTopics},
		{"records", f.addRecords},
		{"groups", f.addGroups},
		{"transactional ids", f.addTransactions},
		{"schemas", f.addSchemas},
		{"tables", f.addTables},
	} {
		progress(step.name)
		if err := step.run(ctx); err != nil {
			return fmt.Errorf("adding %s: %w", step.name, err)
		}
	}
	return nil
}

func (c *Cluster) addUsers(ctx context.Context) error {
	anonymous, err := c.plane("")
	if err != nil {
		return err
	}
	defer anonymous.Close()
	credentials, err := access.Credentials(password)
	if err != nil {
		return err
	}
	for _, name := range append(names(c.size.services(), serviceName), teamUser, adminUser) {
		request := &ops.PutUserRequest{Name: name, Credentials: credentials}
		if name == adminUser {
			request.Role = "admin"
		}
		if err := checked(anonymous.PutUser(ctx, request)); err != nil {
			return err
		}
	}
	admin, err := c.plane(adminUser)
	if err != nil {
		return err
	}
	defer admin.Close()
	return checked(admin.SetAccess(ctx, &ops.SetAccessRequest{On: true}))
}

func (f *filler) addACLs(ctx context.Context) error {
	for some := range slices.Chunk(aclsOf(f.size), itemsPerRequest) {
		if err := checked(f.api.CreateAcls(ctx, &ops.CreateAclsRequest{ACLs: some})); err != nil {
			return err
		}
	}
	return nil
}

func (f *filler) addTopics(ctx context.Context) error {
	for _, name := range names(f.size.topics(), topicName) {
		var id store.TopicID
		rand.Read(id[:])
		f.topics = append(f.topics, ops.CreateTopic{TopicID: id, TopicName: name, NumPartitions: partitionsPerTopic})
	}
	return f.putTopics(ctx, f.topics, map[string]string{"retention.ms": retentionMs})
}

// putTopics creates topics, or changes their configs.
func (f *filler) putTopics(ctx context.Context, topics []ops.CreateTopic, set map[string]string, unset ...string) error {
	// The node proposes the topics of a request one after another, so many small requests are faster than a few large ones.
	const topicsPerRequest = 10
	requests, ctx := errgroup.WithContext(ctx)
	requests.SetLimit(concurrentRequests)
	for some := range slices.Chunk(slices.Clone(topics), topicsPerRequest) {
		for i := range some {
			some[i].Config = set
			some[i].Unset = unset
		}
		requests.Go(func() error { return checked(f.api.CreateTopics(ctx, &ops.CreateTopicsRequest{Topics: some})) })
	}
	return requests.Wait()
}

// sendAll sends count Kafka requests, many at a time.
func (f *filler) sendAll(ctx context.Context, count int, build func(i int) kmsg.Request) error {
	requests, ctx := errgroup.WithContext(ctx)
	requests.SetLimit(concurrentRequests)
	for i := range count {
		requests.Go(func() error { return checked(f.send(ctx, adminUser, build(i))) })
	}
	return requests.Wait()
}

// addRecords writes one record batch to every partition.
func (f *filler) addRecords(ctx context.Context) error {
	batch := recordBatch()
	chunks := slices.Collect(slices.Chunk(f.topics, itemsPerRequest))
	return f.sendAll(ctx, len(chunks), func(i int) kmsg.Request {
		request := &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 60_000}
		for _, t := range chunks[i] {
			topic := kmsg.ProduceRequestTopic{Topic: t.TopicName, TopicID: t.TopicID}
			for p := range t.NumPartitions {
				topic.Partitions = append(topic.Partitions, kmsg.ProduceRequestTopicPartition{Partition: p, Records: batch})
			}
			request.Topics = append(request.Topics, topic)
		}
		return request
	})
}

func recordBatch() []byte {
	now := time.Now().UnixMilli()
	batch := kmsg.RecordBatch{
		Magic: 2, LastOffsetDelta: recordsPerPartition - 1, NumRecords: recordsPerPartition, FirstTimestamp: now, MaxTimestamp: now,
		ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1,
	}
	for i := range int32(recordsPerPartition) {
		record := kmsg.Record{OffsetDelta: i, Value: []byte("tea")}
		record.Length = int32(len(record.AppendTo(nil)) - 1) // without the length itself, which is one byte
		batch.Records = record.AppendTo(batch.Records)
	}
	const afterLength, checksumAt, afterChecksum = 12, 17, 21
	batch.Length = int32(len(batch.AppendTo(nil)) - afterLength)
	encoded := batch.AppendTo(nil)
	binary.BigEndian.PutUint32(encoded[checksumAt:], crc32.Checksum(encoded[afterChecksum:], crc32.MakeTable(crc32.Castagnoli)))
	return encoded
}

// addGroups commits offsets that leave every group behind in every partition, and adds one share group.
func (f *filler) addGroups(ctx context.Context) error {
	ids := map[string]store.TopicID{}
	for _, t := range f.topics {
		ids[t.TopicName] = t.TopicID
	}
	err := f.sendAll(ctx, f.size.groups(), func(i int) kmsg.Request {
		request := &kmsg.OffsetCommitRequest{Group: groupName(i), Generation: -1}
		for _, name := range topicsOfGroup(f.size, i) {
			topic := kmsg.OffsetCommitRequestTopic{Topic: name, TopicID: ids[name]}
			for p := range int32(partitionsPerTopic) {
				commit := kmsg.OffsetCommitRequestTopicPartition{Partition: p, Offset: 1, LeaderEpoch: -1}
				topic.Partitions = append(topic.Partitions, commit)
			}
			request.Topics = append(request.Topics, topic)
		}
		return request
	})
	if err != nil {
		return err
	}
	_, err = f.command(ctx, adminUser, "group reset "+shareGroup+" --share --to start --yes --topic "+topicName(0))
	return err
}

func (f *filler) addTransactions(ctx context.Context) error {
	return f.sendAll(ctx, f.size.transactions(), func(i int) kmsg.Request {
		request := kmsg.NewPtrInitProducerIDRequest()
		request.TransactionalID = new(transactionName(i))
		request.TransactionTimeoutMillis = 60_000
		return request
	})
}

// addSchemas registers one schema, which creates the registry's topic, and writes the others directly to that topic.
func (f *filler) addSchemas(ctx context.Context) error {
	first := fmt.Sprintf(`{"schema":%q}`, avroSchema(0, 1))
	path := api.SchemaRegistryPath + "/subjects/" + subjectName(0) + "/versions"
	if err := f.request(ctx, adminUser, http.MethodPost, path, first); err != nil {
		return err
	}
	var records []*kgo.Record
	for id := 2; id <= f.size.subjects()*versionsPerSubject; id++ {
		subject := (id - 1) / versionsPerSubject
		version := (id-1)%versionsPerSubject + 1
		records = append(records, &kgo.Record{
			Topic: "_schemas",
			Key:   fmt.Appendf(nil, `{"keytype":"SCHEMA","subject":%q,"version":%d,"magic":1}`, subjectName(subject), version),
			Value: fmt.Appendf(nil, `{"subject":%q,"version":%d,"id":%d,"schema":%q,"deleted":false}`,
				subjectName(subject), version, id, avroSchema(subject, version)),
		})
	}
	return f.kafka[adminUser].ProduceSync(ctx, records...).FirstErr()
}

// addTables waits for the first commit of each table, without which the catalog does not list the table.
// A short lag brings that commit forward, but also makes the node poll each table more often, so the default is restored.
func (f *filler) addTables(ctx context.Context) error {
	const lagKey = "table.max.lag.ms"
	topics := f.topics[:f.size.tables()]
	if err := f.putTopics(ctx, topics, map[string]string{"table.enable": "true", lagKey: "20000"}); err != nil {
		return err
	}
	for {
		listed, err := f.api.ListTables(ctx, &ops.ListTablesRequest{})
		if err != nil {
			return err
		}
		committed := slices.DeleteFunc(listed.Tables, func(t ops.TableInfo) bool { return t.Version == 0 })
		if len(committed) == len(topics) {
			return f.putTopics(ctx, topics, nil, lagKey)
		}
		if err := sleep.For(ctx, time.Second); err != nil {
			return errors.Join(fmt.Errorf("only %d tables have a commit", len(committed)), err)
		}
	}
}

// AwaitFlush waits until the node has moved the inline records of Fill to the object store, which would otherwise be counted for the
// probes. It reports false if some are left after the timeout.
func (c *Cluster) AwaitFlush(ctx context.Context, timeout time.Duration) (bool, error) {
	plane, err := c.plane(adminUser)
	if err != nil {
		return false, err
	}
	defer plane.Close()
	for deadline := time.Now().Add(timeout); time.Now().Before(deadline); {
		inline, err := plane.ListFiles(ctx, &ops.ListFilesRequest{State: "inline", Limit: 1})
		if err != nil || len(inline.Files) == 0 {
			return err == nil, err
		}
		if err := sleep.For(ctx, time.Second); err != nil {
			return false, err
		}
	}
	return false, nil
}
