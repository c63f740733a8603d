package main

import (
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/cpnode/cpnode/cmd/cpnode/internal/completion"
	"github.com/cpnode/cpnode/internal/net/loopback"
)

// offered is what Tab offers at the end of a line.
func offered(t *testing.T, line string) string {
	names, _, _ := strings.Cut(mustRun(t, strings.Split("__complete "+line, " ")...), ":")
	return strings.Join(strings.Fields(names), " ")
}

func TestCompletion(t *testing.T) { // not in parallel: it changes the patience, for a busy machine
	defer func(before time.Duration) { completion.Patience = before }(completion.Patience)
	completion.Patience = time.Minute
	broker, err := loopback.FreeAddr()
	require.NoError(t, err)
	at := " --endpoints " + startDev(t, filepath.Join(t.TempDir(), "data"), "--kafka.listen.addr", broker).URL() + " "
	for _, line := range []string{"topic create orders", "topic create old", "topic create mail",
		"topic delete old --yes", "user add shop --no-password"} {
		typing(t, exitOK, "", line+at)
	}
	admin := kadm.NewClient(kafkaClient(t, broker))
	for _, group := range []string{"audit", "bill", "billing", "bill$HOME", "bill\nx"} {
		offsets := kadm.Offsets{}
		offsets.AddOffset("orders", 0, 0, -1)
		require.Eventually(t, func() bool { return admin.CommitAllOffsets(t.Context(), group, offsets) == nil },
			time.Minute, 10*time.Millisecond)
	}
	for line, want := range map[string]string{
		"topic describe" + at:                "mail orders",
		"topic describe" + at + "o":          "orders",
		"topic describe orders" + at:         "",
		"topic describe --user shop" + at:    "",
		"topic undelete" + at:                "old",
		"topic compact" + at:                 "",
		"cluster transfer" + at:              "dev",
		"acl add" + at:                       "shop",
		"acl add shop" + at + "--topic m":    "mail",
		"acl add shop" + at + "--group bill": "bill billing",
	} {
		require.Equal(t, want, offered(t, line), line)
	}
}

func TestCompletionGivesUpOnASilentNode(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	require.Empty(t, offered(t, "topic describe --endpoints http://"+l.Addr().String()+" "))
}

func TestCompletionNamesVerbsThatExist(t *testing.T) {
	root := rootCommand()
	for verb := range completion.FirstArguments {
		c, rest, err := root.Find(strings.Fields(verb))
		require.NoError(t, err)
		require.Empty(t, rest, verb)
		require.NotNil(t, c.ValidArgsFunction, verb)
	}
}
