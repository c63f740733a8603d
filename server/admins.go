package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/internal/base/textfile"
	"github.com/cpnode/cpnode/ops"
)

// adminsInterval is how often the leader rereads Config.AdminPasswordsDir.
const adminsInterval = 5 * time.Second

// readAdmins returns the password of each user whose file is valid, also beside an error. It skips hidden entries, which a
// mounted Secret has, and backups.
func readAdmins(dir string) (map[string]string, error) {
	entries, err := os.ReadDir(dir)
	passwords := map[string]string{}
	for _, entry := range entries {
		name := entry.Name()
		if strings.HasPrefix(name, ".") || isBackup(dir, name) {
			continue
		}
		password, invalid := readAdmin(dir, name)
		if invalid == nil {
			passwords[name] = password
		}
		err = errors.Join(err, invalid)
	}
	return passwords, err
}

// backupSuffix is what editors, package managers and people append to the name of a file's previous or next version.
var backupSuffix = regexp.MustCompile(`[._-](?i:bak|backup|copy|new|old|orig|prev|save|tmp|dpkg-\w+|rpm(?:new|save)|\d{4}-?\d\d-?\d\d)$`)

// isBackup keeps a retired password from becoming that of a new administrator, such as admin.bak.
func isBackup(dir, name string) bool {
	if strings.HasSuffix(name, "~") {
		return true
	}
	original := backupSuffix.ReplaceAllString(name, "")
	_, err := os.Stat(filepath.Join(dir, original))
	return original != name && err == nil
}

func readAdmin(dir, name string) (password string, _ error) {
	data, err := os.ReadFile(filepath.Join(dir, name))
	if err != nil {
		return "", err
	}
	if password, err = textfile.Secret(data); err != nil {
		return "", fmt.Errorf("%s %w", name, err)
	}
	if err := cmp.Or((&ops.PutUserRequest{Name: name}).Validate(ops.DefaultLimits()), access.CheckPassword(password)); err != nil {
		return "", fmt.Errorf("%s: %w", name, err)
	}
	return password, nil
}

func (c *Config) checkAdminFiles() error {
	if c.AdminPasswordsDir == "" {
		return nil
	}
	admins, err := readAdmins(c.AdminPasswordsDir)
	if err != nil {
		return fmt.Errorf("admin.passwords.dir: %w", err)
	}
	return c.checkBrokerFiles(admins)
}

func (c *Config) validateInitialAccess() error {
	if c.AccessInitiallyOn && c.AdminPasswordsDir == "" {
		return errors.New("access.initially.on: requires admin.passwords.dir, or nobody could authenticate")
	}
	if c.BrokerPasswordsDir != "" && c.AdminPasswordsDir == "" {
		return errors.New("broker.passwords.dir: requires admin.passwords.dir")
	}
	return nil
}

// checkFirstAdmin keeps a new cluster from reporting ready while it has no access control yet.
func (s *Server) checkFirstAdmin() error {
	if !s.config.AccessInitiallyOn {
		return nil
	}
	if _, users, _ := s.plane.Guard().Summary(); users == 0 {
		return errors.New("waiting for the leader to turn access control on, and to create a user from admin.passwords.dir")
	}
	return nil
}

// keepAdmins runs on the leader.
func (s *Server) keepAdmins(ctx context.Context) {
	reported := ""
	for ctx.Err() == nil {
		switch err := s.putAdmins(ctx); {
		case err == nil:
			reported = ""
		case ctx.Err() == nil && err.Error() != reported:
			reported = err.Error()
			s.logger.Warn("admin.passwords.dir or broker.passwords.dir was not fully applied", "error", err)
		}
		sleep.For(ctx, adminsInterval)
	}
}

// putAdmins applies the valid files even if others are not: one of them may replace a password that was lost or leaked.
func (s *Server) putAdmins(ctx context.Context) error {
	present, err := s.plane.ListUsers(ctx, &ops.ListUsersRequest{})
	if err != nil {
		return err
	}
	// The first user ends the cluster's initial state, so no user may be created unless this has succeeded.
	if s.config.AccessInitiallyOn && len(present.Users) == 0 {
		if _, err := s.plane.SetAccess(ctx, &ops.SetAccessRequest{On: true}); err != nil {
			return fmt.Errorf("access.initially.on: %w", err)
		}
		s.auditOwnChange("set-access", "on, by access.initially.on")
	}
	passwords, err := readAdmins(s.config.AdminPasswordsDir)
	for _, name := range slices.Sorted(maps.Keys(passwords)) { // so that a repeated error has the same text
		isAdmin := slices.ContainsFunc(present.Users, func(u ops.UserInfo) bool { return u.Name == name && u.Role == ops.RoleAdmin })
		if !isAdmin || !s.plane.Guard().HasPassword(ctx, name, passwords[name]) { // setting it again would end the user's sessions
			err = errors.Join(err, s.putUser(ctx, name, passwords[name], ops.RoleAdmin))
		}
	}
	if err != nil && len(present.Users) == 0 { // a broker's user must not be the one that makes a new cluster ready
		return err
	}
	return errors.Join(err, s.putBrokerUsers(ctx, present.Users))
}

func (s *Server) putUser(ctx context.Context, name, password, role string) error {
	credentials, err := access.Credentials(password)
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	response, err := s.plane.PutUser(ctx, &ops.PutUserRequest{Name: name, Role: role, Credentials: credentials})
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	if response.Error != ops.None {
		return fmt.Errorf("%s: %s", name, response.Message)
	}
	if role != ops.RoleAdmin {
		s.logger.Info("set a user from broker.passwords.dir", "user", name)
		s.auditOwnChange("put-user", fmt.Sprintf("user %q, from broker.passwords.dir", name))
		return nil
	}
	s.logger.Info("set an administrator from admin.passwords.dir", "user", name)
	s.auditOwnChange("put-user", fmt.Sprintf("administrator %q, from admin.passwords.dir", name))
	return nil
}
