package broker

import (
	"context"
	"iter"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/group"
	"github.com/cpnode/cpnode/ops"
)

// ControlPlane is everything that a broker needs of the control plane. *api.Embedded and *api.Remote implement it. Releases add
// methods, so a wrapper should embed this interface or one of those types.
type ControlPlane interface {
	Guarded
	// The group coordinator's methods include Settings, LeaderEpoch, ListTopics and DescribeTopic, which the rest of a broker calls too.
	group.Plane

	// FeatureLevel returns the cluster's feature level.
	FeatureLevel() uint64
	// ReadOnly returns why the cluster accepts no records, or nil.
	ReadOnly() error
	// Stateless reports that the process has no copy of the state, so that Watch does not begin with the topics.
	Stateless() bool
	// Watch follows the topics and brokers.
	Watch(ctx context.Context, from uint64) iter.Seq2[ops.WatchEvent, error]
	// IsWatchCurrent reports whether Watch has no event after the index seen, in a state that has reached the index upTo.
	IsWatchCurrent(ctx context.Context, seen, upTo uint64) bool
	// LogSource returns the means to learn which partitions have changed.
	LogSource() api.LogSource

	// Records
	CommitFile(context.Context, *ops.CommitFileRequest, ...api.Option) (*ops.CommitFileResponse, error)
	IsSafeToDeleteFile(context.Context, *ops.IsSafeToDeleteFileRequest, ...api.Option) (*ops.IsSafeToDeleteFileResponse, error)
	FindBatches(context.Context, *ops.FindBatchesRequest, ...api.Option) (*ops.FindBatchesResponse, error)
	ListOffsets(context.Context, *ops.ListOffsetsRequest, ...api.Option) (*ops.ListOffsetsResponse, error)
	DeleteRecords(context.Context, *ops.DeleteRecordsRequest, ...api.Option) (*ops.DeleteRecordsResponse, error)
	GetLogInfo(context.Context, *ops.GetLogInfoRequest, ...api.Option) (*ops.GetLogInfoResponse, error)
	GetProducerState(context.Context, *ops.GetProducerStateRequest, ...api.Option) (*ops.GetProducerStateResponse, error)

	// Topics
	FindTopics(context.Context, *ops.FindTopicsRequest, ...api.Option) (*ops.FindTopicsResponse, error)
	CreateTopics(context.Context, *ops.CreateTopicsRequest, ...api.Option) (*ops.CreateTopicsResponse, error)
	TrashTopics(context.Context, *ops.TrashTopicsRequest, ...api.Option) (*ops.TrashTopicsResponse, error)

	// Brokers and nodes
	RegisterNodeBroker(context.Context, *ops.RegisterNodeBrokerRequest, ...api.Option) (*ops.RegisterNodeBrokerResponse, error)
	BrokerHeartbeat(context.Context, *ops.BrokerHeartbeatRequest, ...api.Option) (*ops.BrokerHeartbeatResponse, error)
	FenceBroker(context.Context, *ops.FenceBrokerRequest, ...api.Option) (*ops.FenceBrokerResponse, error)
	ClusterStatus(context.Context, *api.ClusterStatusRequest, ...api.Option) (*api.ClusterStatusResponse, error)

	// Transactions
	InitProducer(context.Context, *ops.InitProducerRequest, ...api.Option) (*ops.InitProducerResponse, error)
	AddToTransaction(context.Context, *ops.AddToTransactionRequest, ...api.Option) (*ops.AddToTransactionResponse, error)
	EndTransaction(context.Context, *ops.EndTransactionRequest, ...api.Option) (*ops.EndTransactionResponse, error)
	DescribeTransactions(context.Context, *ops.DescribeTransactionsRequest, ...api.Option) (*ops.DescribeTransactionsResponse, error)
	ListTransactions(context.Context, *ops.ListTransactionsRequest, ...api.Option) (*ops.ListTransactionsResponse, error)

	// Group configs and share groups
	PutGroupConfig(context.Context, *ops.PutGroupConfigRequest, ...api.Option) (*ops.PutGroupConfigResponse, error)
	ClaimSharePartitions(context.Context, *ops.ClaimSharePartitionsRequest, ...api.Option) (*ops.ClaimSharePartitionsResponse, error)
	PutSharePartitions(context.Context, *ops.PutSharePartitionsRequest, ...api.Option) (*ops.PutSharePartitionsResponse, error)
	GetSharePartitions(context.Context, *ops.GetSharePartitionsRequest, ...api.Option) (*ops.GetSharePartitionsResponse, error)
	ListShareClients(context.Context, *ops.ListShareClientsRequest, ...api.Option) (*ops.ListShareClientsResponse, error)
	// ShareClientsVersion returns the version that ListShareClients would return, without a call to a node.
	ShareClientsVersion() int64

	// Users, ACLs and quotas
	ListUsers(context.Context, *ops.ListUsersRequest, ...api.Option) (*ops.ListUsersResponse, error)
	PutUser(context.Context, *ops.PutUserRequest, ...api.Option) (*ops.PutUserResponse, error)
	DescribeAcls(context.Context, *ops.DescribeAclsRequest, ...api.Option) (*ops.DescribeAclsResponse, error)
	CreateAcls(context.Context, *ops.CreateAclsRequest, ...api.Option) (*ops.CreateAclsResponse, error)
	DeleteAcls(context.Context, *ops.DeleteAclsRequest, ...api.Option) (*ops.DeleteAclsResponse, error)
	AlterQuota(context.Context, *ops.AlterQuotaRequest, ...api.Option) (*ops.AlterQuotaResponse, error)
	ListQuotas(context.Context, *ops.ListQuotasRequest, ...api.Option) (*ops.ListQuotasResponse, error)
	// QuotaVersion returns the version that ListQuotas would return, without a call to a node.
	QuotaVersion() int64

	// Migration
	CommitCopy(context.Context, *ops.CommitCopyRequest, ...api.Option) (*ops.CommitCopyResponse, error)
	CopyOffsets(context.Context, *ops.CopyOffsetsRequest, ...api.Option) (*ops.CopyOffsetsResponse, error)
	UpdateMigration(context.Context, *ops.UpdateMigrationRequest, ...api.Option) (*ops.UpdateMigrationResponse, error)
}

var _, _ ControlPlane = (*api.Embedded)(nil), (*api.Remote)(nil)

// Guarded is the part of a ControlPlane that authenticates and authorizes clients.
type Guarded interface {
	// Guard must not return nil.
	Guard() *access.Guard
}
