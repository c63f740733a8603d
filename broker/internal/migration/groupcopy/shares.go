package groupcopy

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ServesShares reports whether the source has the requests for the start offsets of share groups, as Kafka 4.1 does.
func (c *Copier) ServesShares(ctx context.Context) (bool, error) {
	r, err := c.connect(ctx)
	if err != nil {
		return false, err
	}
	return r.servesShares(ctx)
}

func (r *reader) servesShares(ctx context.Context) (bool, error) {
	versions, err := versionsOf(ctx, r.client)
	return err == nil && versions.HasKey(kmsg.DescribeShareGroupOffsets.Int16()), err
}

func (r *reader) asksShares(ctx context.Context, groups map[string]*Group) (bool, error) {
	if len(groups) == 0 {
		return false, nil
	}
	return r.servesShares(ctx)
}

func (r *reader) countShareMembers(ctx context.Context, groups map[string]*Group) error {
	if asks, err := r.asksShares(ctx, groups); !asks {
		return err
	}
	count := memberCount{groups: groups}
	request := &kmsg.ShareGroupDescribeRequest{GroupIDs: slices.Collect(maps.Keys(groups))}
	err := eachResponse(ctx, r, request, func(_ int32, response *kmsg.ShareGroupDescribeResponse) error {
		for _, g := range response.Groups {
			count.add(g.GroupID, g.ErrorCode, len(g.Members))
			for _, m := range g.Members {
				if asked := groups[g.GroupID]; asked != nil {
					asked.addTopics(m.SubscribedTopicNames...)
				}
			}
		}
		return nil
	})
	return cmp.Or(err, count.err)
}

// fetchStarts is fetchCommitted for share groups.
func (r *reader) fetchStarts(ctx context.Context, unanswered map[string]*Group) error {
	if asks, err := r.asksShares(ctx, unanswered); !asks {
		return err
	}
	request := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
	for id := range unanswered {
		request.Groups = append(request.Groups, kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: id})
	}
	err := eachResponse(ctx, r, request, func(_ int32, response *kmsg.DescribeShareGroupOffsetsResponse) (err error) {
		for i := range response.Groups {
			if g := unanswered[response.Groups[i].GroupID]; g != nil {
				delete(unanswered, g.ID)
				err = cmp.Or(err, g.takeStarts(&response.Groups[i]))
			}
		}
		return err
	})
	for _, g := range unanswered {
		g.Denied = err == nil
	}
	return err
}

// takeStarts fails for a partition with an error: without its start offset, the group would begin at the end here.
func (g *Group) takeStarts(response *kmsg.DescribeShareGroupOffsetsResponseGroup) error {
	err := g.check(response.ErrorCode)
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			switch p.ErrorCode {
			case 0:
				if p.StartOffset >= 0 && p.Partition >= 0 {
					g.offsets = append(g.offsets, offset{topic: t.Topic, partition: p.Partition, offset: p.StartOffset})
				}
			case kerr.UnknownTopicOrPartition.Code, kerr.TopicAuthorizationFailed.Code: // no copy has such a source
			default:
				err = fmt.Errorf("share group %q: %w", g.ID, kerr.ErrorForCode(p.ErrorCode))
			}
		}
		g.addTopics(t.Topic)
	}
	return err
}
