package api

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/cpnode/cpnode/api/internal/protocol"
	"github.com/cpnode/cpnode/api/wire"
	"github.com/cpnode/cpnode/ops"
)

const (
	// offerTimeout bounds the wait for any offer, and offerGrace that for better ones after the first.
	offerTimeout, offerGrace = 3 * time.Second, 150 * time.Millisecond
)

// offer is what an endpoint has answered.
type offer struct {
	feedOffer
	endpoint int
	err      error
}

// choose asks all endpoints at once, and takes any of the nodes with the lowest cost: brokers that start together spread
// over them.
func (r *Remote) choose(ctx context.Context) (offer, error) {
	var good []offer
	var errs []error
	for _, o := range r.collectOffers(ctx) {
		if o.err == nil {
			good = append(good, o)
		} else {
			errs = append(errs, o.err)
		}
	}
	if len(good) == 0 {
		return offer{}, slices.MinFunc(errs, func(a, b error) int { return cmp.Compare(rankOf(a), rankOf(b)) })
	}
	if i := slices.IndexFunc(good, func(o offer) bool { return o.ClusterID != good[0].ClusterID }); i >= 0 {
		all := r.client.config.Endpoints
		return offer{}, fmt.Errorf("the endpoints are of different clusters: %s belongs to %s, and %s to %s; list the nodes of one cluster",
			all[good[0].endpoint], good[0].ClusterID, all[good[i].endpoint], good[i].ClusterID)
	}
	rand.Shuffle(len(good), func(i, j int) { good[i], good[j] = good[j], good[i] })
	return slices.MinFunc(good, func(a, b offer) int { return cmp.Compare(r.costOf(a), r.costOf(b)) }), nil
}

// costOf puts the zone first: inline records from another one are billed, while the leader only takes its share of the reads.
func (r *Remote) costOf(o offer) (cost int) {
	if o.Leads {
		cost++
	}
	if r.config.Rack != "" && o.Rack != r.config.Rack {
		cost += 2
	}
	return cost
}

// collectOffers returns at least one.
func (r *Remote) collectOffers(ctx context.Context) (offers []offer) {
	ctx, cancel := context.WithTimeout(ctx, offerTimeout)
	defer cancel()
	endpoints := len(r.client.config.Endpoints)
	answers := make(chan offer, endpoints)
	for endpoint := range endpoints {
		go func() {
			o := offer{endpoint: endpoint}
			o.feedOffer, o.err = r.askOffer(ctx, endpoint)
			answers <- o
		}()
	}
	var grace <-chan time.Time
	for len(offers) < endpoints {
		select {
		case o := <-answers:
			offers = append(offers, o)
			if o.err == nil && grace == nil {
				grace = time.After(offerGrace)
			}
		case <-grace:
			return offers
		}
	}
	return offers
}

func (r *Remote) askOffer(ctx context.Context, endpoint int) (o feedOffer, err error) {
	resp, err := r.requestFeed(ctx, endpoint, http.MethodGet, "", nil)
	if err != nil {
		return o, err
	}
	defer resp.Body.Close()
	if err := json.NewDecoder(io.LimitReader(resp.Body, maxRefusalBytes)).Decode(&o); err != nil || o.ClusterID == "" {
		return o, fmt.Errorf("%w: the response of %s cannot be read", errUnreachable, resp.Request.URL.Host)
	}
	if o.FeatureLevel < feedLevel {
		return o, fmt.Errorf("%w: the cluster is at feature level %d, and brokers without disks require %d; run cpnode cluster upgrade",
			errTooOld, o.FeatureLevel, feedLevel)
	}
	return o, nil
}

// Why a node does not feed a Remote, beside errOtherCluster and errTooOld.
var (
	errCredentials = errors.New("the control plane rejects this broker's credentials")
	errPermission  = errors.New("this broker lacks a permission")
	errNotReady    = errors.New("the control plane is not ready")
	errUnreachable = errors.New("the control plane is unreachable")
)

// problems are in the order of how much they say, where endpoints differ.
var problems = []error{errCredentials, errPermission, errTooOld, errOtherCluster,
	errNotReady, ErrClientCertificate, ErrNodeCertificate, ErrScheme, errUnreachable}

func rankOf(err error) int {
	return slices.IndexFunc(problems, func(problem error) bool { return errors.Is(err, problem) })
}

// requestFeed returns a response of status 200, or an error for the operator that is one of the problems.
func (r *Remote) requestFeed(ctx context.Context, endpoint int, method, query string, body io.Reader) (*http.Response, error) {
	c := r.client
	req, err := http.NewRequestWithContext(ctx, method, strings.TrimRight(c.config.Endpoints[endpoint], "/")+protocol.FeedPath, body)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errUnreachable, err)
	}
	// or a refusal would wait for the end of the body
	req.URL.RawQuery = query
	req.Close = body != nil
	c.addCredentials(req)
	c.pin.mark(req)
	resp, err := c.roundTrip(req)
	if err != nil {
		c.lost(ctx, endpoint)
		return nil, fmt.Errorf("%w: %w; check the endpoints, and that the nodes are running", errUnreachable, err)
	}
	if err = c.pin.check(resp, endpoint); err == nil {
		err = feedRefusal(resp)
	} else if rankOf(err) < 0 {
		err = fmt.Errorf("%w: %w", errNotReady, err)
	}
	if err != nil {
		resp.Body.Close()
		return nil, err
	}
	c.route.learn(endpoint, resp.Header.Get(protocol.HeaderNode), resp.Header.Get(protocol.HeaderLeader))
	return resp, nil
}

// feedRefusal is nil for a node's answer of status 200.
func feedRefusal(resp *http.Response) error {
	host := resp.Request.URL.Host
	if resp.Header.Get(protocol.HeaderNode) == "" {
		return fmt.Errorf("%w: status %d from %s, which is not a cpnode server; check the endpoints", errUnreachable, resp.StatusCode, host)
	}
	if resp.StatusCode == http.StatusOK {
		return nil
	}
	text, _ := io.ReadAll(io.LimitReader(resp.Body, maxRefusalBytes)) // a part does not decode
	refusal, ok := protocol.DecodeError(wire.JSON, text)
	switch {
	case !ok:
		return fmt.Errorf("%w: status %d from %s", errNotReady, resp.StatusCode, host)
	case refusal.Code == ops.UnknownOperation:
		return tooOldNode(host)
	case refusal.Code == ops.Unauthenticated:
		return fmt.Errorf("%w: %s: %s; give the broker a valid token or client certificate", errCredentials, host, refusal.Message)
	case refusal.Code == ops.Unauthorized:
		return fmt.Errorf("%w: %s; allow its principal ALTER and CLUSTER_ACTION on the cluster", errPermission, refusal.Message)
	}
	return fmt.Errorf("%w: %s: %s", errNotReady, host, refusal.Message)
}
