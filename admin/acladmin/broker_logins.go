package acladmin

import (
	"context"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
)

// BrokerPrincipals are those that brokers without disks may log in as. The cluster does not record a broker's login,
// so they are known by their permissions: only a broker needs cluster-action, and all counts while there is one.
func BrokerPrincipals(ctx context.Context, plane Plane) (map[string]bool, error) {
	found, err := plane.DescribeAcls(ctx, &ops.DescribeAclsRequest{ResourceType: ops.ResourceCluster, Permission: ops.Allow})
	if err != nil {
		return nil, err
	}
	allCounts := false
	if slices.ContainsFunc(found.ACLs, func(acl ops.ACL) bool { return AllowsOnCluster(acl, access.All) }) {
		allCounts = MayHaveDisklessBrokers(ctx, plane)
	}
	principals := map[string]bool{}
	for _, acl := range found.ACLs {
		if AllowsOnCluster(acl, access.ClusterAction) || (allCounts && AllowsOnCluster(acl, access.All)) {
			principals[acl.Principal] = true
		}
	}
	return principals, nil
}

// AllowsOnCluster reports whether an ACL allows one of the operations on the cluster resource.
func AllowsOnCluster(acl ops.ACL, operations ...access.Operation) bool {
	return acl.Permission == ops.Allow && acl.ResourceType == ops.ResourceCluster &&
		slices.Contains(operations, access.Operation(acl.Operation))
}

// BrokersMayNeed reports whether an ACL gives a permission that a broker needs, unless the other ACLs give its principal all such
// permissions.
func BrokersMayNeed(acl ops.ACL, others []ops.ACL) bool {
	if !AllowsOnCluster(acl, access.ClusterAction, access.Alter, access.All) {
		return false
	}
	othersAllow := func(operation access.Operation) bool {
		return slices.ContainsFunc(others, func(other ops.ACL) bool {
			return other.Principal == acl.Principal && AllowsOnCluster(other, operation, access.All)
		})
	}
	return !othersAllow(access.ClusterAction) || !othersAllow(access.Alter)
}

// MayHaveDisklessBrokers is also true if it cannot find out.
func MayHaveDisklessBrokers(ctx context.Context, plane Plane) bool {
	status, err := plane.ClusterStatus(ctx, &api.ClusterStatusRequest{})
	if err != nil || !status.Complete {
		return true
	}
	return slices.ContainsFunc(status.Brokers, func(b api.BrokerStatus) bool {
		return !slices.ContainsFunc(status.Members, func(m api.MemberStatus) bool { return m.NodeID == b.Name })
	})
}

// BrokerLoginWarnings precedes a deletion that takes a login or a permission from users. It returns none if the ACLs cannot be read,
// because the deletion then fails for the same reason.
func BrokerLoginWarnings(ctx context.Context, plane Plane, users ...string) (warnings []string) {
	if len(users) == 0 {
		return nil
	}
	principals, _ := BrokerPrincipals(ctx, plane)
	for _, user := range users {
		if principals[PrincipalOf(user)] {
			warnings = append(warnings, "stateless brokers may authenticate as "+strings.TrimPrefix(user, "User:")+
				"; brokers that lose their credentials or permissions stop serving")
		}
	}
	if len(warnings) == 0 || !MayHaveDisklessBrokers(ctx, plane) {
		return nil
	}
	return warnings
}
