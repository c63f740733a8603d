// @ts-check
// What the page uses of the node's answers. /openapi.json says what the fields mean.

/**
 * @typedef {'healthy' | 'degraded' | 'down'} Severity
 * @typedef {{severity: Severity, node_id: string, title: string, cause: string, cure: string, code: string}} Finding
 * @typedef {{node_id: string, instance: string, raft_addr: string, http_addr: string, https_addr?: string,
 *   role: string, leader: boolean,
 *   reachable: boolean, last_contact_ms: number, last_index: number, commit_index: number, applied_index: number,
 *   clock_offset_ms: number, feature_level: number, disk_free_bytes: number, problem: string}} Member
 * @typedef {{complete: boolean, cluster_id: string, leader_id: string, term: number, feature_level: number,
 *   failures_tolerated: number, members: Member[], archive?: {state: string, lag_ms: number, problem: string},
 *   held_back?: {client_id: string, topic: string, bytes_per_second: number}[], objects?: {lost?: Damage[], has_more?: boolean}}} Status
 * @typedef {{object_key: string, problem: string, table?: string, obstacle?: string, more_ranges?: number,
 *   records?: {topic_name: string, partition: number, first_offset: number, last_offset: number}[]}} Damage
 * @typedef {{node_id: string, verdict: Severity, findings: Finding[], status: Status}} Health
 *
 * @typedef {{group_id: string, type: string, members: number, empty_since: number, partitions: number, lag_records: number,
 *   lag_ms: number, worst_topic: string, worst_partition: number, trend: string, records_read: number,
 *   estimated: boolean, committed_at: number, trashed_topics?: string[]}} Group
 * @typedef {{topic_id: string, topic_name: string, partitions: number, bytes: number, records: number,
 *   records_written: number, bytes_per_second?: number, month_bytes?: number}} Topic
 * @typedef {{name: string, partitions: number, bytes: number, since: number, due_at: number, late: boolean, topics?: string[]}} Item
 * @typedef {{kind: 'purge' | 'clean' | 'prune' | 'switch' | 'transaction', count: number, late: boolean, items: Item[],
 *   matching?: number, incomplete?: boolean}} Backlog
 * @typedef {{now_ms: number, surveyed_at: number, window_ms: number, topic_count: number, partition_count: number,
 *   group_count: number, bytes: number, records_written: number, records_read: number, records_read_incomplete?: boolean,
 *   bytes_written: number[],
 *   groups: Group[], topics: Topic[], waiting: Backlog[], bytes_per_second?: number, month_bytes?: number,
 *   matching_topics?: number, matching_groups?: number}} Overview
 *
 * @typedef {{topic_name: string, partition: number, offset: number, high_watermark: number, lag_records: number,
 *   lag_ms: number, estimated: boolean, committed_at: number}} PartitionLag
 * @typedef {{error: string, now_ms: number, summary: Group[], partitions: PartitionLag[], trashed?: PartitionLag[],
 *   next: {topic_id: string, partition: number}[]}} GroupLag
 * @typedef {{partition: number, error: string, log_start_offset: number, high_watermark: number, gap_offsets?: number,
 *   byte_size: number, dirty_bytes?: number, compacted_at?: number}} Log
 * @typedef {{error: string, topic_id: string, origin: string, partitions: number, config: Record<string, string>,
 *   topic_name: string, compacted_since?: number, inherited?: string[], logs: Log[]}} Described
 * @typedef {{partition: number, offset: number, end_offset: number, gap_offsets?: number, pending_since: number, passed: number, gap_from: number,
 *   gap_to: number}} TablePartition
 * @typedef {{catalog: string, database: string, name: string, version: number, behind_since?: number, waiting_erasures?: number,
 *   restored_at?: number, problem?: string, unchecked?: boolean}} TableGlue
 * @typedef {{error: string, name: string, topic_name: string, state: string, version: number, location: string, committed_at: number, writer: string,
 *   totals: {rows: number, files: number, bytes: number, undecoded: number, keyless?: number, erased?: number},
 *   problem?: string, damage?: string, config: Record<string, string>, erasures?: number, erased?: number, purged?: number, erasure_at?: number,
 *   glue?: TableGlue, missed?: {rows: number, fields: {name: string, cause: string, text: string}[]},
 *   metadata: string, split?: string, rewrites?: number, rewritten?: number, partitions: TablePartition[]}} IcebergTable
 * @typedef {{name: string, doc?: string, type: string | {type: 'struct', fields: IcebergField[]} |
 *   {type: 'list', element: IcebergField['type']} | {type: 'map', key: IcebergField['type'], value: IcebergField['type']}}} IcebergField
 * @typedef {{name: string, type: string, doc?: string}} IcebergColumn
 * @typedef {{columns: IcebergColumn[], notes?: {title: string, text: string}[],
 *   widening?: {types: Record<string, string>, done: number, files: number}}} IcebergMetadata
 * @typedef {{columns: string[], rows: (string | null)[][], more_columns: number}} TableRows
 * @typedef {{topic_id: string, topic_name: string, partitions: number, deleted_at: number, purge_at?: number}} ListedTopic
 *
 * @typedef {{name: string, role: string, credentials: {mechanism: string}[], tokens: {token_id: string, expires_at: number}[]}} User
 * @typedef {{resource_type: string, resource_name: string, pattern_type: string, principal: string, host: string, operation: string,
 *   permission: string}} ACL
 * @typedef {{entity: {user: string, client_id: string, default_user: boolean, default_client_id: boolean}, producer_byte_rate: number,
 *   consumer_byte_rate: number, controller_mutation_rate?: string}} Quota
 */

