package acladmin

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/cpnode/cpnode/admin/review"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
)

// Planner plans and applies changes of ACLs, as one user.
type Planner struct {
	Plane Plane
	// Caller identifies that user. It is called only for a change that could lock the user out.
	Caller func(context.Context) Caller
}

// Request is a change of ACLs that a user wants.
type Request struct {
	// Present has the cluster's ACLs, or at least the ACLs of the principals in Add and Remove.
	Present     []ops.ACL
	Add, Remove []ops.ACL
	// NewRoles has the users that the same declaration creates or changes. The role is empty for a user whose role stays.
	NewRoles map[string]string
	// EnablesAccess means that the same declaration turns access control on.
	EnablesAccess bool
	// SendsPresent also sends the ACLs of Add that are present. The node then checks the user's permission, and waits for the other nodes.
	SendsPresent bool
}

// Change is the plan to add and remove ACLs.
type Change struct {
	review.Review
	// Add and Remove have the ACLs to send, in the order of their application. Denials are added first and removed
	// last, so that no step allows what is denied both before and after the change.
	Add, Remove []ops.ACL

	// Apply counts the first ACLs of Add and of Remove that it has applied. Result is the response to its last request.
	Added, Removed int
	Result         ops.AccessChange
	// Created and Deleted count the ACLs that the node has really changed.
	Created, Deleted int64
}

// Plan changes nothing. It rejects an invalid ACL, and a new denial that can match nothing.
func (p *Planner) Plan(ctx context.Context, r Request) (*Change, error) {
	present := setOf(r.Present)
	c := &Change{Result: ops.AccessChange{Error: ops.None}}
	c.Add = distinct(filter(r.Add, func(acl ops.ACL) bool { return !present[acl] }))
	c.Remove = distinct(filter(r.Remove, func(acl ops.ACL) bool { return present[acl] }))
	slices.SortStableFunc(c.Remove, func(a, b ops.ACL) int { return cmp.Compare(a.Permission, b.Permission) })
	if err := Validate(c.Add, "principal"); err != nil {
		return nil, review.Noticef(review.Invalid, "%v", err)
	}
	doubts, err := CheckPatterns(r.Add, func(acl ops.ACL) bool { return !present[acl] })
	if err != nil {
		return nil, review.Noticef(review.Invalid, "%v", err)
	}
	c.Warn(review.PatternInDoubt, doubts...)
	unknown, err := UnknownUserWarnings(ctx, p.Plane, usersOf(c.Add), slices.Sorted(maps.Keys(r.NewRoles)))
	c.Warn(review.UnknownUser, unknown...)
	if err != nil {
		c.Warnf(review.Unchecked, "the user names were not checked: %v", err)
	}
	c.Warn(review.DeniedAdministrator, deniedAdministratorWarnings(ctx, p.Plane, c.Add, r.NewRoles)...)
	p.warnOfLockout(ctx, c, r.Add)
	p.warnOfBrokerLogins(ctx, c, r.Add)
	if r.SendsPresent {
		c.Add = distinct(r.Add)
	}
	slices.SortStableFunc(c.Add, func(a, b ops.ACL) int { return cmp.Compare(b.Permission, a.Permission) })
	if !r.EnablesAccess {
		p.warnIfAccessIsOff(ctx, c)
	}
	return c, ctx.Err()
}

func setOf(acls []ops.ACL) map[ops.ACL]bool {
	set := make(map[ops.ACL]bool, len(acls))
	for _, acl := range acls {
		set[acl] = true
	}
	return set
}

// distinct keeps the first occurrence of each ACL.
func distinct(acls []ops.ACL) []ops.ACL {
	remaining := setOf(acls)
	return filter(acls, func(acl ops.ACL) bool {
		isFirst := remaining[acl]
		delete(remaining, acl)
		return isFirst
	})
}

// Without returns the ACLs that are not among the omitted ones.
func Without(acls, omitted []ops.ACL) []ops.ACL {
	set := setOf(omitted)
	return filter(acls, func(acl ops.ACL) bool { return !set[acl] })
}

func (p *Planner) warnIfAccessIsOff(ctx context.Context, c *Change) {
	if !slices.ContainsFunc(c.Add, func(acl ops.ACL) bool { return acl.Permission == ops.Deny }) {
		return
	}
	switch status, err := p.Plane.AccessStatus(ctx, &api.AccessStatusRequest{}); {
	case err != nil:
		c.Warnf(review.Unchecked, "a denial needs access control, and whether that is on was not checked: %v", err)
	case !status.On:
		c.Warn(review.AccessOff,
			"access is off: unauthenticated clients on loopback and on insecure listeners have full access, whatever an ACL denies")
	}
}

func (p *Planner) warnOfBrokerLogins(ctx context.Context, c *Change, requested []ops.ACL) {
	var principals []string
	for _, acl := range c.Remove {
		if BrokersMayNeed(acl, requested) && !slices.Contains(principals, acl.Principal) {
			principals = append(principals, acl.Principal)
		}
	}
	c.Warn(review.BrokerLogin, BrokerLoginWarnings(ctx, p.Plane, principals...)...)
}

// Apply adds the ACLs and then removes the others, in requests that are each atomic.
func (p *Planner) Apply(ctx context.Context, c *Change) error {
	for some := range slices.Chunk(c.Add, ops.ACLsPerRequest) {
		response, err := p.Plane.CreateAcls(ctx, &ops.CreateAclsRequest{ACLs: some})
		if err != nil {
			return review.RequestError(err, len(some))
		}
		if err := c.record(response.AccessChange); err != nil {
			return err
		}
		c.Added += len(some)
		c.Created += response.Created
	}
	for some := range slices.Chunk(c.Remove, ops.ACLsPerRequest) {
		response, err := p.Plane.DeleteAcls(ctx, &ops.DeleteAclsRequest{ACLs: some})
		if err != nil {
			return review.RequestError(err, len(some))
		}
		if err := c.record(response.AccessChange); err != nil {
			return err
		}
		c.Removed += len(some)
		c.Deleted += response.Deleted
	}
	return nil
}

// record keeps the result of a request, and returns the result's error.
func (c *Change) record(result ops.AccessChange) error {
	c.Result = result
	if result.Error != ops.None {
		return errors.New(result.Message)
	}
	return nil
}
