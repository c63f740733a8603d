package problem

const (
	keepOtherNodes = " Do not stop another node."
	sharedObjects  = "Topics share objects, and an object is deleted only `file.cleaner.retention.period.ms` after its last record, " +
		"so delete the oldest records of every topic."
)

// The problems of a node as a member of the Raft cluster. The subject is the node's ID.
var (
	NodeUnreachable = define("node_unreachable", degraded, "node {} is unreachable",
		"Start the node, or restore network connectivity. If its disk is lost or corrupt, start the node with an empty data directory. "+
			"If the node is permanently lost, run `cpnode cluster remove {}` and add a new node.")
	RaftPortUnreachable = define("raft_port_unreachable", degraded, "node {} cannot be reached at its raft port",
		"Check the firewall, and any proxy, between the other nodes and this node's raft address.")
	LeaderUnreachable = define("leader_unreachable", degraded, "node {} cannot connect to the leader",
		"Check the firewall and the network between this node and the leader.")
	NodeLagging = define("node_lagging", degraded, "node {} is lagging",
		"Check the node's disk and network. Do not stop another node until this node has caught up.")
	CatchingUp = define("catching_up", degraded, "node {} is catching up",
		"No action is needed. Do not stop another node or change the leader, because the state transfer would restart.")
	CatchUpRepeated = define("catch_up_repeated", degraded, "node {} needs the state again",
		"An earlier state transfer failed. If that repeats although the node keeps running, check the node's log, free space and "+
			"network."+keepOtherNodes)
	CatchUpTooSlow = define("catch_up_too_slow", degraded, "node {} cannot catch up",
		"Give the node a faster disk or network, or write less until it has caught up; `inline.budget.bytes` limits the records in the "+
			"Raft log."+keepOtherNodes)
	CatchUpNoSpace = define("catch_up_no_space", degraded, "node {} cannot catch up",
		"Free or add space on the leader's disk, which stores everything that is written during the state transfer."+keepOtherNodes)
	DiskHung = define("disk_hung", degraded, "node {} has a hung disk",
		"Check the node's disk.")
	DiskSlow = define("disk_slow", degraded, "node {} has a slow disk",
		"Check the node's disk. If all disks are that slow, raise `leader.slow.disk.ms`.")
	DiskLow = define("disk_low", degraded, "node {} is low on disk space",
		"Free or add space on the node's disk. If the state file is near `state.max.bytes`, raise that limit or delete topics.")
	DiskFull = define("disk_full", degraded, "node {} has a full disk",
		"Free or add space on the node's disk. The node then catches up automatically.")
	StateCorrupt = define("state_corrupt", degraded, "node {} has no usable state",
		"The node fetches the state from another node automatically. Check the node's disk and log.")
	NotJoined = define("not_joined", degraded, "node {} is not part of a cluster yet",
		"Start the node's peers. To add the node to a running cluster, use `cpnode cluster join`. "+
			"If a majority of the voters have lost their data, see `cpnode recover --help` instead.")
	PrefixOwned = define("prefix_owned", degraded, "node {} is empty, but its bucket has a cluster",
		"If that cluster is still running, list its current nodes in `peers`. Only if that cluster has lost its disks, restore it with "+
			"`cpnode restore --from-bucket`. For a new cluster, use another prefix.")
	WaitingForStore = define("waiting_for_store", degraded, "node {} is waiting for its object store",
		"Follow the message above. `cpnode store check` and `cpnode archive status` examine the store.")
	WrongStore = define("wrong_store", degraded, "node {} does not use the cluster's object store",
		"Give the node the `object.store.*` settings of the other nodes, and restart it.")
	LevelTooLow = define("level_too_low", degraded, "node {} does not serve the cluster's feature level",
		"Run `cpnode cluster upgrade`. If a node or a broker runs a release before 0.8.0, upgrade or stop it first.")
	NodeRemoving = define("node_removing", degraded, "node {} is being removed",
		"If `cpnode cluster remove` has exited, run it again, or restart the node to keep its broker.")
	NodeRemoved = define("node_removed", degraded, "node {} was removed from the cluster",
		"Stop the node. It can rejoin only with an empty data directory.")
	NodeOther = define("node_problem", degraded, "node {} has a problem",
		"Check the node's log, and restart the node if it has stopped.")
)

