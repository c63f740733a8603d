package broker

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// shareFetch acknowledges at once, and acquires records when the connection's earlier responses are sent.
func (b *Broker) shareFetch(ctx context.Context, c *call, r *kmsg.ShareFetchRequest) func() kmsg.Response {
	if denied := admitShareConsumer(c, r.GroupID); denied.code != 0 {
		return readyResponse(&kmsg.ShareFetchResponse{ErrorCode: denied.code, ErrorMessage: denied.message})
	}
	first := c.conn.shares == nil
	fetch := c.conn.shareConnection().Fetch(ctx, fetchClient{broker: b, call: c}, r)
	return func() kmsg.Response { return b.fetchWithinQuota(c, first, &r.MaxBytes, fetch) }
}

// admitShareConsumer returns zero if a client may fetch and acknowledge for a group.
func admitShareConsumer(c *call, groupID *string) itemStatus {
	if groupID != nil && !c.mayGroup(*groupID) {
		return itemStatus{groupDenied, c.denialMessage()}
	}
	return itemStatus{}
}
