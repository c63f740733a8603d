package action

import (
	"context"
	"fmt"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/admin/kafkaclient"
	"github.com/cpnode/cpnode/ops"
)

// resending identifies the record to resend. The node reads the record itself, because the web UI has only the beginning of a large record.
type resending struct {
	kafkaclient.Location
	// To, ToPartition, Original and Copy are as in kafkaclient.ResendOptions.
	To          string `json:"to"`
	ToPartition *int32 `json:"to_partition"`
	Original    bool   `json:"original"`
	Copy        bool   `json:"copy"`
}

// resend plans to write a copy of an existing record to a topic, and to record the copy in the audit log.
func resend(ctx context.Context, s *session, in *resending) (*plan, error) {
	kafka, err := s.kafka(ctx)
	if err != nil {
		return nil, err
	}
	r, err := kafka.PlanResend(ctx, kafkaclient.ResendOptions{
		Location: in.Location, To: in.To, ToPartition: in.ToPartition, Original: in.Original, Copy: in.Copy,
	})
	if err != nil {
		return nil, err
	}
	p := render(&r.Review, r.Question())
	p.Table = append([][]string{{"Part", "Content"}}, r.Preview()...)
	p.facts = append(p.facts, r.Source, r.To, p.Warnings, r.Record.Timestamp.UnixMilli())
	p.apply = func(ctx context.Context) (string, error) {
		if err := kafka.ApplyResend(ctx, r, deliveryTimeout); err != nil {
			return "", err
		}
		s.config.Audit(s.user, access.AuditEvent{
			Kind: access.AuditChange, Action: "ui-resend", Resource: fmt.Sprintf("%s %q", ops.ResourceTopic, r.To.Topic),
			Details: fmt.Sprintf("topic %q, partition %d, offset %d, from topic %q, partition %d, offset %d",
				r.To.Topic, r.To.Partition, r.To.Offset, r.Source.Topic, r.Source.Partition, r.Source.Offset),
			Outcome: access.AuditOK,
		})
		return fmt.Sprintf("The record was resent to partition %d of %s, at offset %d.", r.To.Partition, r.To.Topic, r.To.Offset), nil
	}
	return p, nil
}
