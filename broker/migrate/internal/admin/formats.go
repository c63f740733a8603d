package admin

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
)

// formatFetchBytes bounds one response of OldFormats, except for its first batch.
const formatFetchBytes = 16 << 20

// OldFormats returns the topics, in order, of which a partition begins with message format 0 or 1. A log has those before the
// current format, unless that was downgraded. It needs ReadStarts and ReadEnds. With an error, the list may lack some.
func (c *Cluster) OldFormats(ctx context.Context) (names []string, err error) {
	search := formatSearch{unread: map[*Topic]map[int32]bool{}}
	for _, t := range c.usableTopics() {
		search.unread[t] = map[int32]bool{}
		for i, p := range t.Partitions {
			if p.Start < p.End {
				search.unread[t][int32(i)] = true
			}
		}
	}
	// Of the batches above peekBytes, a response has only one.
	for before := -1; search.left() > 0 && search.left() != before && search.err == nil; {
		before = search.left()
		askLeaders(ctx, c, search.request, search.take)
	}
	if left := search.left(); left > 0 && search.err == nil {
		search.err = fmt.Errorf("%d partitions could not be read", left)
	}
	slices.Sort(search.old)
	return search.old, search.err
}

type formatSearch struct {
	unread map[*Topic]map[int32]bool
	old    []string
	err    error
}

func (f *formatSearch) left() (n int) {
	for _, partitions := range f.unread {
		n += len(partitions)
	}
	return n
}

func (f *formatSearch) request(s share) kmsg.Request {
	request := kmsg.NewPtrFetchRequest()
	request.MaxBytes = formatFetchBytes
	for t, partitions := range s {
		topic := kmsg.FetchRequestTopic{Topic: t.Name, TopicID: t.ID}
		for _, i := range partitions {
			if f.unread[t][i] {
				wanted := kmsg.NewFetchRequestTopicPartition()
				wanted.Partition = i
				wanted.FetchOffset = t.Partitions[i].Start
				wanted.PartitionMaxBytes = peekBytes
				topic.Partitions = append(topic.Partitions, wanted)
			}
		}
		if len(topic.Partitions) > 0 {
			request.Topics = append(request.Topics, topic)
		}
	}
	return request
}

func (f *formatSearch) take(s share, response *kmsg.FetchResponse) {
	byName := map[string]*Topic{}
	byID := map[[16]byte]*Topic{}
	for t := range s {
		byName[t.Name] = t
		byID[t.ID] = t
	}
	for _, fetched := range response.Topics {
		t := byName[fetched.Topic]
		if fetched.Topic == "" { // newer versions go by id
			t = byID[fetched.TopicID]
		}
		for _, p := range fetched.Partitions {
			switch {
			case !f.unread[t][p.Partition]:
			case p.ErrorCode != 0:
				f.err = fmt.Errorf("%s-%d: %w", t.Name, p.Partition, kerr.ErrorForCode(p.ErrorCode))
			case recordbatch.OtherFormat(p.RecordBatches):
				f.old = append(f.old, t.Name)
				delete(f.unread, t)
			case len(p.RecordBatches) > 0:
				delete(f.unread[t], p.Partition)
			}
		}
	}
}

// oldestFetchVersion is that of Kafka 0.11, and the oldest that cpnode and Kafka 4 serve.
const oldestFetchVersion = 4

// ServesOldClients reports whether the source accepts clients from before Kafka 0.11. Produce does not tell, because Kafka 4 still
// advertises its version 0.
func (c *Cluster) ServesOldClients(ctx context.Context) (bool, error) {
	request := kmsg.NewPtrApiVersionsRequest()
	request.ClientSoftwareName = "cpnode"
	request.ClientSoftwareVersion = "migration"
	response, err := send[*kmsg.ApiVersionsResponse](ctx, c.client, request)
	if err != nil {
		return false, err
	}
	for _, api := range response.ApiKeys {
		if api.ApiKey == kmsg.Fetch.Int16() {
			return api.MinVersion < oldestFetchVersion, nil
		}
	}
	return false, errOmitted
}
