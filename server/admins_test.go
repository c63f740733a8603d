package server_test

import (
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

func TestAccessIsInitiallyOnBeforeTheNodeHasJoined(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		c := t.NodeConfig()
		c.AccessInitiallyOn = true
		c.AdminPasswordsDir = t.TempDir()
		c.HTTPAddr = t.FreeAddr()
		t.StartNode(t.MemberConfig(c, t.ThreePeers(), 0))

		status, body := t.Request(http.MethodPut, "http://"+c.HTTPAddr+"/log-level", `{"level":"debug"}`, nil)
		require.Equal(t, http.StatusUnauthorized, status, body)
	})
}

func TestAccessIsInitiallyOnButCanBeTurnedOff(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		c := t.NodeConfig()
		c.AccessInitiallyOn = true
		require.ErrorContains(t, c.Validate(), "requires admin.passwords.dir")
		c.AdminPasswordsDir = t.TempDir()
		addAdmin := func(name string) {
			require.NoError(t, os.WriteFile(filepath.Join(c.AdminPasswordsDir, name), []byte("a long password"), 0o600))
		}
		await := func(s *server.Server, wantOn bool, wantUsers int64) {
			t.Eventually("the state of access control", func() bool {
				on, users, _ := s.Plane().Guard().Summary()
				return on == wantOn && users == wantUsers
			})
		}

		s := t.StartNode(c)
		await(s, true, 0)
		t.Eventually("the control plane", func() bool { return s.Node().Ready() == nil })
		require.Error(t, s.Ready(), "nobody can log in")
		require.NoError(t, s.Close())

		addAdmin("ada")
		s = t.StartReadyNode(c)
		await(s, true, 1)
		_, err := s.Plane().SetAccess(t.Context(), &ops.SetAccessRequest{On: false})
		require.NoError(t, err)
		require.NoError(t, s.Close())

		addAdmin("bob")
		await(t.StartReadyNode(c), false, 2)
	})
}

func TestBackupOfAPasswordFileIsNoAdministrator(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		c := t.NodeConfig()
		c.AdminPasswordsDir = t.TempDir()
		for _, name := range []string{"ada", "ada.bak", "ada.old", "ada-2026-12-30", "grace.new"} {
			require.NoError(t, os.WriteFile(filepath.Join(c.AdminPasswordsDir, name), []byte("a long password"), 0o600))
		}
		s := t.StartReadyNode(c)
		var names []string
		t.Eventually("the last administrator", func() bool {
			listed, err := s.Plane().ListUsers(t.Context(), &ops.ListUsersRequest{})
			if err != nil {
				return false
			}
			names = nil
			for _, user := range listed.Users {
				names = append(names, user.Name)
			}
			return slices.Contains(names, "grace.new") // the last one to be created
		})
		require.Equal(t, []string{"ada", "grace.new"}, names)
	})
}
