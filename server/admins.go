package server

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/internal/textfile"
	"github.com/cpnode/cpnode/ops"
)

// adminsInterval is how often the leader rereads Config.AdminPasswordsDir.
const adminsInterval = 5 * time.Second

// readAdmins returns the password of each user. It skips hidden entries, which a mounted Secret has.
func readAdmins(dir string) (map[string]string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	passwords := map[string]string{}
	for _, entry := range entries {
		name := entry.Name()
		if strings.HasPrefix(name, ".") || strings.HasSuffix(name, "~") {
			continue
		}
		data, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			return nil, err
		}
		if passwords[name], err = textfile.Secret(data); err != nil {
			return nil, fmt.Errorf("%s %w", name, err)
		}
	}
	return passwords, nil
}

func (c *Config) validateAdmins() error {
	if c.AdminPasswordsDir == "" {
		return nil
	}
	if _, err := readAdmins(c.AdminPasswordsDir); err != nil {
		return fmt.Errorf("admin.passwords.dir: %w", err)
	}
	return nil
}

// keepAdmins runs on the leader.
func (s *Server) keepAdmins(ctx context.Context) {
	reported := ""
	for ctx.Err() == nil {
		if err := s.putAdmins(ctx); err != nil && ctx.Err() == nil && err.Error() != reported {
			reported = err.Error()
			s.logger.Warn("admin.passwords.dir was not applied", "error", err)
		}
		sleep.For(ctx, adminsInterval)
	}
}

func (s *Server) putAdmins(ctx context.Context) error {
	passwords, err := readAdmins(s.config.AdminPasswordsDir)
	if err != nil {
		return err
	}
	present, err := s.plane.ListUsers(ctx, &ops.ListUsersRequest{})
	if err != nil {
		return err
	}
	for name, password := range passwords {
		isAdmin := slices.ContainsFunc(present.Users, func(u ops.UserInfo) bool { return u.Name == name && u.Role == ops.RoleAdmin })
		if !isAdmin || !s.plane.Guard().HasPassword(ctx, name, password) { // setting it again would end the user's sessions
			err = errors.Join(err, s.putAdmin(ctx, name, password))
		}
	}
	return err
}

func (s *Server) putAdmin(ctx context.Context, name, password string) error {
	credentials, err := access.Credentials(password)
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	response, err := s.plane.PutUser(ctx, &ops.PutUserRequest{Name: name, Role: ops.RoleAdmin, Credentials: credentials})
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	if response.Error != ops.None {
		return fmt.Errorf("%s: %s", name, response.Message)
	}
	s.logger.Info("set an administrator from admin.passwords.dir", "user", name)
	return nil
}
