// These types describe the HTTP API's responses, limited to the fields that the page reads.
// A request that names `columns` receives only those fields.

import type {Samples} from './chart.js';
import type {Rights} from './parts.js';

/** Clients choose the keys and values of arguments, headers and policy definitions. */
export type Table = Record<string, unknown>;

export type Named = {name: string};

/** A list has this form when the request names a `page`. */
export type Page<Row> =
  {items: Row[], page_count: number, filtered_count: number, total_count: number};

/** Rates are per second. The average and the samples are present only on request. */
export type Details = {rate: number, avg_rate?: number, samples?: Samples};

/** Each counter has its history in a field with the suffix `_details`. */
export type Counters = {[name: `${string}_details`]: Details | undefined};

export type Listener = {node: string, protocol: string, ip_address: string, port: number};

export type Overview = {
  node: string, cluster_name: string, leveret_version: string, listeners?: Listener[],
  exchange_types?: {name: string, description: string}[], unavailable_queues?: number,
  queue_totals?: Counters, message_stats?: Counters,
  started_at?: number, replicated_queues?: ReplicaGroup[], guest_is_open?: boolean,
};

/** It counts the replicated queues whose replicas are in the same state. */
export type ReplicaGroup = {queues: number, has_leader: boolean, online: number, replicas: number};

/** The measurements are meaningful only while the node is `running`. */
export type ClusterNode = {
  name: string, running: boolean, uptime: number,
  mem_used: number, mem_limit: number, mem_alarm: boolean,
  disk_free: number, disk_free_limit: number, disk_free_alarm: boolean,
  storage_problems?: string[],
  login_problems?: string[],
  fd_used: number, fd_total: number,
};

export type LogExcerpt =
  {lines: {time: number, level: string, text: string}[], position: number, gap: boolean};

export type FeatureFlag = {name: string, state: string, desc: string};

export type DeprecatedFeature = {
  name: string, state: string, desc: string,
  clients?: {
    vhost: string, user: string, peer_host: string, product: string, connection_name: string,
    resource: string, count: number, last_used_at: number,
  }[],
};

export type Connection = {
  name: string, user_provided_name?: string, user: string, vhost: string, node: string,
  client_properties: {product?: string, version?: string, platform?: string, client_id?: string},
  state: string, channels: number, consumers: number, peer_host: string, connected_at: number,
  ssl: boolean, ssl_protocol?: string | null, ssl_cipher?: string | null,
  protocol: string, timeout: number, frame_max: number,
  recv_oct: number, recv_oct_details?: Details, send_oct: number, send_oct_details?: Details,
};

export type Channel = {
  name: string, vhost: string, user: string, node: string, state: string,
  connection_details: {name: string}, consumer_details?: Consumer[],
  confirm: boolean, transactional: boolean,
  consumer_count: number, prefetch_count: number,
  messages_unacknowledged: number, messages_unconfirmed: number, message_stats?: Counters,
};

export type Consumer = {
  consumer_tag: string, queue: {name: string, vhost: string},
  channel_details:
    {name: string, connection_name: string, user: string, user_provided_name?: string},
  ack_required: boolean, activity_status: string, prefetch_count: number,
  messages_unacknowledged: number, unacknowledged_ms: number,
  offset?: number, offset_lag?: number,
};

/** A queue whose `state` is `down` has only its name, type, flags and arguments. */
export type Queue = {
  name: string, vhost: string, type: string, node: string, state: string, paused?: boolean,
  durable: boolean, auto_delete: boolean, exclusive: boolean, arguments: Table,
  delivery_limit?: number | string, messages_delayed?: number, messages_dlx?: number,
  dropped_by_delivery_limit?: number, dropped_by_delivery_limit_at?: number,
  dead_letter_problem?: string, message_bytes_ready?: number,
  policy?: string | null, operator_policy?: string | null, declared_by?: string, rights?: Rights,
  effective_policy_definition?: Table,
  consumers: number, consumer_details?: Consumer[],
  leader?: string, members?: string[], online?: string[],
  messages: number, messages_ready: number, messages_unacknowledged: number,
  oldest_message_age?: number | null, message_stats?: Counters,
  first_offset?: number, next_offset?: number, message_bytes?: number,
  stored_offsets?: StoredOffset[],
} & Counters;

/** A stream remembers under this name where the next consumer starts. */
export type StoredOffset = {name: string, offset: number, offset_lag: number};

export type Message = {
  position: number, exchange: string, routing_key: string,
  payload: string, payload_encoding: string, payload_bytes: number,
  properties: {headers?: Table} & Table,
  published_at?: number, redelivered?: boolean, delivery_count?: number, due_at?: number,
};

/** `total` messages were ready, and all later ones have a position from `end` on. */
export type Extent = {total: number, end: number};

/** This is an entry of the `x-death` header. Clients can put any value into its other fields. */
export type Death = {
  queue: string, reason?: unknown, count?: any, time?: unknown,
  exchange?: unknown, 'routing-keys'?: unknown,
};

export type Exchange = {
  name: string, vhost: string, type: string, durable: boolean, auto_delete: boolean,
  internal: boolean, messages_delayed?: number,
  arguments: Table, policy?: string | null, rights?: Rights, message_stats?: Counters,
};

export type Binding = {
  vhost: string, source: string, destination: string, destination_type: 'queue' | 'exchange',
  routing_key: string, properties_key: string, arguments: Table,
};

/** An exchange's `route` operation reports where a message would be delivered. */
export type Route = {routed: boolean, queue_count: number, queues: string[], exchanges: string[]};

export type Policy = {
  name: string, vhost: string, pattern: string, 'apply-to': string, priority: number,
  definition: Table,
};

export type Parameter = {name: string, vhost: string, value: Table};

/** Shovels and federation links share these fields. A stopped link has no `node`. */
export type LinkCounters = {
  vhost: string, node?: string, forwarded?: number, forwarded_details?: Details,
  last_error?: string, last_error_at?: number,
};

export type Shovel = {
  name: string, state: string, reason?: string, warning?: string,
  src_uri?: string, src_queue?: string, src_exchange?: string,
  dest_uri?: string, dest_queue?: string, dest_exchange?: string,
} & LinkCounters;

export type FederationLink = {
  id: string, type: 'exchange' | 'queue', upstream: string, status: string, error?: string,
  uri?: string, exchange?: string, upstream_exchange?: string,
  queue?: string, upstream_queue?: string, warning?: string,
} & LinkCounters;

export type Account = {
  name: string, tags: string[], limits: Record<string, number>,
  password_hash: string, hashing_algorithm: string,
};

export type Permission =
  {user: string, vhost: string, configure: string, write: string, read: string};

export type TopicPermission =
  {user: string, vhost: string, exchange: string, write: string, read: string};

export type Vhost = {
  name: string, description: string, default_queue_type?: string, tracing: boolean,
  messages?: number, unavailable_queues?: number,
};

export type VhostLimits = {vhost: string, value: Record<string, number>};