/**
 * Package api/console says what these mean.
 * @typedef {{partition: number, from: number, to: number}} Range
 * @typedef {{bytes?: string, size: number, decoded?: Decoded}} Field
 * @typedef {{json: {bytes?: string, size: number}, problem?: string, id: number, type: string, subject: string, version: number}} Decoded
 * @typedef {{subject: string, version: number, id: number, type: string, text?: string,
 *   references?: {name: string, subject: string, version: number}[]}} SchemaVersion
 * @typedef {{enabled: boolean, subjects: SchemaVersion[], total: number}} SchemaSubjects
 * @typedef {{versions: number[], compatibility: string, shown: SchemaVersion, against: SchemaVersion | null}} SchemaSubject
 * @typedef {{partition: number, offset: number, last_offset: number, timestamp: number, kind?: string, problem?: string, key: Field,
 *   value: Field, headers?: {key: Field, value: Field}[], header_count: number, codec: string, producer_id: string}} KafkaRecord
 * @typedef {{records: number, reason: string}} Unsearched
 * @typedef {{topic_id: string, records: KafkaRecord[], rest: Range[], newer: Range[], scanned: number, left: number, limited: boolean,
 *   past_until?: boolean, problem?: string, unsearched?: Unsearched}} RecordsPage
 * @typedef {{type: string, state: string, protocol_type: string, assignor: string, epoch: number, broker_id: number, member_count: number,
 *   members: {id: string, instance_id: string, client_id: string, client_host: string,
 *   assigned: {topic: string, partitions: number[]}[],
 *   tasks?: Record<'active' | 'standby', {subtopology: string, partitions: number[]}[]>}[],
 *   not_ready?: string, dead_letters?: DeadLetters}} Membership
 * @typedef {{lines: string, records: number, aborted: number, pending: number, undecoded: number, unsearched?: Unsearched, incomplete?: string}} Export
 * @typedef {{topic: string, waiting: number, incomplete?: boolean, problem?: string}} DeadLetters
 * @typedef {{count: number, failed: number, micros: number}} Requests
 * @typedef {{ms: number, produced_bytes: number, inline_bytes: number, fetched_bytes: number, put: Requests, get: Requests,
 *   list: Requests, delete: Requests}} Counts
 * @typedef {{store: string, store_problem?: string, connections: number, recent: Counts, long: Counts, source?: object}} Usage
 * @typedef {{id: number, name: string, diskless: boolean, zone: string, fenced: boolean,
 *   listeners: {name: string, protocol: string, addr: string}[] | null,
 *   usage: Usage | null}} Broker
 * @typedef {{cents: number, storage_cents: number, request_cents: number, zone_cents: number}} Bill
 * @typedef {{ready: boolean, priced: boolean, measured_ms: number, silent: number, bill: Bill, provider?: string, price_warning?: string,
 *   items: {cause: string, title: string, amount: number, cents: number}[],
 *   topics: {topic_name: string, bytes_per_second: number, month_bytes: number, bill: Bill}[],
 *   clients: {client_id: string, zone: string, produce_bytes_per_second: number, fetch_bytes_per_second: number, cents: number,
 *   cure: string}[],
 *   matching_topics?: number, more_clients?: boolean,
 *   most_batches?: {topic_name: string, batches_per_second: number, batch_bytes: number, cents: number, remedy: string}[]}} Estimate
 * @typedef {{rejected?: {topic: string, reason: string, batches: number}[],
 *   throttled?: {user: string, request: string, ms: number}[],
 *   failed?: {group_id: string, event: string, records: number}[],
 *   incomplete?: {rejected?: boolean, throttled?: boolean, failed?: boolean}, recent_start?: boolean}} ClientProblems
 * @typedef {{user: string, sees_cluster: boolean, sees_all_topics: boolean, sees_all_groups: boolean, sees_all_subjects: boolean,
 *   actions: string[]}} Viewer
 * @typedef {{brokers: Broker[], nodes: {id: string, zone: string, usage: Usage | null}[]}} Cluster
 * @typedef {{topic_name: string, partitions: number, phase: string, switching: boolean, reverting: boolean, waiting: string,
 *   failure: string, problem: string, bytes: number, lag_records: number, lag_ms: number, direct_write_at: number,
 *   stray_writes: boolean}} MigratingTopic
 * @typedef {{group_id: string, members: number, moved: boolean, denied: boolean, topics: string[], other_topics: string[]}} MigratingGroup
 * @typedef {{topic?: string, group_id?: string}} Subject
 * @typedef {{end_ms: number, step_ms: number, series: Record<string, number[] | undefined>, omitted: boolean}} History
 * @typedef {{name: string, value: string, source: string, no_effect?: string}} Config
 * @typedef {{topics: MigratingTopic[], groups: MigratingGroup[], problem: string}} Migration
 */

