package action

import (
	"context"
	"fmt"
	"strconv"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/admin/kafkaclient"
	"github.com/cpnode/cpnode/internal/base/words"
	"github.com/cpnode/cpnode/ops"
)

// resending identifies the record to resend. The node reads the record itself, because the web UI has only the beginning of a large record.
type resending struct {
	kafkaclient.Location
	// To, ToPartition and Original are as in kafkaclient.ResendOptions.
	To          string `json:"to"`
	ToPartition *int32 `json:"to_partition"`
	Original    bool   `json:"original"`
}

// resend plans to write a copy of an existing record to a topic, and to record the copy in the audit log.
func resend(ctx context.Context, s *session, in *resending) (*plan, error) {
	kafka, err := s.kafka(ctx)
	if err != nil {
		return nil, err
	}
	r, err := kafka.PlanResend(ctx, kafkaclient.ResendOptions{
		Location: in.Location, To: in.To, ToPartition: in.ToPartition, Original: in.Original,
	})
	if err != nil {
		return nil, err
	}
	partition := "by key"
	if r.To.Partition >= 0 {
		partition = strconv.Itoa(int(r.To.Partition))
	}
	p := &plan{facts: []any{r.From, r.To, r.Warnings, r.Record.Timestamp.UnixMilli()}}
	p.Question = r.Question()
	p.Warnings = r.Warnings
	p.Table = [][]string{
		{"Partition", "Key", "Value", "Headers"},
		{partition, sizeOrNull(r.Record.Key), sizeOrNull(r.Record.Value), strconv.Itoa(len(r.Record.Headers))},
	}
	p.apply = func(ctx context.Context) (string, error) {
		if err := kafka.ApplyResend(ctx, r, deliveryTimeout); err != nil {
			return "", err
		}
		s.config.Audit(s.user, access.AuditEvent{
			Kind: access.AuditChange, Action: "ui-resend", Resource: fmt.Sprintf("%s %q", ops.ResourceTopic, r.To.Topic),
			Details: fmt.Sprintf("topic %q, partition %d, offset %d, from topic %q, partition %d, offset %d",
				r.To.Topic, r.To.Partition, r.To.Offset, r.From.Topic, r.From.Partition, r.From.Offset),
			Outcome: access.AuditOK,
		})
		return fmt.Sprintf("The record was resent to partition %d of %s, at offset %d.", r.To.Partition, r.To.Topic, r.To.Offset), nil
	}
	return p, nil
}

func sizeOrNull(data []byte) string {
	if data == nil {
		return "null"
	}
	return words.Size(int64(len(data)))
}
