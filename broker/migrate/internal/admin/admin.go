// Package admin sends the administrative requests of a migration to its source.
//
// Every call covers many topics, with one request to each broker that it needs. Nothing is cached: a switch must not go by
// old leaders. A failure of one topic is in its Err, and later calls skip that topic.
package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/migration/source"
	"github.com/cpnode/cpnode/store"
)

// RequestTimeout bounds each request, with its retries.
const RequestTimeout = 5 * time.Second

// maxMessageRunes bounds an error message of the source.
const maxMessageRunes = 300

var errOmitted = errors.New("the source's response omits it")

// Cluster is the source at one moment. It is not safe for concurrent use.
type Cluster struct {
	ID      string
	Topics  map[string]*Topic
	brokers []int32
	client  *kgo.Client
}

// Topic is a topic of the source.
type Topic struct {
	Name       string
	ID         store.TopicID
	Internal   bool
	Partitions []Partition
	Config     Config // after ReadConfigs
	Err        error

	operations int32 // a bit for each that is authorized; negative if unknown
}

// Partition is at the index of its number.
type Partition struct {
	Start, End int64 // after ReadStarts and ReadEnds

	leader, leaderEpoch int32
}

// Missing reports whether the source says that it has no such topic.
func (t *Topic) Missing() bool {
	return len(t.Partitions) == 0 && errors.Is(t.Err, kerr.UnknownTopicOrPartition)
}

// Allows reports whether the login may do that to a topic of DescribeAll.
func (t *Topic) Allows(operation kmsg.ACLOperation) bool {
	return t.operations < 0 || t.operations&(1<<operation) != 0
}

func (t *Topic) fail(action string, err error) {
	if t.Err == nil && err != nil {
		t.Err = fmt.Errorf("topic %s: cannot %s at the source: %w", t.Name, action, err)
	}
}

// Describe returns a cluster that has exactly the named topics.
func Describe(ctx context.Context, s *source.Source, names ...string) (*Cluster, error) {
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{}
	for _, name := range names {
		request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	c, err := describe(ctx, s, request)
	if err != nil {
		return nil, err
	}
	return c.Only(names), nil
}

// DescribeAll returns a cluster with all topics that the login may describe.
func DescribeAll(ctx context.Context, s *source.Source) (*Cluster, error) {
	request := kmsg.NewPtrMetadataRequest()
	request.IncludeTopicAuthorizedOperations = true
	return describe(ctx, s, request)
}

func describe(ctx context.Context, s *source.Source, request *kmsg.MetadataRequest) (*Cluster, error) {
	client, err := s.Client()
	if err != nil {
		return nil, err
	}
	response, err := send[*kmsg.MetadataResponse](ctx, client, request)
	if err != nil {
		return nil, fmt.Errorf("the source is unavailable: %w", err)
	}
	if response.ClusterID == nil || *response.ClusterID == "" {
		return nil, errors.New("the source has no cluster id; it must be Kafka 2.8 or later")
	}
	c := &Cluster{ID: *response.ClusterID, Topics: map[string]*Topic{}, client: client}
	for _, broker := range response.Brokers {
		c.brokers = append(c.brokers, broker.NodeID)
	}
	for _, t := range response.Topics {
		if t.Topic != nil {
			c.Topics[*t.Topic] = topicOf(&t)
		}
	}
	return c, nil
}

// internalTopics are Kafka's own, not all of which Metadata marks.
var internalTopics = []string{
	"__consumer_offsets", "__transaction_state", "__share_group_state", "__remote_log_metadata", "__cluster_metadata",
}

func topicOf(m *kmsg.MetadataResponseTopic) *Topic {
	t := &Topic{Name: *m.Topic, ID: m.TopicID, operations: m.AuthorizedOperations}
	t.Internal = m.IsInternal || slices.Contains(internalTopics, t.Name)
	t.fail("describe it", kerr.ErrorForCode(m.ErrorCode))
	slices.SortFunc(m.Partitions, func(a, b kmsg.MetadataResponseTopicPartition) int { return cmp.Compare(a.Partition, b.Partition) })
	for i, p := range m.Partitions {
		if int(p.Partition) != i {
			t.fail(fmt.Sprintf("describe partition %d", i), errOmitted)
		}
		t.Partitions = append(t.Partitions, Partition{Start: -1, End: -1, leader: p.Leader, leaderEpoch: p.LeaderEpoch})
	}
	return t
}

// Only returns a cluster that shares the named topics with c, and has no others.
func (c *Cluster) Only(names []string) *Cluster {
	only := *c
	only.Topics = make(map[string]*Topic, len(names))
	for _, name := range names {
		t := c.Topics[name]
		if t == nil {
			t = &Topic{Name: name}
			t.fail("describe it", errOmitted)
		}
		only.Topics[name] = t
	}
	return &only
}

// Err returns the error of the first topic, by name, that has one.
func (c *Cluster) Err() (err error) {
	first := ""
	for name, t := range c.Topics {
		if t.Err != nil && (err == nil || name < first) {
			first = name
			err = t.Err
		}
	}
	return err
}

func (c *Cluster) usableTopics() (topics []*Topic) {
	for _, t := range c.Topics {
		if t.Err == nil {
			topics = append(topics, t)
		}
	}
	return topics
}

// Ping logs in to every broker.
func (c *Cluster) Ping(ctx context.Context) error {
	for _, id := range c.brokers {
		request := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}
		if _, err := send[*kmsg.MetadataResponse](ctx, c.client.Broker(int(id)), request); err != nil {
			return fmt.Errorf("its broker %d: %w", id, err)
		}
	}
	return nil
}

