/** Client of Fastpaca Context Store. The package's README has examples. */
export { FastpacaClient, createClient } from './client.js';
export { Context } from './context.js';
export { Draft } from './draft.js';
export { FastpacaError } from './errors.js';
export type { AgeFilter, ContextsOptions, ContextsPageOptions, FeedOptions, MetadataFilter, OwnerFilter, PreviewPurgeOptions, PromoteOptions, PurgeContextsOptions, PurgeFilter, SearchOptions, TokenOptions } from './client.js';
export type {
  AppendOptions,
  EventsOptions,
  ForkOptions,
  GuardedOptions,
  MessageName,
  MessagesOptions,
  PageOptions,
  PurgeOptions,
  SaveOptions,
  TailOptions,
  TurnOptions,
  UsageReport,
  WindowOptions,
} from './context.js';
export type { DraftOptions } from './draft.js';
export type { ErrorCode, ErrorDetails } from './errors.js';
export type { CallOptions, FastpacaClientConfig, RequestOptions, WriteOptions } from './transport.js';
export type * from './types.js';
