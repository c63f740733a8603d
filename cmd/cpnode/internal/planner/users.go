package planner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/declaration"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/lists"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/permission"
	"github.com/cpnode/cpnode/ops"
)

func (p *plan) planUsers(ctx context.Context) error {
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

func (p *plan) pruneUser(ctx context.Context, name, role string) {
	switch {
	case role == ops.RoleAdmin:
		p.keep("user", name, "it is an administrator, and can still log in")
	case name == p.Flags.Login.User || permission.PrincipalOf(name) == p.ownLogin.User:
		p.keep("user", name, ownLoginReason)
	case p.brokerLogins[permission.PrincipalOf(name)]:
		p.keep("user", name, brokerLoginReason)
	default:
		p.deletedUsers = append(p.deletedUsers, permission.PrincipalOf(name))
		p.add(actionDelete, "user", name, nil, func() error {
			return accessError(p.DeleteUser(ctx, &ops.DeleteUserRequest{Name: name}))
		})
	}
}

// declaredUsers are the names of the users in the file.
func (p *plan) declaredUsers() []string {
	return lists.Map(p.want.Users, func(u declaration.User) string { return u.Name })
}

// declaredRoles has an empty role for a user whose role stays.
func (p *plan) declaredRoles() map[string]string {
	roles := map[string]string{}
	for _, user := range p.want.Users {
		roles[user.Name] = user.Role
	}
	return roles
}

// planUser takes the user's present role, which is empty if there is no such user.
func (p *plan) planUser(ctx context.Context, want declaration.User, role string) (err error) {
	r := &ops.PutUserRequest{Name: want.Name, Role: want.Role, MustBeNew: role == ""}
	var details []string
	if want.Role != "" && want.Role != role {
		details = append(details, "role "+want.Role)
	}
	if want.Password != "" && (r.MustBeNew || !p.canLogIn(ctx, want)) {
		if r.Credentials, err = access.Credentials(want.Password); err != nil {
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
func (p *plan) canLogIn(ctx context.Context, u declaration.User) bool {
	if p.Flags.Login.DataDir != "" { // the owner's socket checks no password
		return false
	}
	if slices.ContainsFunc(p.Flags.Endpoints, connection.InCleartext) { // setting a password sends only its hash
		return false
	}
	c := api.DefaultClientConfig(p.Flags.Endpoints...)
	c.User, c.Password, c.RetryFor = u.Name, u.Password, connection.Patience
	c.TLS, _ = p.Flags.TLS.Config() // the session was opened with it
	client, err := api.NewClient(c)
	if err != nil {
		return false
	}
	defer client.Close()
	// A filtered listing requires no permission, so the audit log records no denial for the user.
	_, err = client.ListTopics(ctx, &ops.ListTopicsRequest{Limit: 1, AuthorizedOnly: true})
	return err == nil || ops.HasCode(err, ops.Unauthorized)
}

func (p *plan) planLogin(ctx context.Context) error {
	if !p.want.RequireLogin {
		return nil
	}
	status, err := p.AccessStatus(ctx, &api.AccessStatusRequest{})
	if err != nil || status.On {
		return err
	}
	if login := p.Flags.Login; login.User+login.TokenFile+login.DataDir+p.Flags.TLS.Cert == "" { // this caller loses its access
		if err := p.checkAdminRemains(ctx); err != nil {
			return fmt.Errorf("require_login: %w", err)
		}
	}
	p.add(actionUpdate, "access", "on", nil, func() error { return accessError(p.SetAccess(ctx, &ops.SetAccessRequest{On: true})) })
	return nil
}

// checkAdminRemains fails unless an administrator has a password or a token once the file is applied. Otherwise only
// --data-dir might lead back in, and a container has no shell for that.
func (p *plan) checkAdminRemains(ctx context.Context) error {
	all, err := p.ListUsers(ctx, &ops.ListUsersRequest{})
	if err != nil {
		return err
	}
	roles, hasSecret := map[string]string{}, map[string]bool{}
	for _, u := range all.Users {
		roles[u.Name], hasSecret[u.Name] = u.Role, len(u.Credentials)+len(u.Tokens) > 0
	}
	for _, u := range p.want.Users {
		roles[u.Name], hasSecret[u.Name] = cmp.Or(u.Role, roles[u.Name]), hasSecret[u.Name] || u.Password != ""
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
