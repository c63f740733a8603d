package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/internal/net/loopback"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/objectstore/s3sim"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

// listRows is the length of the lists that figures.js pages through.
const listRows = 105

// figuresStage is the cluster of figures.js: three nodes on a bucket that can fail.
type figuresStage struct {
	*stage
	bucket *s3sim.Server
}

func newFiguresStage(binary, dir string) *figuresStage {
	bucket := must.Get(s3sim.Start(s3sim.Config{}))
	s3 := bucket.S3Config()
	secret := filepath.Join(dir, "secret")
	must.Do(os.WriteFile(secret, []byte(s3.SecretKey), 0o600))
	c := must.Get(localcluster.New(binary, dir, "n1", "n2", "n3"))
	c.Flags = append(c.Flags, "--object.store.url", "s3://"+s3.Bucket+"/prod?region="+s3.Region+"&endpoint="+s3.Endpoint,
		"--object.store.access.key", s3.AccessKey, "--object.store.secret.key.file", secret,
		"--clock.settle.ms", "0", "--group.initial.rebalance.delay.ms", "0")
	for _, n := range c.Nodes {
		n.Flags = append(n.Flags, "--schema.registry.addr", "127.0.0.1:0")
		n.KafkaAddr = must.Get(loopback.FreeAddr())
	}
	return &figuresStage{&stage{cluster: c, binary: binary, dir: dir, clients: clients{brokers: c.KafkaAddrs()}}, bucket}
}

func (s *figuresStage) close() {
	s.stage.close()
	must.Do(s.bucket.Close())
}

func (s *figuresStage) act(ctx context.Context, cue, argument string) any {
	switch cue {
	case "password":
		s.clients.password = argument
	case "long-lists":
		s.createLongLists(ctx)
	case "reject":
		s.rejectAll(ctx, strings.Fields(argument))
	case "fail-bucket":
		s.bucket.SetHook(func(s3sim.Request) s3sim.Fault { return s3sim.Fault{Status: http.StatusServiceUnavailable} })
	case "lose-objects":
		return s.loseObjects(ctx)
	case "restore-bucket":
		s.bucket.SetHook(nil)
	default:
		return s.stage.act(ctx, cue, argument)
	}
	return nil
}

// createLongLists creates listRows topics, groups and topics in the trash, and a topic with as many partitions.
func (s *figuresStage) createLongLists(ctx context.Context) {
	admin := kadm.NewClient(s.clients.connect())
	var live, trashed []string
	for i := range listRows {
		live = append(live, fmt.Sprintf("Orders-%03d", i))
		trashed = append(trashed, fmt.Sprintf("retired-%03d", i))
	}
	must.Do(must.Get(admin.CreateTopics(ctx, 1, -1, nil, append(live, trashed...)...)).Error())
	must.Do(must.Get(admin.DeleteTopics(ctx, trashed...)).Error())
	must.Get(admin.CreateTopic(ctx, listRows, -1, nil, "wide-orders"))
	var offsets kadm.Offsets
	offsets.AddOffset("wide-orders", 0, 0, -1)
	for i := range listRows {
		must.Do(admin.CommitAllOffsets(ctx, fmt.Sprintf("Reader-%03d", i), offsets))
	}
}

// rejectAll has each share group reject the six records of the topic jobs.
func (s *figuresStage) rejectAll(ctx context.Context, groups []string) {
	const jobs = 6
	ctx, cancel := context.WithTimeout(ctx, localcluster.Patience)
	defer cancel()
	var rejecting sync.WaitGroup
	errs := make([]error, len(groups))
	for i, group := range groups {
		worker := s.clients.connect(kgo.ShareGroup(group), kgo.ConsumeTopics("jobs"))
		rejecting.Go(func() {
			for rejected := 0; rejected < jobs && ctx.Err() == nil; {
				for _, record := range worker.PollFetches(ctx).Records() {
					record.Ack(kgo.AckReject)
					rejected++
				}
			}
			errs[i] = worker.FlushAcks(ctx)
		})
	}
	rejecting.Wait()
	must.Do(errors.Join(errs...))
}

// loseObjects makes the objects with records seem to be missing, and returns their keys.
func (s *figuresStage) loseObjects(ctx context.Context) (keys []string) {
	objects := must.Get(objectstore.Open(ctx, objectstore.Config{Type: objectstore.TypeS3, S3: s.bucket.S3Config(), Prefix: "prod/"}))
	defer func() { must.Do(objects.Close()) }()
	must.Do(objects.List(ctx, "", "", func(object objectstore.Object) bool {
		if !strings.HasPrefix(object.Key, "cpnode-") {
			keys = append(keys, object.Key)
		}
		return true
	}))
	s.bucket.SetHook(func(r s3sim.Request) s3sim.Fault {
		if r.Method == http.MethodGet && slices.Contains(keys, strings.TrimPrefix(r.Key, "prod/")) {
			return s3sim.Fault{Status: http.StatusNotFound}
		}
		return s3sim.Fault{}
	})
	return keys
}
