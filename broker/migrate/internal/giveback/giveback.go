// Package giveback appends the records that were written after a switch to the source, and moves group offsets back there.
//
// A partition has one record batch in flight. Before that is sent, the state records its producer id, its sequence and the offsets
// that it covers. Whoever continues looks for the batch at the source, and otherwise sends the same offsets with the same sequence.
// The source accepts only one batch for a sequence, so a late request of a former raft leader adds nothing.
package giveback

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/internal/migration/source"
	"github.com/cpnode/cpnode/broker/internal/read"
	"github.com/cpnode/cpnode/broker/migrate/internal/records"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
)

const (
	partitionsAtOnce = 8
	// maxBatchBytes applies unless the source's limit is lower, or a single record is larger.
	maxBatchBytes = 1 << 20
	// fenceBytes is the max.message.bytes of a fenced topic.
	fenceBytes = 78
)

// Config names both sides.
type Config struct {
	Plane   *api.Embedded
	Objects objectstore.Store
	Source  *source.Source
}

// Run gives a reverting topic back, which must have neither a fence nor, if it is sealed, an open transaction.
// After an error it may be called again, with logs that were read since.
func Run(ctx context.Context, config Config, t *ops.TopicInfo, logs []ops.LogInfo, groups []Group) error {
	if !t.Migration.Unsealed() {
		if err := config.returnLogs(ctx, t, logs, offsetsOf(groups)); err != nil {
			return err
		}
	}
	for i := range groups {
		if err := config.ReturnGroup(ctx, t, &groups[i]); err != nil {
			return err
		}
	}
	return nil
}

// returnLogs appends the records, and translates the groups' offsets in place.
func (c Config) returnLogs(ctx context.Context, t *ops.TopicInfo, logs []ops.LogInfo, offsets map[int32][]*int64) error {
	limit, err := c.batchLimit(ctx, t.TopicName)
	if err != nil {
		return fmt.Errorf("topic %s: cannot read its size limit at the source: %w", t.TopicName, err)
	}
	objects := read.NewDirect(c.Objects)
	running, ctx := errgroup.WithContext(ctx)
	running.SetLimit(partitionsAtOnce)
	for _, l := range logs {
		running.Go(func() error {
			p := &partition{
				log: l, batchBytes: limit, source: records.NewRemote(c.Source, t, l.Partition),
				here: records.Local{Plane: c.Plane, Objects: objects, Log: ops.LogRef{TopicID: t.TopicID, Partition: l.Partition}},
			}
			if err := p.run(ctx, offsets[l.Partition]); err != nil {
				return fmt.Errorf("%s-%d: %w", t.TopicName, l.Partition, err)
			}
			return nil
		})
	}
	return running.Wait()
}

// batchLimit is asked for in advance. A rejected batch cannot be split, since an earlier attempt may have stored it.
func (c Config) batchLimit(ctx context.Context, topic string) (int, error) {
	response, err := c.request(ctx, &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic, ConfigNames: []string{"max.message.bytes", "segment.bytes"}},
	}})
	if err != nil {
		return 0, err
	}
	limit := maxBatchBytes
	for _, resource := range response.(*kmsg.DescribeConfigsResponse).Resources {
		if err := kerr.ErrorForCode(resource.ErrorCode); err != nil {
			return 0, err
		}
		for _, config := range resource.Configs {
			if config.Value == nil {
				continue
			}
			size, err := strconv.Atoi(*config.Value)
			if err != nil {
				return 0, fmt.Errorf("%s is not a number", config.Name)
			}
			limit = min(limit, size)
		}
	}
	if limit <= fenceBytes {
		return 0, errors.New("a broker still has the fence's max.message.bytes")
	}
	return limit, nil
}

func (c Config) request(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	ctx, cancel := context.WithTimeout(ctx, records.RequestTimeout)
	defer cancel()
	client, err := c.Source.Client()
	if err != nil {
		return nil, err
	}
	return client.Request(ctx, request)
}
