package broker

import (
	"context"
	"crypto/tls"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/cpnode/cpnode/ops"
)

// endpoint is where clients find one listener of a broker; zero where it has no such listener.
type endpoint struct {
	host string
	port int32
}

func endpointOf(addr string) endpoint {
	host, port, _ := net.SplitHostPort(addr) // it was checked, or is a listener's, or empty
	n, _ := strconv.ParseInt(port, 10, 32)
	return endpoint{host, int32(n)}
}

// membersFor is the brokers in service that have the kind of listener that a client came by, with its address.
func (b *Broker) membersFor(ctx context.Context, c *call) []member {
	all := b.members.list(ctx)
	if _, secure := c.conn.conn.(*tls.Conn); secure && b.config.TLSAdvertisedAddr != "" {
		for i := range all {
			all[i].endpoint = all[i].secure
		}
	}
	return slices.DeleteFunc(all, func(m member) bool { return m.endpoint == endpoint{} })
}

// endpoints are the plain ones of this broker.
func (m *members) endpoints() []string {
	if addr := m.addr(); addr != "" {
		return []string{addr}
	}
	return []string{}
}

// register leaves out the TLS address where the cluster cannot keep it yet, and then returns the request as untold. A
// broker without another address is not registered then: earlier releases would send their clients to nowhere.
func (m *members) register(ctx context.Context, r *ops.RegisterNodeBrokerRequest) (answer *ops.RegisterNodeBrokerResponse, untold *ops.RegisterNodeBrokerRequest, err error) {
	answer, err = m.plane.RegisterNodeBroker(ctx, r)
	if r.TLSEndpoint == "" || len(r.Endpoints) == 0 || !tooNew(err) {
		return answer, nil, err
	}
	plain := *r
	plain.TLSEndpoint = ""
	if answer, err = m.plane.RegisterNodeBroker(ctx, &plain); err == nil {
		m.logger.Warn("kafka: clients that come over TLS are told of no other broker until the feature level is raised: run cpnode cluster upgrade")
	}
	return answer, r, err
}

// tooNew is true also of what a leader of an earlier release says to a field that it does not know.
func tooNew(err error) bool {
	return ops.HasCode(err, ops.UnsupportedFeatureLevel, ops.InvalidRequest)
}

// tell tries to add the TLS address to this broker's registration, and says whether that was done.
func (m *members) tell(ctx context.Context, r *ops.RegisterNodeBrokerRequest, within time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	answer, err := m.plane.RegisterNodeBroker(ctx, r)
	return err == nil && answer.Error == ops.None
}
