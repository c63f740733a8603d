package broker

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

func TestDenialWhileAccessIsOffIsLogged(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		log, err := os.Create(filepath.Join(t.TempDir(), "log"))
		require.NoError(t, err)
		t.Cleanup(func() { log.Close() })
		b := startCounted(t, func(_ *raftnode.Config, c *Config) { c.Logger = slog.New(slog.NewTextHandler(log, nil)) })
		l, acl := dialLine(t, b.addr), allowing("*", "write", "topic", "orders")
		for _, acl.PermissionType = range []kmsg.ACLPermissionType{kmsg.ACLPermissionTypeAllow, kmsg.ACLPermissionTypeDeny} {
			require.Empty(t, codesIn(l.ask(&kmsg.CreateACLsRequest{Version: 3, Creations: []creation{acl}})))
		}
		logged, err := os.ReadFile(log.Name())
		require.NoError(t, err)
		require.Equal(t, 1, strings.Count(string(logged), "access control is off"))
	})
}
