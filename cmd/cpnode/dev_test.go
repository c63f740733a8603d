package main

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/internal/net/loopback"
)

// devRun is cpnode dev in this process, on free ports.
type devRun struct {
	t      *testing.T
	output string // a file
	stop   func()
}

func runDev(t *testing.T, flags ...string) *devRun {
	out, err := os.Create(filepath.Join(t.TempDir(), "out"))
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	code := make(chan int, 1)
	args := append([]string{"dev", "--http-addr=127.0.0.1:0", "--schema.registry.addr="}, flags...)
	if !slices.Contains(flags, "--data-dir") {
		args = append(args, "--ephemeral")
	}
	go func() { code <- run(ctx, args, strings.NewReader(""), out, out) }()
	d := &devRun{t: t, output: out.Name()}
	d.stop = sync.OnceFunc(func() {
		cancel()
		require.Equal(t, exitOK, <-code, d.said())
		out.Close()
	})
	t.Cleanup(d.stop)
	return d
}

func (d *devRun) said() string {
	text, _ := os.ReadFile(d.output)
	return string(text)
}

// await returns all output, once that has the text.
func (d *devRun) await(text string) string {
	require.Eventually(d.t, func() bool { return strings.Contains(d.said(), text) }, time.Minute, 10*time.Millisecond)
	return d.said()
}

func (d *devRun) endpoints() string {
	return regexp.MustCompile(`--endpoints \S+`).FindString(d.await("/ui in a browser")) // the last of the lines after "Ready."
}

func TestDevAwaitsItsConfigurationAndAppliesTopicsFirst(t *testing.T) {
	t.Parallel()
	addr, err := loopback.FreeAddr()
	require.NoError(t, err)
	file := filepath.Join(t.TempDir(), "cpnode.yaml")
	topics := secretFile(t, "topics: [{name: orders, partitions: 6}]")
	d := runDev(t, "--config", file, "--await-config", "--apply", topics)
	d.await("Waiting for " + file)
	require.NoError(t, os.WriteFile(file, []byte("kafka.listen.addr: "+addr), 0o600))

	said := d.await("Ready.")
	require.Regexp(t, `(?s)create topic orders.*kafka `+addr, said, "no listener is announced before the topic exists")
	require.NotContains(t, said, "Warning")
	require.Contains(t, typing(t, exitOK, "", "topic describe orders -o json "+d.endpoints()), `"partition": 5`)
	if probe, err := net.Listen("tcp", "[::1]:0"); err == nil {
		probe.Close()
		require.Contains(t, typing(t, exitOK, "", "topic list "+strings.Replace(d.endpoints(), "127.0.0.1", "[::1]", 1)), "orders")
	}
}

func TestDevStartsAlthoughADeclaredTopicHasGainedPartitions(t *testing.T) {
	t.Parallel()
	data := filepath.Join(t.TempDir(), "data")
	topics := secretFile(t, "topics: [{name: orders, partitions: 2}]")
	first := runDev(t, "--data-dir", data, "--apply", topics)
	typing(t, exitOK, "", "topic alter orders --partitions 3 --yes "+first.endpoints())
	require.Contains(t, typing(t, exitFailed, "", "apply -f "+topics+" "+first.endpoints()), "has 3 partitions, not 2")
	first.stop()

	second := runDev(t, "--data-dir", data, "--apply", secretFile(t, "topics: [{name: orders, partitions: 2, config: {retention.ms: 1d}}]"))
	require.Contains(t, second.await("Ready."), "warning: topic orders has 3 partitions, not 2")
	require.Contains(t, typing(t, exitOK, "", "topic describe orders -o json "+second.endpoints()), "86400000")
}

func TestDevRejectsBadInputBeforeItStarts(t *testing.T) {
	t.Parallel()
	require.Contains(t, typing(t, exitUsage, "", "dev --ephemeral --await-config"), "requires --config")
	require.Contains(t, typing(t, exitUsage, "", "dev --ephemeral --apply "+secretFile(t, "topic: []")), "--apply: ")
}

func TestDevOnAllInterfacesServesOrNamesTheCure(t *testing.T) {
	t.Parallel()
	closed := runDev(t, "--kafka.listen.addr=0.0.0.0:0")
	require.Contains(t, closed.await("Ready."), "run dev with --container")
	open := runDev(t, "--container", "--listeners=PLAINTEXT://:0")
	require.NotContains(t, open.await("Ready."), "Warning")
	typing(t, exitOK, "hello\n", "topic produce greetings "+open.endpoints())
}

func TestDevWarnsOfAStoreWithoutAnArchive(t *testing.T) {
	t.Parallel()
	objects := t.TempDir()
	flags := []string{"--kafka.listen.addr=127.0.0.1:0", "--object.store.url=file://" + objects}
	alone := runDev(t, flags...)
	require.Contains(t, alone.await("Ready."), "add --archive.enable")
	alone.stop()

	owner := runDev(t, append(flags, "--archive.enable")...)
	require.NotContains(t, owner.await("Ready."), "Warning")
	require.Eventually(t, func() bool {
		claims, _ := filepath.Glob(filepath.Join(objects, "*", "owner*", "*"))
		return len(claims) > 0
	}, time.Minute, 10*time.Millisecond)
	require.Contains(t, runDev(t, flags...).await("Ready."), "this prefix belongs to cluster ")
}

func TestCommandsNoticeWhereAnAdvertisedAddressLeads(t *testing.T) {
	t.Parallel()
	addrs := make([]string, 4)
	for i := range addrs {
		var err error
		addrs[i], err = loopback.FreeAddr()
		require.NoError(t, err)
	}
	other := runDev(t, "--kafka.listen.addr="+addrs[0])
	misleading := runDev(t, "--kafka.listen.addr="+addrs[1], "--kafka.advertised.addr="+addrs[0])
	unreachable := runDev(t, "--kafka.listen.addr="+addrs[2], "--kafka.advertised.addr="+addrs[3])
	at := other.endpoints()
	require.Contains(t, typing(t, exitFailed, "x\n", "topic produce orders "+misleading.endpoints()), "leads to another cluster")
	require.Contains(t, typing(t, exitUsage, "x\n", "topic produce orders -b "+addrs[1]), "leads to another cluster")
	require.NotContains(t, typing(t, exitOK, "", "topic list "+at), "orders")
	unreachable.await("Ready.")
	require.Contains(t, cpnode(t, "topic", "consume", "absent", "-b", addrs[2]).stderr, "cannot be reached from here")
}
