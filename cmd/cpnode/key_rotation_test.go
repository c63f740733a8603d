package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/objectstore/s3sim"
)

func TestRunningNodeTakesUpANewPairOfKeys(t *testing.T) {
	t.Parallel()
	bucket, err := s3sim.Start(s3sim.Config{})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, bucket.Close()) })
	target, err := url.Parse(bucket.S3Config().Endpoint)
	require.NoError(t, err)
	var oldPuts, newPuts atomic.Int64
	proxy := httputil.NewSingleHostReverseProxy(target)
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut && strings.Contains(r.Header.Get("Authorization"), "=NEW/") {
			newPuts.Add(1)
		} else if r.Method == http.MethodPut {
			oldPuts.Add(1)
		}
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(front.Close)
	file, secret := filepath.Join(t.TempDir(), "cpnode.yaml"), secretFile(t, "old")
	setKey := func(key string) {
		require.NoError(t, os.WriteFile(file, []byte("object.store.access.key: "+key+"\n"), 0o600))
	}
	setKey("OLD")
	at := " --endpoints " + startDev(t, filepath.Join(t.TempDir(), "data"), "--config", file, "--object.store.secret.key.file", secret,
		"--object.store.url", "s3://"+bucket.S3Config().Bucket+"?region=us-east-1&endpoint="+front.URL, "--archive.enable=true").URL()
	typing(t, exitOK, "", "worker run archiver"+at)
	require.Positive(t, oldPuts.Load())

	setKey("NEW")
	require.NoError(t, os.WriteFile(secret, []byte("new"), 0o600))
	topics := 0
	require.Eventually(t, func() bool {
		topics++
		cpnode(t, strings.Fields(fmt.Sprint("topic create t", topics, at))...)
		cpnode(t, strings.Fields("worker run archiver"+at)...)
		return newPuts.Load() > 0
	}, 30*time.Second, 200*time.Millisecond)
}
