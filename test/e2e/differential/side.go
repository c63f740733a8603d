package main

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const patience = time.Minute

// side is one of the two brokers, with what a client has learnt from it: ids differ between them.
type side struct {
	addr, prefix string
	lags         bool // its broker hears of a change after the controller has acknowledged it
	conn         net.Conn
	versions     map[kmsg.Key]kmsg.ApiVersionsResponseApiKey

	broker      int32
	topicIDs    map[string][16]byte
	members     map[string]*member // by group
	consumer    consumer
	producer    int64
	sequence    map[string]int32 // the next one, by partition
	trimmed     map[string]bool  // the partitions whose log start is above 0
	transactors []*transactor    // by version of the transaction protocol
	session     struct {
		id, epoch int32
		version   int16
	}
}

// member is the only one of its group, so that no JoinGroup has to wait.
type member struct {
	id         string
	instance   *string // of a static member
	generation int32
}

func newSide(addr, prefix string) *side {
	return &side{addr: addr, prefix: prefix, versions: map[kmsg.Key]kmsg.ApiVersionsResponseApiKey{}, topicIDs: map[string][16]byte{},
		members: map[string]*member{}, sequence: map[string]int32{}, trimmed: map[string]bool{}}
}

var errClosed = errors.New("the broker closed the connection")

func (s *side) disconnect() {
	if s.conn != nil {
		s.conn.Close()
		s.conn, s.session.id = nil, 0 // in cpnode a fetch session ends with its connection
	}
}

// ask sends a request. One with acks=0 has no response; whether it ends the connection shows with the next request.
func (s *side) ask(r kmsg.Request) (response kmsg.Response, err error) {
	if s.conn == nil {
		if s.conn, err = net.DialTimeout("tcp", s.addr, patience); err != nil {
			return nil, err
		}
	}
	s.conn.SetDeadline(time.Now().Add(patience))
	_, err = s.conn.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID("differential")).AppendRequest(nil, r, 1))
	if produce, ok := r.(*kmsg.ProduceRequest); ok && produce.Acks == 0 {
		_, err := s.ask(&kmsg.ApiVersionsRequest{})
		return r.ResponseKind(), err
	}
	var size uint32
	if err == nil {
		err = binary.Read(s.conn, binary.BigEndian, &size)
	}
	frame := make([]byte, size)
	if err == nil {
		_, err = io.ReadFull(s.conn, frame)
	}
	if err != nil {
		if s.disconnect(); !errors.Is(err, os.ErrDeadlineExceeded) {
			err = errClosed
		}
		return nil, err
	}
	if frame = frame[4:]; r.IsFlexible() && kmsg.Key(r.Key()) != kmsg.ApiVersions {
		frame = frame[1:]
	}
	response = r.ResponseKind()
	return response, response.ReadFrom(frame)
}

// until repeats a request until its response has no error and satisfies ok, which may be nil.
func until[A kmsg.Response](s *side, r kmsg.Request, ok func(A) bool) (A, error) {
	for deadline := time.Now().Add(patience); ; time.Sleep(5 * time.Millisecond) {
		response, err := s.ask(r)
		if err == nil && !s.factsOf(response).failed() && (ok == nil || ok(response.(A))) {
			return response.(A), nil
		}
		if time.Now().After(deadline) {
			return *new(A), errors.Join(fmt.Errorf("%s at %s: no good response within %s, the last was %+v", kmsg.NameForKey(r.Key()), s.addr, patience, response), err)
		}
	}
}

// dataTopics have records. Their configs never change, so that no response depends on when a change takes effect.
var dataTopics = map[string][]kmsg.CreateTopicsRequestTopicConfig{
	"plain":    nil,
	"appended": {{Name: "message.timestamp.type", Value: new("LogAppendTime")}},
	"limited":  {{Name: "max.message.bytes", Value: new("500")}},
	"zstd":     {{Name: "compression.type", Value: new("zstd")}},
	// A gzip batch may be within the limit only as it is sent.
	"uncompressed": {{Name: "compression.type", Value: new("uncompressed")}, {Name: "max.message.bytes", Value: new("500")}},

	// Kafka would end a segment, and so a Fetch, between old records and a marker with the present time.
	transactionTopic: {{Name: "segment.ms", Value: new("9000000000000")}},
}

const dataPartitions = 2

