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
	"strconv"
	"strings"
	"time"

	"github.com/cpnode/cpnode/api/internal/protocol"
	"github.com/cpnode/cpnode/api/wire"
	"github.com/cpnode/cpnode/ops"
)

const (
	// offerTimeout bounds the wait for any offer. offerGrace bounds the wait for better ones after the first.
	offerTimeout, offerGrace = 3 * time.Second, 150 * time.Millisecond
)

// offer is the response of one endpoint to the question whether its node can feed this Remote.
type offer struct {
	feedOffer
	endpoint int
	err      error
}

// chooseNode asks all endpoints at once, and picks one of the nodes with the lowest cost. It picks at random, so that brokers that
// start together spread over the nodes.
func (r *Remote) chooseNode(ctx context.Context) (offer, error) {
	var good []offer
	var errs []error
	for _, o := range r.collectOffers(ctx) {
		if o.err == nil {
			good = append(good, o)
		} else {
			errs = append(errs, o.err)
		}
	}
	mayBeOwnCluster := func(err error) bool { return !errors.Is(err, errOtherCluster) }
	r.clusterReplaced.Store(len(good) == 0 && !slices.ContainsFunc(errs, mayBeOwnCluster))
	if len(good) == 0 {
		return offer{}, slices.MinFunc(errs, func(a, b error) int { return cmp.Compare(rankOf(a), rankOf(b)) })
	}
	if i := slices.IndexFunc(good, func(o offer) bool { return o.ClusterID != good[0].ClusterID }); i >= 0 {
		all := r.client.config.Endpoints
		return offer{}, fmt.Errorf("the endpoints belong to different clusters: %s belongs to %s, and %s to "+
			"%s; list the nodes of one cluster",
			all[good[0].endpoint], good[0].ClusterID, all[good[i].endpoint], good[i].ClusterID)
	}
	rand.Shuffle(len(good), func(i, j int) { good[i], good[j] = good[j], good[i] })
	return slices.MinFunc(good, func(a, b offer) int { return cmp.Compare(r.costOf(a), r.costOf(b)) }), nil
}

// costOf ranks a node; lower is better. Another zone weighs more than being the leader: inline records that cross zones are billed,
// whereas the leader only gets some more reads.
func (r *Remote) costOf(o offer) (cost int) {
	if o.Leads {
		cost++
	}
	if r.config.Rack != "" && o.Rack != r.config.Rack {
		cost += 2
	}
	return cost
}

// collectOffers asks all endpoints at once. It returns at least one result, which may be an error.
func (r *Remote) collectOffers(ctx context.Context) (offers []offer) {
	ctx, cancel := context.WithTimeout(ctx, offerTimeout)
	defer cancel()
	endpoints := len(r.client.config.Endpoints)
	results := make(chan offer, endpoints)
	for endpoint := range endpoints {
		go func() {
			o := offer{endpoint: endpoint}
			o.feedOffer, o.err = r.requestOffer(ctx, endpoint)
			results <- o
		}()
	}
	var grace <-chan time.Time
	for len(offers) < endpoints {
		select {
		case o := <-results:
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

// requestOffer returns an endpoint's description of itself, by which a broker chooses the node that feeds it. It returns an error if
// the cluster's feature level is too low for this release.
func (r *Remote) requestOffer(ctx context.Context, endpoint int) (o feedOffer, err error) {
	resp, err := r.requestFeed(ctx, endpoint, http.MethodGet, "", nil)
	if err != nil {
		return o, err
	}
	defer resp.Body.Close()
	if err := json.NewDecoder(io.LimitReader(resp.Body, maxErrorBodyBytes)).Decode(&o); err != nil || o.ClusterID == "" {
		return o, fmt.Errorf("%w: the response of %s cannot be read", errUnreachable, resp.Request.URL.Host)
	}
	if o.FeatureLevel < ops.PreviousFeatureLevel {
		return o, fmt.Errorf("%w: the cluster is at feature level %d, and this release requires level %d; run cpnode cluster upgrade",
			errTooOld, o.FeatureLevel, ops.PreviousFeatureLevel)
	}
	return o, nil
}

// The reasons for which a node does not feed a Remote, besides errOtherCluster and errTooOld.
var (
	errCredentials = errors.New("the control plane rejects this broker's credentials")
	errPermission  = errors.New("this broker lacks a permission")
	errNotReady    = errors.New("the control plane is not ready")
	errUnreachable = errors.New("the control plane is unreachable")
)

// problems are ordered by how useful they are to an operator. If the endpoints fail in different ways, the first is reported.
var problems = []error{errCredentials, errPermission, errTooOld, errOtherCluster,
	errNotReady, ErrClientCertificate, ErrNodeCertificate, ErrScheme, errUnreachable}

// rankOf returns the position of an error in problems, or -1.
func rankOf(err error) int {
	return slices.IndexFunc(problems, func(problem error) bool { return errors.Is(err, problem) })
}

// requestFeed sends a request to the feed's path. It returns a response with status 200, or an error for the operator that wraps one of
// the problems.
func (r *Remote) requestFeed(ctx context.Context, endpoint int, method, query string, body io.Reader) (*http.Response, error) {
	c := r.client
	req, err := http.NewRequestWithContext(ctx, method, strings.TrimRight(c.config.Endpoints[endpoint], "/")+protocol.FeedPath, body)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errUnreachable, err)
	}
	req.URL.RawQuery = query
	// If the connection were to be reused, the server would wait for the end of the endless body before it sent a rejection.
	req.Close = body != nil
	c.addCredentials(req)
	req.Header.Set(protocol.HeaderFeatureLevel, strconv.Itoa(ops.FeatureLevel))
	c.pin.addClusterID(req)
	resp, err := c.roundTrip(req)
	if err != nil {
		c.noteNoResponse(ctx, endpoint)
		return nil, fmt.Errorf("%w: %w; check the endpoints, and that the nodes are running", errUnreachable, err)
	}
	if err = c.pin.checkResponse(resp, endpoint); err == nil {
		err = feedError(resp)
	} else if rankOf(err) < 0 {
		err = fmt.Errorf("%w: %w", errNotReady, err)
	}
	if err != nil {
		resp.Body.Close()
		return nil, err
	}
	c.route.recordResponse(endpoint, resp.Header.Get(protocol.HeaderNode), resp.Header.Get(protocol.HeaderLeader))
	return resp, nil
}

// feedError returns nil for a node's response with status 200, and otherwise an error that wraps one of the problems.
func feedError(resp *http.Response) error {
	host := resp.Request.URL.Host
	if resp.Header.Get(protocol.HeaderNode) == "" {
		return fmt.Errorf("%w: status %d from %s, which is not a control plane node; check the endpoints",
			errUnreachable, resp.StatusCode, host)
	}
	if resp.StatusCode == http.StatusOK {
		return nil
	}
	// A body that is read only in part fails to decode below.
	text, _ := io.ReadAll(io.LimitReader(resp.Body, maxErrorBodyBytes))
	rejection, ok := protocol.DecodeError(wire.JSON, text)
	switch {
	case !ok:
		return fmt.Errorf("%w: status %d from %s", errNotReady, resp.StatusCode, host)
	case rejection.Code == ops.Unauthenticated:
		return fmt.Errorf("%w: %s: %s; give the broker a valid token or client certificate", errCredentials, host, rejection.Message)
	case rejection.Code == ops.Unauthorized:
		return fmt.Errorf("%w: %s; allow its principal ALTER and CLUSTER_ACTION on the cluster", errPermission, rejection.Message)
	}
	return fmt.Errorf("%w: %s: %s", errNotReady, host, rejection.Message)
}
