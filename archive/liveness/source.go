package liveness

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/raftnode/peer"
)

// SourceTimeout is how long a failover waits for the source, which may be the bucket that has failed.
const SourceTimeout = 10 * time.Second

// Source is the store that a mirror has copied from, on which the old cluster may still run.
type Source struct {
	// Objects is nil if the source cannot be used, and Problem is then the reason.
	Objects objectstore.Store
	Problem error
	cluster string
	close   func() error
}

// CheckSource returns a *RunningError if the cluster of a mirror's copy responds through the source that the copy records. A source that
// cannot be used is no error, because that is the usual reason for a failover. own is the configuration of the copy's store. The caller
// must close the result.
func CheckSource(
	ctx context.Context, own objectstore.Config, copied *archive.Summary, options peer.Options, onWait func(time.Duration),
) (*Source, error) {
	s := OpenSource(ctx, own, copied)
	if s.Problem != nil {
		return s, ctx.Err()
	}
	bounded, cancel := context.WithTimeout(ctx, SourceTimeout)
	defer cancel()
	check, err := For(bounded, s.Objects, s.cluster, options)
	if err == nil {
		onWait(check.RollCall)
		err = check.Run(ctx)
	}
	if _, isRunning := errors.AsType[*RunningError](err); isRunning {
		return s, err
	}
	if err != nil { // the cluster may be running, so End must not be tried
		s.Objects, s.Problem = nil, err
	}
	return s, ctx.Err()
}

// OpenSource is like CheckSource, but does not look for a running cluster.
func OpenSource(ctx context.Context, own objectstore.Config, copied *archive.Summary) *Source {
	s := &Source{cluster: copied.ClusterID, close: func() error { return nil }}
	config, err := sourceConfig(own, copied.Copy.Source)
	if err != nil {
		s.Problem = err
		return s
	}
	objects := objectstore.NewLazy(func(ctx context.Context) (objectstore.Store, error) { return objectstore.Open(ctx, config) })
	s.close = objects.Close
	ctx, cancel := context.WithTimeout(ctx, SourceTimeout)
	defer cancel()
	if s.Problem = objects.Ready(ctx); s.Problem == nil {
		s.Objects = objects
	}
	return s
}

// sourceConfig returns the configuration of the store at location. The store gets the copy's keys if both are of the same type, and
// otherwise the credentials of the environment.
func sourceConfig(own objectstore.Config, location string) (objectstore.Config, error) {
	if location == "" {
		return objectstore.Config{}, errors.New("the copy does not record its source")
	}
	own, _ = own.Resolve() // it is validated
	source := objectstore.Config{URL: location}
	resolved, err := source.Resolve()
	if err != nil {
		return source, fmt.Errorf("the source that the copy records: %w", err)
	}
	// The location is only data from the copy. S3 signs its requests, but the other services would send a bearer token to the endpoint.
	hasOtherEndpoint := resolved.S3.Endpoint != "" && resolved.S3.Endpoint != own.S3.Endpoint
	if hasOtherEndpoint && resolved.Type != objectstore.TypeS3 {
		return source, fmt.Errorf("the source %s has another endpoint than the copy", location)
	}
	isSameAccount := resolved.S3.AccessKey == "" || resolved.S3.AccessKey == own.S3.AccessKey // only Azure has the account in a location
	if resolved.Type == own.Type && isSameAccount {
		source.S3.AccessKey, source.S3.SecretKey = own.S3.AccessKey, own.S3.SecretKey
	}
	return source, nil
}

// End permanently ends the old cluster through the source. by is the ID of the new cluster.
func (s *Source) End(ctx context.Context, by string) error {
	if s.Problem != nil {
		return s.Problem
	}
	ctx, cancel := context.WithTimeout(ctx, SourceTimeout)
	defer cancel()
	return archive.End(ctx, s.Objects, s.cluster, by)
}

// Close releases the connections to the source.
func (s *Source) Close() { _ = s.close() } // every put was confirmed
