//go:build stores

package objectstore_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"
	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/objectstore"
	_ "github.com/cpnode/cpnode/objectstore/azure"
	_ "github.com/cpnode/cpnode/objectstore/gcs"
)

// emulator is a server that test/e2e/stores/run starts.
type emulator struct {
	url    string // a format, which takes a bucket and an optional prefix
	create func(ctx context.Context, bucket string) error
}

var emulators = map[string]emulator{
	"minio":           s3Emulator("minio"),
	"garage":          s3Emulator("garage"),
	"ceph":            s3Emulator("ceph"),
	"seaweedfs":       s3Emulator("seaweedfs"),
	"azurite":         {"azblob://%s?endpoint=" + os.Getenv("STORES_AZURE"), createAzure},
	"fake-gcs-server": {"gs://%s", createGCS},
}

func init() {
	if os.Getenv("STORES_DIR") == "" {
		panic("these tests need the emulators: run make stores")
	}
	for name := range emulators {
		stores[name] = func(t *testing.T) objectstore.Store { return openURL(t, newBucket(t, name, "")) }
	}
}

func endpointOf(server string) string { return os.Getenv("STORES_" + strings.ToUpper(server)) }

func regionOf(server string) string {
	if server == "garage" {
		return "garage"
	}
	return "us-east-1"
}

func s3Client(server string) (*minio.Client, error) {
	options := &minio.Options{Creds: credentials.NewEnvAWS(), Region: regionOf(server)}
	return minio.New(strings.TrimPrefix(endpointOf(server), "http://"), options)
}

func s3Emulator(server string) emulator {
	create := func(ctx context.Context, bucket string) error {
		client, err := s3Client(server)
		if err != nil {
			return err
		}
		return client.MakeBucket(ctx, bucket, minio.MakeBucketOptions{})
	}
	return emulator{"s3://%s?endpoint=" + endpointOf(server) + "&region=" + regionOf(server), create}
}

func createAzure(ctx context.Context, bucket string) error {
	key, err := container.NewSharedKeyCredential(os.Getenv("AZURE_STORAGE_ACCOUNT"), os.Getenv("AZURE_STORAGE_KEY"))
	if err != nil {
		return err
	}
	client, err := container.NewClientWithSharedKeyCredential(os.Getenv("STORES_AZURE")+"/"+bucket, key, nil)
	if err == nil {
		_, err = client.Create(ctx, nil)
	}
	return err
}

func createGCS(_ context.Context, bucket string) error {
	response, err := http.Post("http://"+os.Getenv("STORAGE_EMULATOR_HOST")+"/storage/v1/b", "application/json", strings.NewReader(`{"name":"`+bucket+`"}`))
	if err != nil {
		return err
	}
	return response.Body.Close()
}

// newBucket waits for an emulator to start, and returns the URL of a new bucket.
func newBucket(t *testing.T, emulator, path string) string {
	bucket := strings.ToLower(rand.Text())
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		assert.NoError(c, emulators[emulator].create(t.Context(), bucket))
	}, 2*time.Minute, 200*time.Millisecond)
	return fmt.Sprintf(emulators[emulator].url, bucket+path)
}

func openURL(t *testing.T, url string) objectstore.Store {
	s, err := objectstore.Open(t.Context(), objectstore.Config{URL: url})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	return s
}

func TestStoresNameAMissingBucket(t *testing.T) {
	for name, emulator := range emulators {
		newBucket(t, name, "")
		_, err := objectstore.Open(t.Context(), objectstore.Config{URL: fmt.Sprintf(emulator.url, "missing")})
		require.Equal(t, objectstore.CauseNoBucket, objectstore.CauseOf(err), "%s: %v", name, err)
	}
}

// TestServe restarts the node between producing and consuming, so that the record comes from the store.
func TestServe(t *testing.T) {
	for name := range emulators {
		t.Run(name, func(t *testing.T) {
			url, dir, value := newBucket(t, name, "/prod"), t.TempDir(), strings.Repeat(rand.Text(), 4000)
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			serve(t, url, dir, func(client *kgo.Client) {
				require.EventuallyWithT(t, func(c *assert.CollectT) {
					assert.NoError(c, client.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: []byte(value)}).FirstErr())
				}, time.Minute, 200*time.Millisecond)
			})
			require.NotEmpty(t, list(t, openURL(t, url), "", "", 10))
			serve(t, url, dir, func(client *kgo.Client) {
				client.AddConsumeTopics("orders")
				var records []*kgo.Record
				for len(records) == 0 {
					require.NoError(t, ctx.Err())
					records = client.PollFetches(ctx).Records()
				}
				require.Equal(t, value, string(records[0].Value))
			})
		})
	}
}

func serve(t *testing.T, url, dir string, use func(*kgo.Client), flags ...string) {
	kafka := "127.0.0.1:" + os.Getenv("STORES_KAFKA_PORT")
	node := exec.Command(os.Getenv("STORES_CPNODE"), "serve", "--node-id=a", "--data-dir="+dir, "--log-level=warn",
		"--http-addr=127.0.0.1:"+os.Getenv("STORES_HTTP_PORT"),
		"--raft-addr=127.0.0.1:"+os.Getenv("STORES_RAFT_PORT"), "--kafka.listen.addr="+kafka,
		"--auto.create.topics.enable", "--produce.inline.max.bytes=0", "--object.store.url="+url)
	node.Args = append(node.Args, flags...)
	node.Stderr = t.Output()
	require.NoError(t, node.Start())
	defer func() {
		assert.NoError(t, node.Process.Signal(syscall.SIGTERM))
		assert.NoError(t, node.Wait())
	}()
	client, err := kgo.NewClient(kgo.SeedBrokers(kafka), kgo.AllowAutoTopicCreation(), kgo.MetadataMinAge(100*time.Millisecond),
		kgo.ProducerBatchCompression(kgo.NoCompression())) // so that a record can be found on a store's disk
	require.NoError(t, err)
	defer client.Close()
	use(client)
}
