package clientconn

import (
	"context"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/broker/internal/buffers"
	"github.com/cpnode/cpnode/broker/internal/memory"
	"github.com/cpnode/cpnode/broker/internal/shape"
)

// API is what a connection must know of a kind of request before it decodes one.
type API struct {
	MinVersion, MaxVersion int16
	// BeforeLogin is true for the requests that are served to a client that has not logged in.
	BeforeLogin bool
}

// Request is a decoded request with its sender.
type Request struct {
	Body     kmsg.Request
	ClientID string
	// Size is the number of bytes that the request had on the wire.
	Size int
	// User is nil without access control, and for a request that precedes the login. Guard authorizes the user's requests; if
	// it is nil, the client may do everything.
	User  *access.Identity
	Guard *access.Guard
	// Lease is the request's memory, which is released after the response. The handler may grow it, but its Reply must not.
	Lease *memory.Lease
	// Frame has the bytes that Body refers to. A handler that is certain to have kept none of them may release it.
	Frame *buffers.Buffer
}

// requestHeaderBytes covers the API key, the version and the correlation ID.
const requestHeaderBytes = 8

// dispatch decodes the request in a frame, and passes it to the handler. An error ends the connection.
func (c *Conn) dispatch(ctx context.Context, frame *buffers.Buffer, lease *memory.Lease) (*pendingResponse, error) {
	if c.login.bareTokens {
		return c.login.handleBareToken(ctx, frame.Bytes())
	}
	header := kbin.Reader{Src: frame.Bytes()}
	received := time.Now()
	key := header.Int16()
	version := header.Int16()
	correlationID := header.Int32()
	api, ok := c.handler.LookupAPI(key)
	if !ok {
		return nil, protocolErrorf("unsupported API key %d (%s)", key, kmsg.NameForKey(key))
	}
	user, err := c.login.admit(kmsg.Key(key), api)
	if err != nil {
		return nil, err
	}
	body := kmsg.RequestForKey(key)
	pending := &pendingResponse{request: body, correlationID: correlationID, received: received}
	if version < api.MinVersion || version > api.MaxVersion {
		if kmsg.Key(key) != kmsg.ApiVersions {
			return nil, protocolErrorf("unsupported version %d of %s; supported versions are %d to %d",
				version, kmsg.NameForKey(key), api.MinVersion, api.MaxVersion)
		}
		body.SetVersion(0) // every client can read a response in version 0
		pending.Reply = readyReply(unsupportedAPIVersions(api))
		return pending, nil
	}
	body.SetVersion(version)
	if kmsg.Key(key) == kmsg.ApiVersions && c.login.isUnderWay() {
		c.login.failed = true
		pending.Reply = readyReply(&kmsg.ApiVersionsResponse{ErrorCode: kerr.IllegalSaslState.Code})
		return pending, nil
	}
	clientID := readClientID(&header, body.IsFlexible())
	if !header.Ok() {
		return nil, protocolErrorf("truncated %s request header", kmsg.NameForKey(key))
	}
	if err := decode(ctx, body, header.Src, lease); err != nil {
		return nil, err
	}
	if !c.handler.Admit(body) {
		c.Reset()
		return nil, net.ErrClosed
	}
	if c.drops(body) { // after Admit, which may have disconnected in order to drop this very request
		return pending, nil
	}
	if lacksResponse(body) {
		if !c.unacknowledged.Swap(true) {
			c.disconnectIfFinishing()
		}
		defer c.renewFinishDeadline()
	}
	if !isOpening(body) {
		c.hasPurpose.Store(true)
	}
	pending.Reply = c.handler.Handle(ctx, Request{
		Body:     body,
		ClientID: clientID,
		Size:     frameSizeBytes + len(frame.Bytes()),
		User:     user,
		Guard:    c.login.Guard,
		Lease:    lease,
		Frame:    frame,
	})
	return pending, nil
}

// readClientID reads the rest of a request header, and skips its tagged fields. A null client ID is returned as "".
func readClientID(header *kbin.Reader, isFlexible bool) string {
	clientID := header.NullableString()
	if isFlexible {
		for n := header.Uvarint(); n > 0 && header.Ok(); n-- {
			header.Uvarint()
			header.Span(int(header.Uvarint()))
		}
	}
	if clientID == nil {
		return ""
	}
	return *clientID
}

// unsupportedAPIVersions returns the response to an unknown version of ApiVersions. The client retries with one that it lists.
func unsupportedAPIVersions(api API) *kmsg.ApiVersionsResponse {
	response := kmsg.NewPtrApiVersionsResponse()
	response.ErrorCode = kerr.UnsupportedVersion.Code
	response.ApiKeys = []kmsg.ApiVersionsResponseApiKey{
		{ApiKey: int16(kmsg.ApiVersions), MinVersion: api.MinVersion, MaxVersion: api.MaxVersion},
	}
	return response
}

// lacksResponse reports whether a request is a Produce with acks=0, the only one without a response.
func lacksResponse(request kmsg.Request) bool {
	produce, ok := request.(*kmsg.ProduceRequest)
	return ok && produce.Acks == 0
}

// isOpening reports whether a request is one of those with which any client may begin a connection.
func isOpening(request kmsg.Request) bool {
	switch request.(type) {
	case *kmsg.ApiVersionsRequest, *kmsg.SASLHandshakeRequest, *kmsg.SASLAuthenticateRequest, *kmsg.MetadataRequest:
		return true
	}
	return false
}

// ElementBytes is about the memory that one topic, partition or other element of a request takes in all: decoded, in its
// handler, in the response, and encoded.
const ElementBytes = 256

// decode decodes the body of a request, once there is memory for it and for a response of as many elements. The elements are
// counted first, because a few bytes on the wire can declare millions of them.
func decode(ctx context.Context, request kmsg.Request, body []byte, lease *memory.Lease) error {
	size, err := shape.Measure(request, body)
	if err == nil {
		// A string counts twice: it is copied, and most are sent back.
		if err := lease.Grow(ctx, int64(1+size.Elements)*ElementBytes+2*int64(size.StringBytes)); err != nil {
			return err
		}
		err = request.ReadFrom(body)
	}
	if err != nil {
		return protocolErrorf("cannot decode %s request, version %d: %v", kmsg.NameForKey(request.Key()), request.GetVersion(), err)
	}
	return nil
}