/**
 * Package server/internal/action says what these mean.
 * @typedef {{read_only: boolean, unavailable: Record<string, string | undefined>}} Offer
 * @typedef {{question: string, warnings?: string[], destructive: boolean, table?: string[][], outdated: boolean,
 *   confirmation: object}} Preview
 */

/**
 * The dialog of an action. input() reads its fields, and may throw an Error for the user. Without fields it opens with the
 * preview. verb labels the button that makes the change, and next() is the address to show afterwards. explain() adds
 * a note to a cell of the preview. A form with read() changes nothing: that runs in place of the action, and returns what it has done.
 * @typedef {{action: string, title: import('./dom.js').Child, verb: string, fields?: import('./dom.js').Child,
 *   previewed?: boolean, input: () => object, next?: () => string, explain?: (row: string[], cell: string) => string,
 *   read?: () => Promise<string>}} Form
 */

/**
 * What one address of the page shows. Its feeds are asked while it is shown, and it is drawn again after each event that it handles.
 * Its forms are those that its action buttons open, and changed() is called once one of them has made its change.
 * @typedef {{title: string, feeds: import('./feed.js').Feed<unknown>[], draw: () => import('./dom.js').Child,
 *   handle?: (event: Event) => unknown, forms?: Record<string, (subject: string) => Form>, changed?: () => void}} View
 */

export {};