// The problems that a node or a stateless broker reports about itself. The subject is "node ID" or "broker NAME". Each code is also a
// cause in the health report.
var (
	Store = define("object_store", degraded, "{} cannot use the object store",
		"Run `cpnode store check` on that machine with the same settings, and compare the settings with those of the other nodes.")
	StoreSlow = define("object_store_slow", degraded, "{} finds the object store slow",
		"Check the network of that machine, and the load on the store. Clients are slowed down to the rate that the store accepts.")
	StoreThrottled = define("object_store_throttled", degraded, "{} is throttled by the object store",
		"Check the store's request limits, and other users of the bucket.")
	StoreSilent = define("object_store_silent", degraded, "{} has had unresponsive connections to the object store",
		"The connections were replaced. Check whether a NAT gateway, firewall or load balancer drops idle connections.")
	StaleState = define("stale_state", degraded, "{} has a stale state",
		"Check the disk and the network of that machine.")
	Address = define("address", degraded, "{} is not reached at its advertised address", AddressRemedy)
	Peer    = define("peer", degraded, "{} cannot forward the requests of groups",
		"Open the network path to that address, or stop the unreachable broker and correct its `broker.peer.addr`. "+
			"The members of the affected groups reconnect until they reach their coordinator.")
	LeaderPath = define("leader_path", degraded, "{} cannot reach the leader directly",
		"Open the network path from that broker to that address. Meanwhile the broker serves its clients through another node.")
	Unreadable = define("unreadable", degraded, "{} cannot read some records",
		"The broker's log lists the keys of the objects. The problem clears within minutes after the objects are repaired. "+
			"If the status does not list the objects as lost, compare the broker's `object.store.*` settings and network path with "+
			"the leader's.")
	OAuthSettings = define("oauth_settings", degraded, "{} has other OAuth settings",
		"Give all nodes and brokers the same settings. Until then, a token's permissions and denials depend on which process it reaches.")
	TableStore = define("table_store", degraded, "{} has another store for tables",
		"Give all nodes and brokers the same `table.store.url`. Until then, no table is created or moved.")
	GlueSettings = define("glue_settings", degraded, "{} has other Glue settings",
		"Give all nodes the same `table.glue.*` keys. Until then, whether Glue is updated depends on which node is the leader.")
	AuditDropped = define("audit_log", degraded, "{} has dropped audit events",
		"The `dropped` lines of the audit log identify a client that caused too many events. "+
			"Otherwise check the destination of `audit.log.file`.")
	NoAuditLog = define("no_audit_log", degraded, "{} has no audit log",
		"Set `audit.log.file` on all nodes and brokers. Until then, requests to this process are not logged.")
	Certificate = define("certificate", degraded, "{} has rejected its new TLS files",
		"Correct the files before the process restarts. The process uses the previous files until then, but cannot after a restart.")
	BrokerOther = define("broker_problem", degraded, "{} has a problem",
		"Check the log of that process. This program does not know the problem, so a later release may suggest a remedy.")
)

// AddressRemedy is the remedy for Address.
const AddressRemedy = "Correct `kafka.advertised.addr`, `kafka.tls.advertised.addr` or `advertised.listeners` and restart it, " +
	"or open the path to that address. Clients of its partitions wait until then, or until it is stopped."

// The problems of the whole cluster. A subject is described where there is one.
var (
	NoLeader = define("no_leader", down, "no leader",
		"An election takes a few seconds. If this persists, start the nodes that are down, or restore network connectivity "+
			"between them. If a majority has lost its data, see `cpnode recover --help`.")
	StoreOutage = define("object_store_outage", degraded, "{} is unavailable",
		"Run `cpnode store check` with the nodes' settings. Meanwhile small writes, which are stored inline, "+
			"and cached reads still succeed.")
	MergeLagging = define("merge_lagging", degraded, "merging is lagging",
		"Check the node logs for merger errors. If there are none, raise or remove `merge.max.bytes.per.second`, or add brokers.")
	// The subject is the remaining time.
	RetentionPaused = define("retention_paused", info, "time-based retention starts in {}",
		"Retention starts automatically. If the clocks are wrong, correct them before then.")
	// The subject is the broker's name. A stateless broker holds no data, and may have been replaced under another name.
	BrokerTimedOut = define("broker_timed_out", info, "broker {} has timed out",
		"If the broker should be running, check its process, its `/readyz` and its connection to the nodes. "+
			"The broker returns to service automatically.")
	// Every rolling upgrade passes through this state.
	OlderBrokers = define("older_brokers", info, "some brokers run an older release",
		"Upgrade or stop those brokers before `cpnode cluster upgrade`.")
	BrokersBelowLevel = define("brokers_below_level", info, "some brokers run an older release",
		"Upgrade or stop those brokers. The nodes reject them, because they do not support the cluster's feature level.")
)

