package main

import "github.com/twmb/franz-go/pkg/kmsg"

// These requests fail on both sides: neither has a second log directory, or a secret for delegation tokens.

func (g *generator) alterReplicaLogDirs() kmsg.Request {
	topic := kmsg.AlterReplicaLogDirsRequestDirTopic{Topic: g.dataTopic(), Partitions: []int32{g.Int32N(dataPartitions)}}
	dir := kmsg.AlterReplicaLogDirsRequestDir{Dir: pick(g, "/missing", "/other"), Topics: []kmsg.AlterReplicaLogDirsRequestDirTopic{topic}}
	return &kmsg.AlterReplicaLogDirsRequest{Dirs: []kmsg.AlterReplicaLogDirsRequestDir{dir}}
}

func (g *generator) principalType() string { return pick(g, "User", "Group") }

func (g *generator) createDelegationToken() kmsg.Request {
	renewer := kmsg.CreateDelegationTokenRequestRenewer{PrincipalType: g.principalType(), PrincipalName: g.user()}
	return &kmsg.CreateDelegationTokenRequest{
		OwnerPrincipalType: new(g.principalType()),
		OwnerPrincipalName: pick(g, nil, new(g.user())),
		Renewers:           []kmsg.CreateDelegationTokenRequestRenewer{renewer},
		MaxLifetimeMillis:  pick[int64](g, -1, 1000),
	}
}

func (g *generator) renewDelegationToken() kmsg.Request {
	return &kmsg.RenewDelegationTokenRequest{HMAC: []byte(pick(g, "", "token")), RenewTimeMillis: pick[int64](g, -1, 1000)}
}

func (g *generator) expireDelegationToken() kmsg.Request {
	return &kmsg.ExpireDelegationTokenRequest{HMAC: []byte(pick(g, "", "token")), ExpiryPeriodMillis: pick[int64](g, -1, 1000)}
}

func (g *generator) describeDelegationToken() kmsg.Request {
	owners := []kmsg.DescribeDelegationTokenRequestOwner{{PrincipalType: g.principalType(), PrincipalName: g.user()}}
	return &kmsg.DescribeDelegationTokenRequest{Owners: pick(g, nil, owners)}
}