func (s *side) setUp() error {
	versions, err := until[*kmsg.ApiVersionsResponse](s, &kmsg.ApiVersionsRequest{}, nil)
	if err != nil {
		return err
	}
	for _, v := range versions.ApiKeys {
		s.versions[kmsg.Key(v.ApiKey)] = v
	}
	create, ends := &kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: 30_000}, &kmsg.ListOffsetsRequest{Version: 1, ReplicaID: -1}
	for name, configs := range dataTopics {
		configs = append(configs, kmsg.CreateTopicsRequestTopicConfig{Name: "retention.ms", Value: new("-1")})
		create.Topics = append(create.Topics, kmsg.CreateTopicsRequestTopic{Topic: s.prefix + name, NumPartitions: dataPartitions, ReplicationFactor: 1, Configs: configs})
		ends.Topics = append(ends.Topics, kmsg.ListOffsetsRequestTopic{Topic: s.prefix + name,
			Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: -1}, {Partition: 1, Timestamp: -1}}})
	}
	_, created := until[kmsg.Response](s, create, nil)
	_, led := until[kmsg.Response](s, ends, nil)
	producer, err := until[*kmsg.InitProducerIDResponse](s, kmsg.NewPtrInitProducerIDRequest(), nil)
	if err := errors.Join(created, led, err); err != nil {
		return err
	}
	s.producer = producer.ProducerID
	return s.settle()
}

func (s *side) tearDown() error {
	r := &kmsg.DeleteTopicsRequest{Version: 5, TimeoutMillis: 30_000}
	for name := range s.topicIDs {
		r.TopicNames = append(r.TopicNames, name)
	}
	_, err := s.ask(r)
	return err
}

// settle waits until the broker has every change of its metadata, and notes the ids of the topics.
func (s *side) settle() error {
	if s.lags { // the epoch of a broker's features is its offset in the metadata log
		quorum, err := until[*kmsg.DescribeQuorumResponse](s, describeQuorumOf("__cluster_metadata"), nil)
		if err != nil {
			return err
		}
		if _, err := until(s, &kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: "a", ClientSoftwareVersion: "1"}, func(v *kmsg.ApiVersionsResponse) bool {
			return v.FinalizedFeaturesEpoch >= quorum.Topics[0].Partitions[0].HighWatermark-1
		}); err != nil {
			return err
		}
	}
	all, err := until[*kmsg.MetadataResponse](s, &kmsg.MetadataRequest{Version: 12}, nil)
	if err != nil {
		return err
	}
	s.broker = all.Brokers[0].NodeID
	for _, t := range all.Topics {
		if strings.HasPrefix(*t.Topic, s.prefix) {
			s.topicIDs[*t.Topic] = t.TopicID
		}
	}
	return nil
}

// findCoordinators is what a client does before it sends a request about a group.
func (s *side) findCoordinators() error {
	find, fetch := &kmsg.FindCoordinatorRequest{Version: 4, CoordinatorKeys: []string{""}}, &kmsg.OffsetFetchRequest{Version: 8}
	for _, name := range groups {
		find.CoordinatorKeys = append(find.CoordinatorKeys, s.prefix+name)
	}
	for _, id := range find.CoordinatorKeys {
		fetch.Groups = append(fetch.Groups, kmsg.OffsetFetchRequestGroup{Group: id})
	}
	_, found := until[kmsg.Response](s, find, nil)
	_, loaded := until[kmsg.Response](s, fetch, nil)
	return errors.Join(found, loaded)
}

// draw returns the request of a step, which is the same on both sides but for ids.
func (s *side) draw(step step, source rand.PCG) (request kmsg.Request, learn func(kmsg.Response)) {
	g := &generator{Rand: rand.New(&source), side: s, version: step.version}
	request = step.kind.draw(g)
	request.SetVersion(step.version)
	g.varyFreeFields(request)
	return request, g.learn
}

// take sends the request of a step.
func (s *side) take(step step, source rand.PCG) (kmsg.Request, facts, error) {
	kind := step.kind
	if kind.about == aboutGroups || kind.about == changesConsumer {
		if err := s.findCoordinators(); err != nil {
			return nil, nil, err
		}
	}
	request, learn := s.draw(step, source)
	if s.lags && kind.about == aboutTransactions && (step.key == kmsg.Produce || step.key == kmsg.TxnOffsetCommit) {
		verification.Lock()
		defer verification.Unlock()
	}
	response, err := s.ask(request)
	if err == nil && kind.about == aboutTransactions && s.factsOf(response).asksForRetry() {
		if err = s.settleTransactions(); err == nil {
			response, err = s.ask(request)
		}
	}
	if errors.Is(err, errClosed) {
		return request, facts{"connection": "closed"}, nil
	} else if err != nil {
		return nil, nil, err
	}
	if learn != nil {
		learn(response)
	}
	switch kind.about {
	case changesMetadata:
		err = s.settle()
	case changesConsumer:
		err = s.settleConsumer()
	case aboutTransactions:
		err = s.settleTransactions()
	case endsConnection:
		s.disconnect()
	default:
	}
	return request, s.factsOf(response), err
}