// The problems of the archive, and of the ownership of the object store prefix.
var (
	ClusterEnded = define("cluster_ended", down, "this cluster has ended",
		"Stop the nodes of this cluster, and point the clients at the cluster that replaces it.")
	ClusterReadOnly = define("cluster_read_only", degraded, "this restored cluster is read-only",
		"After a drill, stop this cluster. If the other cluster's archive is newer (`cpnode archive status`), "+
			"use `cpnode restore --from-bucket`. To replace the other cluster and discard its archive, run `cpnode archive claim`.")
	ClusterRolledBack = define("cluster_rolled_back", degraded, "this cluster is read-only, because it is missing archived writes",
		"If one node still has its current disk, stop the nodes, and run `cpnode recover` on that node. "+
			"Otherwise stop the nodes, empty their data directories, and run `cpnode restore --from-bucket`. "+
			"To discard those writes, stop the nodes and any other copy, and run `cpnode recover` and then `cpnode archive claim`.")
	ClusterForked = define("cluster_forked", degraded, "no objects are deleted",
		"Keep the copy that has your records, and stop the other copy permanently. Then run `cpnode archive claim`.")
	ForeignStore = define("foreign_store", degraded, "the leader has another cluster's object store",
		"Correct the `object.store.*` settings, including the prefix, and restart the nodes.")
	StoreFull = define("store_full", degraded, "the object store is full",
		"Raise the quota, or add space. Otherwise delete records, and run `cpnode archive abandon`. "+
			"That command deletes the archive, so the cluster cannot be restored from the bucket until you start a new archive. "+
			sharedObjects)
	StoreFullWithoutArchive = define("store_full_no_archive", degraded, "the object store is full",
		sharedObjects+" Once there is space, `cpnode archive claim` starts a new archive.")
	ArchiveLagging = define("archive_lagging", degraded, "the archive is not up to date",
		"Check the object store and the leader's log. No objects are deleted until the archive has caught up.")
	EarlierObjectsKept = define("earlier_objects_kept", info, "objects of an earlier cluster are not deleted",
		"Once the earlier cluster is gone, run `cpnode archive claim`.")
)

// The problems of stored objects.
var (
	// The subject is the number of objects. The status replaces this general remedy with the steps that apply to the listed objects.
	ObjectsLost = define("objects_lost", degraded, "{} cannot be read",
		"Run `cpnode archive repair` with a mirror's copy. "+
			"If records are lost in every copy, `cpnode files give-up` lets consumers continue.")
	ObjectsInOtherStore = define("objects_in_other_store", degraded, "recent uploads are missing from the cluster's object store",
		"The objects were uploaded to another object store, such as a replica, or were deleted soon after their upload. "+
			"Run `cpnode archive repair --from URL` with that other store, or with a mirror's copy. "+
			"Consumers may wait at those records until then. The list can still grow, and a restart of the writer clears it, "+
			"so keep the other store until `cpnode check --objects` finds nothing missing. "+
			"After the records were merged, deleted or given up, this problem remains until the objects' grace period ends.")
	ObjectsRepaired = define("objects_repaired", info, "objects were repaired from the copy",
		"Find out why the store has lost the objects: check its disks, its logs and the bucket's lifecycle rules.")
	RepairCopyUnusable = define("repair_copy_unusable", degraded, "the copy for automatic repair cannot be used",
		"Check `repair.copy.url` and `repair.copy.config` on the leader, and that the mirror has finished its first copy. "+
			"The credentials need permission to get and list.")
	ScrubLagging = define("scrub_lagging", degraded, "the scrub is behind",
		"Check the object store, or raise `scrub.period.ms`.")
)
