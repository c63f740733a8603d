package broker

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// shareAcknowledge responds when the acknowledgements are stored.
func (b *Broker) shareAcknowledge(ctx context.Context, c *call, r *kmsg.ShareAcknowledgeRequest) func() kmsg.Response {
	if denied := admitShareConsumer(c, r.GroupID); denied.code != 0 {
		return readyResponse(&kmsg.ShareAcknowledgeResponse{ErrorCode: denied.code, ErrorMessage: denied.message})
	}
	return c.conn.shareConnection().Acknowledge(ctx, fetchClient{broker: b, call: c}, r)
}