// share is the partitions that one broker leads.
type share map[*Topic][]int32

// askLeaders sends each leader the request for its share, all at once. It passes the responses to take one at a time.
func askLeaders[Response kmsg.Response](ctx context.Context, c *Cluster, build func(share) kmsg.Request, take func(share, Response)) {
	var mu sync.Mutex // keeps the calls of build, take and fail apart, since shares have topics in common
	var requests sync.WaitGroup
	for leader, share := range c.shares() {
		requests.Go(func() {
			mu.Lock()
			request := build(share)
			mu.Unlock()
			response, err := send[Response](ctx, c.client.Broker(int(leader)), request)
			mu.Lock()
			defer mu.Unlock()
			if err == nil {
				take(share, response)
				return
			}
			for t := range share {
				t.fail(fmt.Sprintf("reach broker %d", leader), err)
			}
		})
	}
	requests.Wait()
}

func (c *Cluster) shares() map[int32]share {
	shares := map[int32]share{}
	for _, t := range c.usableTopics() {
		for i, p := range t.Partitions {
			if p.leader < 0 {
				t.fail(fmt.Sprintf("reach partition %d", i), kerr.LeaderNotAvailable)
				continue
			}
			if shares[p.leader] == nil {
				shares[p.leader] = share{}
			}
			shares[p.leader][t] = append(shares[p.leader][t], int32(i))
		}
	}
	return shares
}

func send[Response kmsg.Response](ctx context.Context, to kmsg.Requestor, request kmsg.Request) (none Response, err error) {
	ctx, cancel := context.WithTimeout(ctx, RequestTimeout)
	defer cancel()
	response, err := to.Request(ctx, request)
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return none, fmt.Errorf("%s got no response in time", kmsg.NameForKey(request.Key()))
	case err != nil:
		return none, err
	}
	return response.(Response), nil
}

func errorOf(code int16, message *string) error {
	err := kerr.ErrorForCode(code)
	if err == nil || message == nil || *message == "" || errors.Is(err, kerr.TopicAuthorizationFailed) {
		return err
	}
	return fmt.Errorf("%w %.*q", err, maxMessageRunes, *message)
}
