package server_test

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server"
)

func TestAccessIsInitiallyOnButCanBeTurnedOff(t *testing.T) {
	t.Parallel()
	c := testConfig(t)
	c.AccessInitiallyOn = true
	require.ErrorContains(t, c.Validate(), "requires admin.passwords.dir")
	c.AdminPasswordsDir = t.TempDir()
	addAdmin := func(name string) {
		require.NoError(t, os.WriteFile(filepath.Join(c.AdminPasswordsDir, name), []byte("a long password"), 0o600))
	}
	await := func(s *server.Server, wantOn bool, wantUsers int64) {
		require.Eventually(t, func() bool {
			on, users, _ := s.Plane().Guard().Summary()
			return on == wantOn && users == wantUsers
		}, time.Minute, 10*time.Millisecond)
	}

	first, err := server.Start(t.Context(), c)
	require.NoError(t, err)
	t.Cleanup(func() { first.Close() })
	s := first
	await(s, true, 0)
	require.Eventually(t, func() bool { return s.Node().Ready() == nil }, time.Minute, 10*time.Millisecond)
	require.Error(t, s.Ready(), "nobody can log in")
	require.NoError(t, s.Close())

	addAdmin("ada")
	s = startReady(t, c)
	await(s, true, 1)
	_, err = s.Plane().SetAccess(t.Context(), &ops.SetAccessRequest{On: false})
	require.NoError(t, err)
	require.NoError(t, s.Close())

	addAdmin("bob")
	await(startReady(t, c), false, 2)
}

func TestBackupOfAPasswordFileIsNoAdministrator(t *testing.T) {
	t.Parallel()
	c := testConfig(t)
	c.AdminPasswordsDir = t.TempDir()
	for _, name := range []string{"ada", "ada.bak", "ada.old", "ada-2026-12-30", "grace.new"} {
		require.NoError(t, os.WriteFile(filepath.Join(c.AdminPasswordsDir, name), []byte("a long password"), 0o600))
	}
	s := startReady(t, c)
	var names []string
	require.Eventually(t, func() bool {
		listed, err := s.Plane().ListUsers(t.Context(), &ops.ListUsersRequest{})
		if err != nil {
			return false
		}
		names = nil
		for _, user := range listed.Users {
			names = append(names, user.Name)
		}
		return slices.Contains(names, "grace.new") // the last one to be created
	}, time.Minute, 10*time.Millisecond)
	require.Equal(t, []string{"ada", "grace.new"}, names)
}
