package kafka

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/internal/base/sleep"
)

const idleMaxWait = 500 * time.Millisecond

// idleFetchers send what Java's consumers send while their partition is empty. They are bare
// connections: as many full clients would take the CPU from the brokers.
type idleFetchers struct {
	topic    kadm.CreateTopicResponse
	version  int16
	sessions atomic.Int64 // fetchers that have one
	stop     func() error
}

// startIdleFetchers starts one for each of the topic's first n partitions, over all zones.
func (p *peer) startIdleFetchers(ctx context.Context, topic kadm.CreateTopicResponse, n int) (*idleFetchers, error) {
	version, err := p.fetchVersion(ctx)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	var fetchers errgroup.Group
	f := &idleFetchers{topic: topic, version: version, stop: func() error {
		cancel()
		return fetchers.Wait()
	}}
	for i := range n {
		fetchers.Go(func() error {
			sleep.For(ctx, idleMaxWait*time.Duration(i)/time.Duration(n)) // real consumers are not in step
			if err := f.run(ctx, p.addrs[i%len(zones)], zones[i%len(zones)], int32(i)); ctx.Err() == nil {
				return fmt.Errorf("idle consumer %d: %w", i, err)
			}
			return nil
		})
	}
	return f, nil
}

// fetchVersion is the highest that the brokers and kmsg share.
func (p *peer) fetchVersion(ctx context.Context) (int16, error) {
	c, err := p.client(anyZone)
	if err != nil {
		return 0, err
	}
	defer c.Close()
	response, err := kmsg.NewPtrApiVersionsRequest().RequestWith(ctx, c)
	if err != nil {
		return 0, err
	}
	for _, api := range response.ApiKeys {
		if api.ApiKey == kmsg.Fetch.Int16() {
			return min(api.MaxVersion, kmsg.NewPtrFetchRequest().MaxVersion()), nil
		}
	}
	return 0, errors.New("the broker does not serve Fetch")
}

// fullRequest names the partition, and asks for a session.
func (f *idleFetchers) fullRequest(index int32) *kmsg.FetchRequest {
	partition := kmsg.NewFetchRequestTopicPartition()
	partition.Partition, partition.PartitionMaxBytes = index, 1<<20
	request := kmsg.NewPtrFetchRequest()
	request.Version, request.ReplicaID, request.SessionEpoch = f.version, -1, 0
	request.MaxWaitMillis, request.MinBytes, request.MaxBytes = int32(idleMaxWait.Milliseconds()), 1, 50<<20
	request.Topics = []kmsg.FetchRequestTopic{{Topic: f.topic.Topic, TopicID: f.topic.ID, Partitions: []kmsg.FetchRequestTopicPartition{partition}}}
	return request
}

// run fetches until ctx ends or something fails.
func (f *idleFetchers) run(ctx context.Context, addr, zone string, partition int32) error {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	c := bareConn{conn: conn, in: bufio.NewReaderSize(conn, 512), formatter: kmsg.NewRequestFormatter(kmsg.FormatterClientID(clientID(zone)))}
	for request := f.fullRequest(partition); ; {
		response, err := c.fetch(request)
		switch {
		case errors.Is(err, kerr.FetchSessionIDNotFound) || errors.Is(err, kerr.InvalidFetchSessionEpoch):
			f.sessions.Add(-1)
			request = f.fullRequest(partition)
		case err != nil:
			return err
		case response.SessionID != 0:
			if request.SessionID == 0 {
				f.sessions.Add(1)
			}
			request.SessionID, request.SessionEpoch, request.Topics = response.SessionID, request.SessionEpoch+1, nil
		}
	}
}

// fetch fails on a response with an error code or with records.
func (c *bareConn) fetch(request *kmsg.FetchRequest) (*kmsg.FetchResponse, error) {
	response := &kmsg.FetchResponse{Version: request.Version}
	err := c.exchange(request, response)
	err = errors.Join(err, kerr.ErrorForCode(response.ErrorCode))
	for _, topic := range response.Topics {
		for _, partition := range topic.Partitions {
			if err = errors.Join(err, kerr.ErrorForCode(partition.ErrorCode)); len(partition.RecordBatches) > 0 {
				err = errors.Join(err, errors.New("records in an empty partition"))
			}
		}
	}
	return response, err
}
