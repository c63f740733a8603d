package main

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/cmd/cpnode/config"
)

func TestDevUploadsToABucketAsServeDoes(t *testing.T) {
	t.Parallel()
	serve, dev := config.Default().Kafka.CommitInterval, devConfig().Kafka.CommitInterval
	for flags, want := range map[string]time.Duration{
		"--object.store.url=s3://records": serve, "--object.store.url=gs://records": serve, "--object.store.type=azure": serve,
		"--object.store.url=file:///records": dev, "": dev,
		"--object.store.url=s3://records --produce.commit.interval.ms=5": dev,
	} {
		set := devCommand().Flags()
		require.NoError(t, set.Parse(strings.Fields(flags)))
		l, err := config.Load(devConfig(), set, nil)
		require.NoError(t, err)
		devUploads(l)
		require.Equal(t, want, l.Kafka.CommitInterval, flags)
	}
}

func TestDevIsNotReadyWithoutItsStore(t *testing.T) {
	t.Parallel()
	missing := filepath.Join(t.TempDir(), "objects")
	out, err := os.Create(filepath.Join(t.TempDir(), "out"))
	require.NoError(t, err)
	defer out.Close()
	said := func() string {
		text, _ := os.ReadFile(out.Name())
		return string(text)
	}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	code := make(chan int, 1)
	go func() {
		code <- run(ctx, []string{"dev", "--ephemeral", "--http-addr=127.0.0.1:0", "--kafka.listen.addr=", "--log-level=error",
			"--object.store.url=file://" + missing}, strings.NewReader(""), out, out)
	}()
	require.Eventually(t, func() bool { return strings.Contains(said(), "Waiting for the object store: ") }, time.Minute, storePoll)
	require.Contains(t, said(), "does not exist")
	require.NotContains(t, said(), "Ready.")
	stop()
	require.Equal(t, exitOK, <-code)
	require.NotContains(t, said(), "Ready.")
}
