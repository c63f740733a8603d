// @ts-check
// What the page uses of the node's answers. /openapi.json says what the fields mean.

/**
 * @typedef {'healthy' | 'degraded' | 'down'} Severity
 * @typedef {{severity: Severity, node_id: string, title: string, cause: string, cure: string}} Finding
 * @typedef {{node_id: string, instance: string, raft_addr: string, http_addr: string, https_addr?: string,
 *   role: string, leader: boolean,
 *   reachable: boolean, last_contact_ms: number, last_index: number, commit_index: number, applied_index: number,
 *   clock_offset_ms: number, feature_level: number, disk_free_bytes: number, problem: string}} Member
 * @typedef {{complete: boolean, cluster_id: string, leader_id: string, term: number, feature_level: number,
 *   failures_tolerated: number, members: Member[], archive?: {state: string, lag_ms: number},
 *   held_back?: {client_id: string, topic: string, bytes_per_second: number}[]}} Status
 * @typedef {{node_id: string, verdict: Severity, findings: Finding[], status: Status}} Health
 *
 * @typedef {{group_id: string, members: number, empty_since: number, partitions: number, lag_records: number,
 *   lag_ms: number, worst_topic: string, worst_partition: number, trend: string, records_read: number,
 *   estimated: boolean, committed_at: number}} Group
 * @typedef {{topic_id: string, topic_name: string, partitions: number, bytes: number, records: number,
 *   records_written: number}} Topic
 * @typedef {{name: string, partitions: number, bytes: number, since: number, due_at: number, late: boolean}} Item
 * @typedef {{kind: 'purge' | 'clean' | 'prune' | 'switch' | 'transaction', count: number, late: boolean, items: Item[]}} Backlog
 * @typedef {{now_ms: number, surveyed_at: number, window_ms: number, topic_count: number, partition_count: number,
 *   group_count: number, bytes: number, records_written: number, records_read: number, bytes_written: number[],
 *   groups: Group[], topics: Topic[], waiting: Backlog[]}} Overview
 *
 * @typedef {{topic_name: string, partition: number, offset: number, high_watermark: number, lag_records: number,
 *   lag_ms: number, estimated: boolean, committed_at: number}} PartitionLag
 * @typedef {{error: string, now_ms: number, summary: Group[], partitions: PartitionLag[],
 *   next: {topic_id: string, partition: number}[]}} GroupLag
 * @typedef {{partition: number, error: string, log_start_offset: number, high_watermark: number,
 *   byte_size: number, dirty_bytes?: number, compacted_at?: number}} Log
 * @typedef {{error: string, topic_id: string, origin: string, partitions: number, config: Record<string, string>,
 *   topic_name: string, compacted_since?: number, logs: Log[]}} Described
 */

/**
 * What one address of the page shows. Its feeds are asked while it is shown.
 * @typedef {{title: string, feeds: import('./feed.js').Feed<unknown>[], draw: () => import('./dom.js').Child}} View
 */

export {};
