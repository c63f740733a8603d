package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/api/wire"
	"github.com/cpnode/cpnode/internal/textfile"
	"github.com/cpnode/cpnode/ops"
)

type declaredUser struct {
	Name         string `yaml:"name"`
	Role         string `yaml:"role"`
	PasswordFile string `yaml:"password_file"`
	password     string
}

func (u *declaredUser) resolve(dir string) error {
	r := &ops.PutUserRequest{Name: u.Name, Role: u.Role}
	if err := cmp.Or(wire.Check(r), r.Validate(ops.DefaultLimits())); err != nil || u.PasswordFile == "" {
		return err
	}
	if !filepath.IsAbs(u.PasswordFile) {
		u.PasswordFile = filepath.Join(dir, u.PasswordFile)
	}
	line, err := secretInFile("password_file", u.PasswordFile)
	u.password = textfile.Value(line)
	return cmp.Or(err, access.CheckPassword(u.password))
}

func (p *applyPlan) planUsers(ctx context.Context) error {
	if p.want.Users == nil {
		return nil
	}
	all, err := p.ListUsers(ctx, &ops.ListUsersRequest{})
	if err != nil {
		return err
	}
	roles := map[string]string{}
	for _, u := range all.Users {
		roles[u.Name] = u.Role
	}
	for _, want := range p.want.Users {
		if err := p.planUser(ctx, want, roles[want.Name]); err != nil {
			return err
		}
		delete(roles, want.Name)
	}
	if p.prunes("users") {
		for _, name := range slices.Sorted(maps.Keys(roles)) {
			p.pruneUser(ctx, name, roles[name])
		}
	}
	return nil
}

func (p *applyPlan) pruneUser(ctx context.Context, name, role string) {
	switch {
	case role == ops.RoleAdmin:
		p.keep("user", name, "it is an administrator, and can still log in")
	case name == p.flags.login.user || principalOf(name) == p.ownLogin.User:
		p.keep("user", name, ownLoginReason)
	case p.brokerLogins[principalOf(name)]:
		p.keep("user", name, brokerLoginReason)
	default:
		p.deletedUsers = append(p.deletedUsers, principalOf(name))
		p.add(actionDelete, "user", name, nil, func() error {
			return accessError(p.DeleteUser(ctx, &ops.DeleteUserRequest{Name: name}))
		})
	}
}

// declaredUsers are the names of the users in the file.
func (p *applyPlan) declaredUsers() []string {
	return nameEach(p.want.Users, func(u declaredUser) string { return u.Name })
}

// declaredRoles has an empty role for a user whose role stays.
func (p *applyPlan) declaredRoles() map[string]string {
	roles := map[string]string{}
	for _, user := range p.want.Users {
		roles[user.Name] = user.Role
	}
	return roles
}

// planUser takes the user's present role, which is empty if there is no such user.
func (p *applyPlan) planUser(ctx context.Context, want declaredUser, role string) (err error) {
	r := &ops.PutUserRequest{Name: want.Name, Role: want.Role, MustBeNew: role == ""}
	var details []string
	if want.Role != "" && want.Role != role {
		details = append(details, "role "+want.Role)
	}
	if want.password != "" && (r.MustBeNew || !p.canLogIn(ctx, want)) {
		if r.Credentials, err = access.Credentials(want.password); err != nil {
			return err
		}
		details = append(details, "password")
	}
	if role == ops.RoleAdmin && want.Role == ops.RoleUser {
		if err := p.checkAdminRemains(ctx); err != nil {
			return fmt.Errorf("user %s: %w", want.Name, err)
		}
		p.demoted = append(p.demoted, want.Name)
	}
	put := func() error { return accessError(p.PutUser(ctx, r)) }
	if r.MustBeNew {
		p.add(actionCreate, "user", want.Name, details, put)
	} else if len(details) > 0 {
		p.add(actionUpdate, "user", want.Name, details, put)
	}
	return nil
}

// canLogIn compares a password in the only way that the API allows. In doubt it reports false, and the password is set.
func (p *applyPlan) canLogIn(ctx context.Context, u declaredUser) bool {
	if p.flags.login.dataDir != "" { // the owner's socket checks no password
		return false
	}
	if slices.ContainsFunc(p.flags.endpoints, inCleartext) { // setting a password sends only its hash
		return false
	}
	c := api.DefaultClientConfig(p.flags.endpoints...)
	c.User, c.Password, c.RetryFor = u.Name, u.password, patience
	c.TLS, _ = p.flags.tls.config() // the session was opened with it
	client, err := api.NewClient(c)
	if err != nil {
		return false
	}
	defer client.Close()
	_, err = client.ListTopics(ctx, &ops.ListTopicsRequest{Limit: 1})
	return err == nil || ops.HasCode(err, ops.Unauthorized)
}

func (p *applyPlan) planLogin(ctx context.Context) error {
	if !p.want.RequireLogin {
		return nil
	}
	status, err := p.AccessStatus(ctx, &api.AccessStatusRequest{})
	if err != nil || status.On {
		return err
	}
	if login := p.flags.login; login.user+login.tokenFile+login.dataDir+p.flags.tls.cert == "" { // this caller loses its access
		if err := p.checkAdminRemains(ctx); err != nil {
			return fmt.Errorf("require_login: %w", err)
		}
	}
	p.add(actionUpdate, "access", "on", nil, func() error { return accessError(p.SetAccess(ctx, &ops.SetAccessRequest{On: true})) })
	return nil
}

// checkAdminRemains fails unless an administrator has a password or a token once the file is applied. Otherwise only
// --data-dir might lead back in, and a container has no shell for that.
func (p *applyPlan) checkAdminRemains(ctx context.Context) error {
	all, err := p.ListUsers(ctx, &ops.ListUsersRequest{})
	if err != nil {
		return err
	}
	roles, hasSecret := map[string]string{}, map[string]bool{}
	for _, u := range all.Users {
		roles[u.Name], hasSecret[u.Name] = u.Role, len(u.Credentials)+len(u.Tokens) > 0
	}
	for _, u := range p.want.Users {
		roles[u.Name], hasSecret[u.Name] = cmp.Or(u.Role, roles[u.Name]), hasSecret[u.Name] || u.password != ""
	}
	for name, role := range roles {
		if role == ops.RoleAdmin && hasSecret[name] {
			return nil
		}
	}
	return errors.New("no administrator could log in afterwards: declare a user with role admin and a password_file")
}

// accessError is the error of a call that changes users or ACLs, or else that of its response.
func accessError(response interface{ Change() *ops.AccessChange }, err error) error {
	if err == nil && response.Change().Error != ops.None {
		return errors.New(response.Change().Message)
	}
	return err
}
