package main

import (
	"context"
	"fmt"
	"slices"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
)

const brokerLoginReason = "brokers without disks may log in as this user"

// brokerPrincipals are those that brokers without disks may log in as. The cluster does not record a broker's login,
// so they are known by their permissions: only a broker needs cluster-action, and all counts while there is one.
func brokerPrincipals(ctx context.Context, client *api.Client) (map[string]bool, error) {
	found, err := client.DescribeAcls(ctx, &ops.DescribeAclsRequest{ResourceType: ops.ResourceCluster, Permission: ops.Allow})
	if err != nil {
		return nil, err
	}
	allCounts := false
	if slices.ContainsFunc(found.ACLs, func(acl ops.ACL) bool { return allowsOnCluster(acl, access.All) }) {
		allCounts = mayHaveDisklessBrokers(ctx, client)
	}
	principals := map[string]bool{}
	for _, acl := range found.ACLs {
		if allowsOnCluster(acl, access.ClusterAction) || allCounts && allowsOnCluster(acl, access.All) {
			principals[acl.Principal] = true
		}
	}
	return principals, nil
}

func allowsOnCluster(acl ops.ACL, operations ...access.Operation) bool {
	return acl.Permission == ops.Allow && acl.ResourceType == ops.ResourceCluster &&
		slices.Contains(operations, access.Operation(acl.Operation))
}

// neededByBrokers reports whether an ACL gives a permission that a broker needs.
func neededByBrokers(acl ops.ACL) bool {
	return allowsOnCluster(acl, access.ClusterAction, access.Alter, access.All)
}

// mayHaveDisklessBrokers is also true if it cannot find out.
func mayHaveDisklessBrokers(ctx context.Context, client *api.Client) bool {
	status, err := client.ClusterStatus(ctx, &api.ClusterStatusRequest{})
	if err != nil || !status.Complete {
		return true
	}
	return slices.ContainsFunc(status.Brokers, func(b api.BrokerStatus) bool {
		return !slices.ContainsFunc(status.Members, func(m api.MemberStatus) bool { return m.NodeID == b.Name })
	})
}

// warnIfBrokerLogin precedes a deletion that names a user. It is silent if the ACLs cannot be read: the deletion then
// fails for the same reason.
func warnIfBrokerLogin(ctx context.Context, s *session, user string) {
	principals, err := brokerPrincipals(ctx, s.Client)
	if err == nil && principals[principalOf(user)] && mayHaveDisklessBrokers(ctx, s.Client) {
		warn(s.cmd, fmt.Sprintf("brokers without disks may log in as %s; those that lose their login or permissions stop serving", user))
	}
}

const olderBrokersStop = "brokers without disks of 0.4.0 or earlier stop serving while an ACL denies something to a group"

// warnOfGroupDenials precedes the creation of ACLs. The cluster does not record a broker's release, so any may be older.
func (s *session) warnOfGroupDenials(ctx context.Context, acls []ops.ACL) {
	deniesGroup := func(acl ops.ACL) bool { return acl.NamesGroup() && acl.Permission == ops.Deny }
	if slices.ContainsFunc(acls, deniesGroup) && mayHaveDisklessBrokers(ctx, s.Client) {
		warn(s.cmd, olderBrokersStop+"; if you have any, upgrade them or delete the denial")
	}
}
