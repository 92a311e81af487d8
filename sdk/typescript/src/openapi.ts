// Written by `npm run types` from httpd/openapi.json. Do not edit.
export type paths = Record<string, never>;
export type webhooks = Record<string, never>;
export interface components {
    schemas: {
        /** @description The body of every error response. */
        Error: {
            /**
             * @description Stable error code, for programs.
             * @enum {string}
             */
            error: "budget_too_small" | "claim_lost" | "too_many_edits" | "too_many_drafts" | "draft_ended" | "conflict" | "context_corrupt" | "context_exists" | "context_not_found" | "context_purged" | "context_tombstoned" | "message_not_found" | "drain_refused" | "headers_too_large" | "idempotency_key_reused" | "internal_error" | "invalid_context_config" | "invalid_context_id" | "invalid_message_id" | "invalid_draft" | "invalid_json" | "invalid_message" | "invalid_metadata" | "invalid_query" | "invalid_replacement" | "invalid_request" | "invalid_summary" | "invalid_usage" | "messages_lost" | "method_not_allowed" | "node_not_found" | "not_found" | "overloaded" | "payload_too_large" | "purge_refused" | "raft_timeout" | "rate_limited" | "request_timeout" | "storage_full" | "summary_claimed" | "summary_exists" | "too_many_streams" | "unauthorized" | "origin_not_allowed" | "forbidden" | "invalid_token" | "tokens_off" | "unavailable" | "unsupported_media_type";
            /**
             * Format: int64
             * @description With raft_timeout of a purge by filter: the contexts that this request has purged.
             */
            purged?: number;
            /**
             * Format: int64
             * @description With budget_too_small in a window_error: the smallest budget_tokens that succeeds.
             */
            needed_tokens?: number;
            /** @description Explanation for people. Its wording may change. */
            message: string;
        };
        ConflictError: {
            /**
             * @description Code of the error.
             * @enum {string}
             */
            error: "conflict" | "tokens_off" | "context_tombstoned" | "drain_refused" | "idempotency_key_reused" | "summary_exists" | "summary_claimed" | "claim_lost" | "purge_refused" | "too_many_edits" | "too_many_drafts";
            /** @description Explanation for people. Its wording may change. */
            message: string;
            /**
             * Format: int64
             * @description The current version, with error conflict.
             */
            version?: number;
            /**
             * Format: int64
             * @description The current version of the metadata, if if_metadata_version does not match.
             */
            metadata_version?: number;
            offset?: components["schemas"]["DraftOffset"];
            /**
             * Format: int64
             * @description Seq of the newest message, with error conflict of an import that does not follow it, or of a summary beyond it.
             */
            last_seq?: number;
            /** @description With `conflict`: the purged messages that a rewrite or a LangGraph saver has sent again. */
            purged_ids?: string[];
            /**
             * Format: int64
             * @description With error summary_exists: the last seq that the current summary covers, or 0.
             */
            through_seq?: number;
            /**
             * Format: date-time
             * @description When the other worker's claim expires, with error summary_claimed.
             */
            expires_at?: string;
        };
        BudgetTooSmallError: {
            /** @description Code of the error. */
            error: string;
            /** @description Explanation for people. Its wording may change. */
            message: string;
            /**
             * Format: int64
             * @description The smallest budget_tokens with which this read succeeds.
             */
            needed_tokens: number;
        };
        /** @description Any JSON object, stored as sent. */
        Metadata: {
            [key: string]: unknown;
        };
        /** @description A part of a message. It has a type or, for Gemini and Bedrock, a field that identifies its kind, such as functionCall or toolUse. All fields are stored as sent. */
        Part: {
            /** @description Kind of the part: text, tool_call, tool_result, reasoning, or another. A call and its result stay together when the window is cut. */
            type?: string;
            /** @description The text of a text part. */
            text?: string;
        } & {
            [key: string]: unknown;
        };
        /** @description A message to store: role and parts, or an unchanged message of a model provider's API. It is returned byte for byte. */
        NewMessage: {
            /** @description system, user, assistant, tool, or any other role. */
            role?: string;
            /** @description At least one, except in a reply that was stopped. */
            parts?: components["schemas"]["Part"][];
            /** @description Instead of parts: a string, an array of parts, or null if there are tool_calls. */
            content?: unknown;
            /** @description Calls of an assistant's message, as in Chat Completions. */
            tool_calls?: {
                [key: string]: unknown;
            }[];
            /** @description The call that a message with the role tool answers, as in Chat Completions. */
            tool_call_id?: string;
            /**
             * Format: int64
             * @description Used as given. By default, the server counts with FASTPACA_TOKEN_ESTIMATOR.
             */
            token_count?: number;
            metadata?: components["schemas"]["Metadata"];
            /** @description An id chosen by the client. Any other fields are stored as well. */
            id?: string | null;
            /**
             * Format: int64
             * @description Required with import=true: the position of the message. Otherwise ignored.
             */
            seq?: number;
            /** @description Required with import=true: the time of the message (RFC 3339, from 1970, millisecond precision). Otherwise ignored. */
            inserted_at?: string;
        } & {
            [key: string]: unknown;
        };
        /** @description A message as it is stored. */
        Message: {
            /**
             * Format: int64
             * @description Position in the history: from 1, without gaps. Messages of a summary or compaction have none.
             */
            seq?: number;
            /** @description As sent. */
            role?: string;
            /** @description As sent, like content, tool_calls and all other fields. */
            parts?: components["schemas"]["Part"][];
            metadata: components["schemas"]["Metadata"];
            /** @description As sent. */
            id?: string;
            /** @description The message was purged: only its role and its time are left. */
            erased?: boolean;
            /**
             * Format: int64
             * @description As sent, or as counted by the server.
             */
            token_count: number;
            /**
             * Format: date-time
             * @description RFC 3339, UTC, milliseconds. Assigned once, when the write is committed.
             */
            inserted_at: string;
        } & {
            [key: string]: unknown;
        };
        /** @description How the window is truncated as the conversation grows. A policy never changes the history. */
        Policy: {
            /**
             * @description budget truncates a window above token_budget to about the share `keep` of it. summarize truncates as budget does, and has older messages summarized. last_n and skip_parts act above token_budget x trigger_ratio, and a limit that you name holds below that too: last_n keeps the newest `limit` messages; skip_parts first removes the parts whose type starts with one of `skip_kinds`, then messages left without parts, then acts like last_n. manual leaves truncation to each read.
             * @enum {string}
             */
            strategy: "budget" | "summarize" | "last_n" | "skip_parts" | "manual";
            /** @description Options of the strategy. */
            config?: {
                /**
                 * Format: int64
                 * @description Messages to keep. Default 200.
                 */
                limit?: number;
                /** @description Share of token_budget that a cut of the strategy budget leaves, below 1. Default 0.7. */
                keep?: number;
                /**
                 * Format: int64
                 * @description Number of initial user messages that are never dropped. Any strategy. If it is omitted, budget and summarize keep the first one, provided that it takes at most half of the budget.
                 */
                keep_first?: number;
                /**
                 * Format: int64
                 * @description A larger tool result is shortened to its head and tail. Any strategy.
                 */
                max_tool_result_tokens?: number;
                /**
                 * Format: int64
                 * @description Truncation replaces all but this many of the newest tool results with a placeholder. Any strategy.
                 */
                keep_tool_results?: number;
                /** @description Prefixes of part types. Default ["tool","reasoning"]. */
                skip_kinds?: string[];
            };
        };
        /** @description All fields are optional. In an update, omitted fields keep their value. */
        ContextConfig: {
            /**
             * Format: int64
             * @description Target size of the window, in tokens. Default 100000.
             */
            token_budget?: number;
            /** @description Default 0.7. */
            trigger_ratio?: number;
            /** @description A policy, or the name of a strategy: "budget" is short for {"strategy":"budget"}. Responses have the object. Default budget. */
            policy?: components["schemas"]["Policy"] | ("budget" | "summarize" | "last_n" | "skip_parts" | "manual");
            /** @description Token counter for this context: a value of FASTPACA_TOKEN_ESTIMATOR. Empty: the context learns it from its turns. */
            token_estimator?: string;
            /**
             * Format: int64
             * @description Retention: purges the context after this long without a write; 0: never. Rejected if the configured archive cannot purge.
             */
            ttl_seconds?: number;
            /** @description Merged into the metadata field by field; null removes a field. */
            merge_metadata?: components["schemas"]["Metadata"];
            metadata?: components["schemas"]["Metadata"];
            /**
             * Format: int64
             * @description Return 409 unless the metadata has this metadata_version.
             */
            if_metadata_version?: number;
        };
        Context: {
            /** @description Chosen by the client: 1 to 255 bytes of UTF-8, no control characters, no slash. */
            id: string;
            /**
             * @description active, or tombstoned: soft-deleted, still readable, rejects writes.
             * @enum {string}
             */
            status: "active" | "tombstoned";
            /**
             * Format: int64
             * @description Target size of the window, in tokens.
             */
            token_budget: number;
            /** @description Share of the budget above which needs_compaction is true, and the policies last_n and skip_parts act. */
            trigger_ratio: number;
            policy: components["schemas"]["Policy"];
            /** @description Absent if the server's default is used. It begins with auto: if the context has learned it. */
            token_estimator?: string;
            /**
             * Format: int64
             * @description Absent if the context does not expire.
             */
            ttl_seconds?: number;
            metadata: components["schemas"]["Metadata"];
            /**
             * Format: int64
             * @description Rises by 1 with each write of the metadata. Absent until all nodes of a cluster support it.
             */
            metadata_version?: number;
            /**
             * Format: int64
             * @description Rises by 1 with each append request, edit, summary or compaction, and jumps after a restore from a backup. A new context has 0.
             */
            version: number;
            /**
             * Format: int64
             * @description Seq of the newest message, 0 without any.
             */
            last_seq: number;
            /**
             * Format: int64
             * @description Messages up to this seq are in the archive.
             */
            archived_seq: number;
            /**
             * Format: int64
             * @description Tokens of the whole window, before the budget is applied.
             */
            used_tokens: number;
            /**
             * Format: date-time
             * @description RFC 3339, UTC, milliseconds. Assigned once, when the write is committed.
             */
            created_at: string;
            /**
             * Format: date-time
             * @description RFC 3339, UTC, milliseconds. Assigned once, when the write is committed.
             */
            updated_at: string;
            /**
             * Format: date-time
             * @description When the context last got a new message, or else when it was created. Metadata, settings, summaries and replacements of messages do not move it.
             */
            last_message_at: string;
            summary?: components["schemas"]["ExportedSummary"];
            /**
             * Format: date-time
             * @description For exports: the time from which ttl_seconds counts, if that is after updated_at.
             */
            ttl_renewed_at?: string;
            /** @description For exports: which messages an earlier estimator has counted. Opaque. */
            counting?: {
                [key: string]: unknown;
            };
            /** @description For exports: where the policy has cut, so that a copy with the same messages and settings serves the same window. Opaque. */
            tally?: string;
            purged_ids?: components["schemas"]["ExportedPurgedIds"];
            /**
             * @description For exports: the value for the parameter defaults of the copy's PUT.
             * @enum {string}
             */
            defaults?: "fitted" | "fitted_no_limit" | "current" | "declined";
            stale_thinking?: components["schemas"]["StaleThinking"];
            usage?: components["schemas"]["ExportedUsage"];
            /** @description With incarnation=true: differs between contexts that have had the same id. Opaque. */
            incarnation?: string;
            /**
             * @description With incarnation=true in a GET: a soft deletion has been taken back.
             * @constant
             */
            restored?: true;
            /**
             * @description Messages were replaced or removed.
             * @constant
             */
            edited?: true;
            /**
             * @description In lists: the stored data are corrupt, and only id, status and the times are real.
             * @constant
             */
            corrupt?: true;
            edits?: components["schemas"]["Edits"];
        };
        /** @description How the live view differs from the log, for exports: ranges of seqs that are not at their own position, and pairs of a position and the seq of the replacement there. */
        Edits: {
            away: number[][];
            moved: number[][];
        };
        /** @description The summary or compaction in the window, for exports. */
        ExportedSummary: {
            through_seq: number;
            /** @description The system messages at the beginning of the log stay before it, and the messages of keep_first after it. */
            keep_system?: boolean;
            /** @description It is no compact, so the edit, deletion or purge of a covered message withdraws it. */
            is_summary?: boolean;
            /** @description The last compact: its through_seq, and its messages while a summary stands in their place. */
            compact?: {
                [key: string]: unknown;
            };
            /** @description As stored, with inserted_at. */
            messages: {
                [key: string]: unknown;
            }[];
        };
        /** @description The ids of purged messages, for exports: from a hash of the context id and the message id to the message's seq. */
        ExportedPurgedIds: {
            [key: string]: number;
        };
        /** @description For copies: the first and the last position whose signed thinking an edit, a summary or a new setting has invalidated. */
        StaleThinking: number[];
        /** @description The newest usage reports, for exports: pairs of the store's token count and the provider's. */
        ExportedUsage: number[][];
        ImportedState: {
            /** @description Must equal the context's last_seq. */
            last_seq: number;
            /**
             * Format: date-time
             * @description Not applied if ttl_seconds have passed since.
             */
            updated_at?: string;
            /**
             * Format: date-time
             * @description Default: the newest inserted_at. It is kept between created_at and updated_at.
             */
            last_message_at?: string;
            summary?: components["schemas"]["ExportedSummary"];
            /**
             * Format: date-time
             * @description For exports: the time from which ttl_seconds counts, if that is after updated_at.
             */
            ttl_renewed_at?: string;
            /** @description For exports: which messages an earlier estimator has counted. Opaque. */
            counting?: {
                [key: string]: unknown;
            };
            /** @description For exports: where the policy has cut, so that a copy with the same messages and settings serves the same window. Opaque. */
            tally?: string;
            purged_ids?: components["schemas"]["ExportedPurgedIds"];
            stale_thinking?: components["schemas"]["StaleThinking"];
            usage?: components["schemas"]["ExportedUsage"];
        };
        ContextList: {
            contexts: components["schemas"]["Context"][];
            /** @description Cursor of the next page; null on the last page. */
            next_cursor: string | null;
            filter?: components["schemas"]["ContextFilter"];
        };
        /** @description The filter and order that were applied. Absent where the request had none. */
        ContextFilter: {
            metadata?: {
                [key: string]: string;
            };
            prefix?: string;
            /** @enum {string} */
            status?: "active" | "tombstoned";
            /** Format: date-time */
            updated_before?: string;
            order: string;
        };
        /** @description Merged at the top level (RFC 7396): null removes a key. */
        MetadataPatch: {
            metadata: components["schemas"]["Metadata"];
            /**
             * Format: int64
             * @description Return 409 unless the metadata has this metadata_version.
             */
            if_metadata_version?: number;
        };
        Fork: {
            /** @description The new context, as in a path, but not percent-encoded. */
            id: string;
            /** @description The id of the last message to copy. Without it and through_seq, all are copied. */
            through?: string;
            /**
             * Format: int64
             * @description The seq of the last message to copy, instead of through.
             */
            through_seq?: number;
            /** @description Merged into the copy's metadata as by PATCH; null removes a field. */
            metadata?: components["schemas"]["Metadata"];
            /** @description Another name for metadata. */
            merge_metadata?: components["schemas"]["Metadata"];
        };
        AppendOne: {
            record?: components["schemas"]["TurnRecord"];
            /** @description With create=true: the initial settings and metadata, used if the context does not exist. */
            context?: components["schemas"]["ContextConfig"];
            message: components["schemas"]["NewMessage"];
            /**
             * Format: int64
             * @description Precondition: return 409 unless the metadata is at this version.
             */
            if_metadata_version?: number;
            /**
             * Format: int64
             * @description Precondition: return 409 unless the context is at this version.
             */
            if_version?: number;
        };
        AppendBatch: {
            record?: components["schemas"]["TurnRecord"];
            /** @description With create=true: the initial settings and metadata, used if the context does not exist. */
            context?: components["schemas"]["ContextConfig"];
            /** @description Atomic: one version, all or none. */
            messages: components["schemas"]["NewMessage"][];
            /**
             * Format: int64
             * @description Precondition: return 409 unless the metadata is at this version.
             */
            if_metadata_version?: number;
            /**
             * Format: int64
             * @description Precondition: return 409 unless the context is at this version.
             */
            if_version?: number;
        };
        AppendedOne: {
            /**
             * Format: int64
             * @description Seq of the message.
             */
            seq: number;
            /**
             * Format: int64
             * @description Rises by 1 with each append request, edit, summary or compaction, and jumps after a restore from a backup. A new context has 0.
             */
            version: number;
            /**
             * Format: int64
             * @description token_count of the message.
             */
            token_estimate: number;
            /**
             * @description With the parameter log_only: those messages have left the live view.
             * @constant
             */
            log_only?: true;
            /** @description With incarnation=true, if the append has seq 1: that of the context. */
            incarnation?: string;
            /**
             * Format: date-time
             * @description With the field incarnation: that of the context.
             */
            created_at?: string;
            window?: components["schemas"]["AppendedWindow"];
            /** @description With window=true: the append succeeded, but the window failed. */
            window_error?: components["schemas"]["Error"];
            /** @description True if the Idempotency-Key was used before: this is the original response, and nothing was written. */
            deduplicated?: boolean;
        };
        AppendedBatch: {
            /** @description In the order of the request. */
            results: {
                /**
                 * Format: int64
                 * @description Seq of the message.
                 */
                seq: number;
                /**
                 * Format: int64
                 * @description token_count of the message.
                 */
                token_estimate: number;
            }[];
            /**
             * Format: int64
             * @description Rises by 1 with each append request, edit, summary or compaction, and jumps after a restore from a backup. A new context has 0.
             */
            version: number;
            /**
             * @description With the parameter log_only: those messages have left the live view.
             * @constant
             */
            log_only?: true;
            /** @description With incarnation=true, if the append has seq 1: that of the context. */
            incarnation?: string;
            /**
             * Format: date-time
             * @description With the field incarnation: that of the context.
             */
            created_at?: string;
            window?: components["schemas"]["AppendedWindow"];
            /** @description With window=true: the append succeeded, but the window failed. */
            window_error?: components["schemas"]["Error"];
            /** @description True if the Idempotency-Key was used before, as for one message. */
            deduplicated?: boolean;
        };
        /** @description With window=true: the response of getWindow. */
        AppendedWindow: components["schemas"]["Window"] | components["schemas"]["RenderedWindow"];
        OneMessage: {
            message: components["schemas"]["Message"];
            blocks?: components["schemas"]["Blocks"];
            /**
             * Format: int64
             * @description Rises by 1 with each append request, edit, summary or compaction, and jumps after a restore from a backup. A new context has 0.
             */
            version: number;
        };
        LiveHistory: {
            /** @constant */
            view: "live";
            /** @description In chronological order. */
            messages: components["schemas"]["Message"][];
            blocks?: components["schemas"]["Blocks"];
            /**
             * Format: int64
             * @description Rises by 1 with each append request, edit, summary or compaction, and jumps after a restore from a backup. A new context has 0.
             */
            version: number;
            /** @description from_seq of the next page, null at the end. */
            next_seq: number | null;
            /** @description before_seq of the previous page, null at the beginning. */
            prev_seq: number | null;
        };
        /** @description The live view as returned with the parameter format. The other fields are those of LiveHistory. */
        RenderedLiveHistory: {
            /** @constant */
            view: "live";
            /** @description The system prompt, for providers that take it separately. Absent if there is none. */
            system?: unknown;
            /** @description Messages in the provider's format. */
            messages: {
                [key: string]: unknown;
            }[];
            omitted: components["schemas"]["Omitted"];
            seqs: components["schemas"]["Seqs"];
            blocks?: components["schemas"]["Blocks"];
            /** Format: int64 */
            version: number;
            next_seq: number | null;
            prev_seq: number | null;
        };
        /** @description The parts that the format left out or replaced by a note. A window has it with explain. */
        Omitted: {
            /**
             * Format: int64
             * @description Absent for a message of a summary.
             */
            seq?: number;
            /** @description Index of the part. Fields such as tool_calls count after the content. */
            part: number;
            type: string;
            /** @enum {string} */
            reason: "not_converted" | "thinking" | "media_limit" | "incomplete";
        }[];
        /** @description For each converted message, the seq of the last stored message that it was made from; 0 for a summary or a quotation. A window has it with explain. */
        Seqs: number[];
        /** @description Which messages the model gets. A window has it with record=true. An append stores it in metadata.fastpaca_turn of its reply, and may add model, finish and usage. */
        TurnRecord: {
            /** @description Ranges of seqs, with both ends included. */
            sent: number[][];
            model?: string;
            /**
             * @description What the call should write to Claude's prompt cache, unless that is the whole request for five minutes.
             * @enum {string}
             */
            cache?: "1h" | "prompt" | "none";
            /** @description Why the reply ended. */
            finish?: string | null;
            /** @description The usage object of a response of OpenAI or Anthropic, or one with input, cached and output. */
            usage?: unknown;
        } & {
            [key: string]: unknown;
        };
        SameID: {
            /** @description In chronological order. */
            messages: components["schemas"]["Message"][];
            /**
             * Format: int64
             * @description Rises by 1 with each append request, edit, summary or compaction, and jumps after a restore from a backup. A new context has 0.
             */
            version: number;
            /** @description before_seq of the previous page, null at the beginning. */
            prev_seq: number | null;
        };
        UpsertedOne: {
            /**
             * Format: int64
             * @description Seq of the current message with this id; 0 for a message of the summary.
             */
            seq: number;
            /**
             * @description skipped: the message is unchanged, or on_same_id is skip.
             * @enum {unknown}
             */
            status: "created" | "replaced" | "skipped";
            /**
             * Format: int64
             * @description token_count of the message.
             */
            token_estimate: number;
            /**
             * Format: int64
             * @description Rises by 1 with each append request, edit, summary or compaction, and jumps after a restore from a backup. A new context has 0.
             */
            version: number;
            /** @description True if the Idempotency-Key was used before: this is the original response, and nothing was written. */
            deduplicated?: boolean;
        };
        Upserted: {
            results: {
                /**
                 * Format: int64
                 * @description Seq of the current message with this id.
                 */
                seq: number;
                /**
                 * @description skipped: the message is unchanged, or on_same_id is skip.
                 * @enum {unknown}
                 */
                status: "created" | "replaced" | "skipped";
                /**
                 * @description With skipped: the message was deleted and stays deleted. seq is then that of the deleted message, or 0 in a fork that never had it.
                 * @enum {unknown}
                 */
                reason?: "removed" | "purged";
                /**
                 * Format: int64
                 * @description token_count of the message.
                 */
                token_estimate: number;
            }[];
            /** @description With incarnation=true: that of the context. */
            incarnation?: string;
            /**
             * Format: int64
             * @description Rises by 1 with each append request, edit, summary or compaction, and jumps after a restore from a backup. A new context has 0.
             */
            version: number;
            window?: components["schemas"]["AppendedWindow"];
            /** @description With window=true: the upsert succeeded, but the window failed. */
            window_error?: components["schemas"]["Error"];
            /** @description True if the Idempotency-Key was used before: this is the original response, and nothing was written. */
            deduplicated?: boolean;
        };
        PutMessage: {
            /** @description With create=true: the initial settings and metadata, used if the context does not exist. */
            context?: components["schemas"]["ContextConfig"];
            message: components["schemas"]["NewMessage"];
            /**
             * Format: int64
             * @description Precondition: return 409 unless the metadata is at this version.
             */
            if_metadata_version?: number;
            /**
             * Format: int64
             * @description Precondition: return 409 unless the context is at this version.
             */
            if_version?: number;
        };
        Upsert: {
            /** @description With create=true: the initial settings and metadata, used if the context does not exist. */
            context?: components["schemas"]["ContextConfig"];
            /** @description Atomic: one version, all or none. */
            messages: components["schemas"]["NewMessage"][];
            /**
             * @description What to do if the id exists with different content. Default: replace.
             * @enum {unknown}
             */
            on_same_id?: "replace" | "skip";
            /**
             * Format: int64
             * @description Precondition: return 409 unless the metadata is at this version.
             */
            if_metadata_version?: number;
            /**
             * Format: int64
             * @description Precondition: return 409 unless the context is at this version.
             */
            if_version?: number;
        };
        /** @description Exactly one of from, from_seq and edits. edits is for imports. */
        Rewrite: {
            /** @description With create=true: the initial settings and metadata, used if the context does not exist. */
            context?: components["schemas"]["ContextConfig"];
            /** @description Id of the first message to remove. */
            from?: string;
            edits?: components["schemas"]["Edits"];
            /**
             * Format: int64
             * @description Seq of the first message to remove.
             */
            from_seq?: number;
            /** @description Atomic: one version, all or none. */
            messages?: components["schemas"]["NewMessage"][];
            /**
             * Format: int64
             * @description Precondition: return 409 unless the metadata is at this version.
             */
            if_metadata_version?: number;
            /**
             * Format: int64
             * @description Precondition: return 409 unless the context is at this version.
             */
            if_version?: number;
        };
        Tail: {
            /** @description In chronological order; empty before the beginning of history. */
            messages: components["schemas"]["Message"][];
            /**
             * Format: int64
             * @description Rises by 1 with each append request, edit, summary or compaction, and jumps after a restore from a backup. A new context has 0.
             */
            version: number;
        };
        History: {
            /** @description In chronological order. */
            messages: components["schemas"]["Message"][];
            blocks?: components["schemas"]["Blocks"];
            /**
             * Format: int64
             * @description Rises by 1 with each append request, edit, summary or compaction, and jumps after a restore from a backup. A new context has 0.
             */
            version: number;
            /** @description from_seq of the next page, null at the end. */
            next_seq: number | null;
        };
        /** @description A tool call that never got a result. */
        OpenCall: {
            /** Format: int64 */
            seq: number;
            /** @description Absent if the call has none. */
            id?: string;
            /** @description The text that stands for its result. */
            result: string;
        };
        Shortened: {
            /** Format: int64 */
            seq: number;
            /**
             * @description The policy setting, or budget for a reply without its tool steps.
             * @enum {string}
             */
            reason: "max_tool_result_tokens" | "keep_tool_results" | "budget";
        };
        /** @description With blocks=true: one element for each returned message, in the same order. */
        Blocks: {
            /**
             * @description tool also for a user message that has only tool results.
             * @enum {string}
             */
            role: "system" | "user" | "assistant" | "tool";
            parts: components["schemas"]["Block"][];
            /** @description The message has so many tiny parts that the last ones are left out. Absent if not. */
            truncated?: boolean;
        }[];
        /** @description A part of a message as people read it. Empty fields are absent. */
        Block: {
            /** @enum {string} */
            kind: "text" | "call" | "result" | "reasoning" | "file" | "other";
            /** @description Ties a result to its call. */
            id?: string;
            /** @description Name of the tool or file, or the type of another part. */
            name?: string;
            /** @description The text, the input of a call, the output of a result, or the JSON of another part. */
            text?: string;
            /** @description Address of a file as the message has it, or a data URL of an image that it contains. */
            url?: string;
            /** @description The result is an error. */
            failed?: boolean;
        };
        /** @description Messages that were dropped from a window for the same reason. */
        LeftOut: {
            /** Format: int64 */
            from_seq: number;
            /** Format: int64 */
            to_seq: number;
            /**
             * @description budget: too old to fit; incomplete: no model provider accepts it there, such as a tool call without its result; summary: covered by a summary or compaction; policy: truncated by the policy; edited: replaced or removed.
             * @enum {string}
             */
            reason: "budget" | "incomplete" | "summary" | "policy" | "edited";
        };
        Segment: {
            /**
             * @description summary: a summary or compaction replaces these seqs. live: messages of the history.
             * @enum {string}
             */
            type: "summary" | "live";
            /**
             * Format: int64
             * @description First seq covered.
             */
            from_seq: number;
            /**
             * Format: int64
             * @description Last seq covered.
             */
            to_seq: number;
        };
        /** @description With stale_thinking: the first and the last seq of each range of messages whose signed thinking Claude would reject. 0 stands for the messages without a seq. */
        StaleRanges: number[][];
        Window: {
            blocks?: components["schemas"]["Blocks"];
            /**
             * Format: int64
             * @description Rises by 1 with each append request, edit, summary or compaction, and jumps after a restore from a backup. A new context has 0.
             */
            version: number;
            /** @description Messages for the model, in order. */
            messages: components["schemas"]["Message"][];
            /**
             * Format: int64
             * @description With since: the window is the first kept messages of the one that the caller holds, followed by messages.
             */
            kept?: number;
            /** @description With since: its value for the next request. */
            window_id?: string;
            record?: components["schemas"]["TurnRecord"];
            /**
             * Format: int64
             * @description Tokens of these messages, calibrated by usage reports.
             */
            used_tokens: number;
            /** @description The whole window has more than budget x trigger_ratio tokens. */
            needs_compaction: boolean;
            segments: components["schemas"]["Segment"][];
            /** @description With explain: all messages of the history that are not in the window. */
            left_out?: components["schemas"]["LeftOut"][];
            /** @description With explain: the messages that have fewer tokens than in the history. Absent if there are none. */
            shortened?: components["schemas"]["Shortened"][];
            /**
             * Format: int64
             * @description Number of messages that no summary covers and that are left out: for the budget, by the policy, or because no provider accepts them. Absent if none.
             */
            truncated?: number;
            /** @description True if the system messages, the latest user message and the latest step alone exceed token_budget; otherwise absent. */
            over_budget?: boolean;
            /** @description The calls that stay without a stored result. Absent if there are none. */
            open_calls?: components["schemas"]["OpenCall"][];
            /** @description The seqs of the questions that stay without their replies. Absent if there are none. */
            omitted_replies?: number[];
            /** @description With time_zone: the times that questions show. Absent if there are none. */
            times?: components["schemas"]["ShownTime"][];
            stale_thinking?: components["schemas"]["StaleRanges"];
            /** @description With recall_tokens: the messages that the window quotes. */
            recalled?: {
                context_id: string;
                /** Format: int64 */
                seq: number;
            }[];
            /**
             * Format: int64
             * @description Number of leading messages that will most likely start the next windows too. Put a prompt cache breakpoint after them.
             */
            stable_messages?: number;
        };
        /** @description The window as returned with the parameter format. The other fields are those of Window. */
        RenderedWindow: {
            blocks?: components["schemas"]["Blocks"];
            /** Format: int64 */
            version: number;
            /** @description The system prompt, for providers that take it separately: anthropic, bedrock and gemini. Absent if there is none. */
            system?: unknown;
            /** @description Messages in the provider's format. */
            messages: Record<string, never>[];
            omitted?: components["schemas"]["Omitted"];
            seqs?: components["schemas"]["Seqs"];
            /**
             * Format: int64
             * @description With since: the window is the first kept messages of the one that the caller holds, followed by messages.
             */
            kept?: number;
            /** @description With since: its value for the next request. */
            window_id?: string;
            record?: components["schemas"]["TurnRecord"];
            /** Format: int64 */
            used_tokens: number;
            needs_compaction: boolean;
            segments: components["schemas"]["Segment"][];
            /** @description With explain: all messages of the history that are not in the window. */
            left_out?: components["schemas"]["LeftOut"][];
            /** @description With explain: the messages that have fewer tokens than in the history. Absent if there are none. */
            shortened?: components["schemas"]["Shortened"][];
            /** Format: int64 */
            truncated?: number;
            over_budget?: boolean;
            /** @description The calls that stay without a stored result. Absent if there are none. */
            open_calls?: components["schemas"]["OpenCall"][];
            /** @description The seqs of the questions that stay without their replies. Absent if there are none. */
            omitted_replies?: number[];
            /** @description With time_zone: the times that questions show. Absent if there are none. */
            times?: components["schemas"]["ShownTime"][];
            stale_thinking?: components["schemas"]["StaleRanges"];
            /** @description With recall_tokens: the messages that the window quotes. */
            recalled?: {
                context_id: string;
                /** Format: int64 */
                seq: number;
            }[];
            /**
             * Format: int64
             * @description Counts the converted messages, each of which may combine several stored ones.
             */
            stable_messages?: number;
        };
        Compact: {
            /** @description Replaces the whole window; may be empty. The history is unchanged. */
            replacement: components["schemas"]["NewMessage"][];
            /**
             * Format: int64
             * @description Precondition: return 409 unless the metadata is at this version.
             */
            if_metadata_version?: number;
            /**
             * Format: int64
             * @description Precondition: return 409 unless the context is at this version.
             */
            if_version?: number;
        };
        Compacted: {
            /**
             * Format: int64
             * @description Rises by 1 with each append request, edit, summary or compaction, and jumps after a restore from a backup. A new context has 0.
             */
            version: number;
            /** @description True if the Idempotency-Key was used before, as for appends. */
            deduplicated?: boolean;
        };
        Summary: {
            /**
             * Format: int64
             * @description Seq of the newest message that the summary covers. Later ones stay in the window.
             */
            through_seq: number;
            /** @description The summary, as messages; may be empty. */
            messages: components["schemas"]["NewMessage"][];
            /** @description The claim under which it was written. 409 if that has expired. */
            claim_id?: string;
            /**
             * Format: int64
             * @description Precondition: return 409 unless the metadata is at this version.
             */
            if_metadata_version?: number;
            /**
             * Format: int64
             * @description Precondition: return 409 unless the context is at this version.
             */
            if_version?: number;
        };
        ClaimSummary: {
            /**
             * Format: int64
             * @description Time until the claim expires. Default 60000.
             */
            ttl_ms?: number;
            /** @description Renews this claim instead of creating one. */
            claim_id?: string;
        };
        Claim: {
            /** @description Send it with the summary. */
            claim_id: string;
            /**
             * Format: date-time
             * @description When the claim expires.
             */
            expires_at: string;
            /**
             * Format: int64
             * @description Seq of the newest of the messages. Send it with the summary.
             */
            through_seq: number;
            /**
             * Format: int64
             * @description Rises by 1 with each append request, edit, summary or compaction, and jumps after a restore from a backup. A new context has 0.
             */
            version: number;
            /** @description Messages to summarize, including the previous summary: as they were stored, or in the provider's format. */
            messages: (components["schemas"]["Message"] | {
                [key: string]: unknown;
            })[];
            /** @description With format: text of the system messages, where the provider has it apart. Absent if there is none. */
            system?: unknown;
            /**
             * Format: int64
             * @description Tokens of these messages.
             */
            used_tokens: number;
        };
        ShownTime: {
            /** Format: int64 */
            seq: number;
            /** @description Precedes the text of the message, with a space between them. */
            text: string;
        };
        Purge: {
            /**
             * Format: int64
             * @description Return 409 unless the context has this version.
             */
            if_version?: number;
            /**
             * Format: int64
             * @description Precondition: return 409 unless the metadata is at this version.
             */
            if_metadata_version?: number;
        };
        SearchResult: {
            hits: {
                context_id: string;
                /**
                 * Format: int64
                 * @description 0 for the title of the context.
                 */
                seq: number;
                /** @enum {unknown} */
                role: "system" | "user" | "assistant" | "tool" | "title";
                /** @description BM25; comparable within one response. 0 without q. */
                score: number;
                /** @description Plain text around the best match. */
                snippet: string;
                /**
                 * Format: date-time
                 * @description The time of the message. A title has none.
                 */
                inserted_at?: string;
                /** @description The id of the message, if it has one of at most 4 KiB. */
                message_id?: string;
                /** @description The first 4 KiB of the context's metadata.title, if that is a string. */
                title?: string;
            }[];
            /** @description Only the newest part of the scope was searched. */
            partial: boolean;
            /** @description With partial: the cursor for the rest, unless that is unreadable. */
            next_cursor?: string;
        };
        /** @description Needs metadata, updated_before or both, unless it has context_id. */
        PurgeFilter: {
            /** @description One to four fields that a context's metadata must all have. Values are compared as text, as in a list. */
            metadata?: {
                [key: string]: string | number | boolean;
            };
            /** @description Only contexts without a write or a renewal of their TTL since this time: RFC 3339, or a date for 00:00 UTC. It must be in the past. A conversation stays if it has an open draft, or a newer fork of the gateway. */
            updated_before?: string;
            /** @description Only contexts whose id starts with it. */
            prefix?: string;
            /**
             * @description Default: both.
             * @enum {string}
             */
            status?: "active" | "tombstoned";
            /** @description With updated_before: spares each context whose metadata has any one of these values, with its chat and forks of the gateway. An array gives several values for a field; 64 in all. */
            except_metadata?: {
                [key: string]: string | number | boolean | (string | number | boolean)[];
            };
            /** @description List what would be erased, and purge nothing. */
            dry_run?: boolean;
            /** @description With dry_run: list every id, in pages. count is then that of the page, and an id can be on two pages. */
            all_ids?: boolean;
            /** @description With all_ids: the next_cursor of the previous page. */
            cursor?: string;
            /** @description With dry_run, in place of a filter: list what the purge of this context would erase. */
            context_id?: string;
        };
        PurgePreview: {
            /** @constant */
            dry_run: true;
            /** Format: int64 */
            count: number;
            /** @description The contexts that would be erased, in order. For a filter without all_ids, the first 1000. */
            ids: string[];
            /** @description Those that would be erased only as a gateway fork of a match, or as the chat of a matching fork. Omitted if there are none. */
            related_ids?: string[];
            /** @description With all_ids, unless this is the last page. */
            next_cursor?: string;
            /** @description The server has not reached the end of the matches, so count is a lower bound. */
            partial: boolean;
        };
        PurgeReceipt: {
            id: string;
            /**
             * Format: int64
             * @description Contexts that were purged.
             */
            count: number;
            /** Format: date-time */
            purged_at: string;
            /**
             * Format: date-time
             * @description Since when no replica and no archive has text of these contexts, or of any that was purged or expired before.
             */
            done_at: string | null;
            /** @description Nodes that may still have the text, and "archive". */
            left_on?: string[];
            /** @description As in Erasure. */
            archive_error?: string;
            /** @description As in Erasure. */
            archive_retention?: string[];
        };
        Erasure: {
            id: string;
            /** Format: date-time */
            purged_at: string;
            /**
             * Format: date-time
             * @description When the purge finished on all replicas and in the archive; null until then.
             */
            done_at: string | null;
            /** @description Nodes whose files may still hold the content, and "archive" if the archive may. */
            left_on?: string[];
            /** @description Why the archive cannot delete the content, such as a missing privilege. */
            archive_error?: string;
            /** @description Why the S3 bucket may keep the text in old object versions, even after done_at: versioning, object_lock, or unknown if its configuration cannot be read. */
            archive_retention?: string[];
        };
        Usage: {
            /**
             * Format: int64
             * @description used_tokens of the window that was sent to the model.
             */
            used_tokens: number;
            /**
             * Format: int64
             * @description The provider's count for that request, including cached tokens. Required without usage.
             */
            input_tokens?: number;
            /** @description The provider's unchanged usage object, instead of input_tokens. */
            usage?: {
                [key: string]: unknown;
            };
        };
        Conversation: {
            id: string;
            /** @constant */
            object: "conversation";
            /** @description Unix time in seconds. */
            created_at: number;
            metadata: {
                [key: string]: unknown;
            };
        };
        /** @description contexts or metadata, not both. With the header X-Fastpaca-Owner, one id in contexts shares that existing chat with the scope view, until it is purged, and while it has the owner and any metadata given here. */
        NewToken: {
            /** @description Ids of the contexts that the token is for. They need not exist yet. */
            contexts?: string[];
            /** @description The token is for all contexts whose metadata has these fields. */
            metadata?: {
                [key: string]: string | number | boolean;
            };
            /** @description view and send are for browsers and apps; the others are for trusted code. Default: view. */
            scopes?: ("view" | "send" | "read" | "append" | "draft" | "generate")[];
            /** @description The user, for limits and the audit log. Default: derived from contexts or metadata. */
            subject?: string;
            /** @description Seconds. Default: 900. */
            expires_in?: number;
        };
        Token: {
            /** @description A JWT. */
            token: string;
            /** @description Id for revoking the token. */
            id: string;
            /** Format: date-time */
            expires_at: string;
        };
        NewConversation: {
            /** @description At most 16 pairs. */
            metadata?: {
                [key: string]: string;
            } | null;
            items?: {
                [key: string]: unknown;
            }[] | null;
        };
        ConversationUpdate: {
            /** @description At most 16 new values, which are merged into the metadata; null removes a field. */
            metadata: {
                [key: string]: string | null;
            } | null;
        };
        ConversationDeleted: {
            id: string;
            /** @constant */
            object: "conversation.deleted";
            /** @constant */
            deleted: true;
        };
        NewItems: {
            items: {
                [key: string]: unknown;
            }[];
        };
        /** @description An item in the format of OpenAI's Responses API. */
        Item: {
            id: string;
            type: string;
            status?: string;
        } & {
            [key: string]: unknown;
        };
        ItemList: {
            /** @constant */
            object: "list";
            data: components["schemas"]["Item"][];
            first_id: string | null;
            last_id: string | null;
            has_more: boolean;
        };
        /** @description An error in OpenAI's format. */
        ConversationError: {
            error: {
                message: string;
                /** @enum {string} */
                type: "invalid_request_error" | "server_error";
                param: null;
                code: string;
            };
        };
        Health: {
            /**
             * @description ok, or starting or stopping with 503.
             * @enum {string}
             */
            status: "ok" | "starting" | "stopping";
            /** @description Reason why the node does not serve, in one word. */
            reason?: string;
            /** @description Shards of 256 that a ready node cannot serve; absent if none. */
            unavailable_shards?: number;
            /** @description Absent if none. Without an API key for the whole store, they lack context_id, reason and stack. */
            faults?: components["schemas"]["Fault"][];
        };
        /** @description A log entry that a bug keeps a node of the cluster from applying. */
        Fault: {
            /** @description Name of the node. */
            node: string;
            /**
             * @description stuck: applying the entry does not return.
             * @enum {string}
             */
            kind: "panic" | "stuck";
            /** @description Number of the shard. */
            shard: number;
            /** @description Index in the shard's log. */
            entry: number;
            /** @description The shard has stopped on that node. If false, the entry blocks other shards too. */
            stopped: boolean;
            /** @description The kind of write, in words. */
            command: string;
            /** @description The context of the write. */
            context_id?: string;
            /** @description The error, in words. */
            reason?: string;
            /** @description For a bug report. Only the first four faults of a node have it. */
            stack?: string;
        };
        Promotion: {
            /** @description `running`, `promoted`, `planned` after a dry run, `failed`, or `active` if the store was not in standby. */
            state: string;
            /** @description Why the promotion failed. The store stays in standby. */
            error?: string;
            /** @description What the promotion could not do. */
            warning?: string;
            /**
             * Format: int64
             * @description Contexts of the archive that were compared with the store.
             */
            checked_contexts?: number;
            /**
             * Format: int64
             * @description Contexts that only the archive had.
             */
            created_contexts?: number;
            /**
             * Format: int64
             * @description Contexts whose metadata, soft deletion or TTL the archive had in a newer state.
             */
            updated_contexts?: number;
            /** @description What a promotion would do, after a dry run. */
            steps?: {
                /** @description `purge`, `purge_messages`, `purge_summary`, `create`, `adopt` or `update`. */
                action: string;
                context_id: string;
                /** Format: int64 */
                messages?: number;
                /** @description For skip_purges. */
                purge_id?: string;
                /** Format: date-time */
                purged_at?: string;
            }[];
            /**
             * Format: int64
             * @description Steps beyond the first 20,000.
             */
            omitted_steps?: number;
            /**
             * Format: int64
             * @description Messages that only the archive had.
             */
            adopted_messages?: number;
            /**
             * Format: int64
             * @description Gaps in the archive, adopted as erased messages.
             */
            missing_messages?: number;
            /**
             * Format: int64
             * @description Purges of the lost period that were repeated.
             */
            replayed_purges?: number;
            /**
             * Format: int64
             * @description Purges that the options leave out.
             */
            skipped_purges?: number;
            /**
             * Format: int64
             * @description Revocations of the lost period that were repeated.
             */
            revoked_tokens?: number;
            /**
             * Format: int64
             * @description Contexts that were continued both during the standby and in the lost period.
             */
            diverged_contexts?: number;
            /** @description Ids of the first 100 soft-deleted contexts that hold the lost messages of diverged contexts. */
            recovered?: string[];
        };
        Cluster: {
            /** @description The responding node. */
            node: string;
            /** @description Version of the node's build. */
            version: string;
            /** @description Whether the node serves, as /health/ready says. */
            ready: boolean;
            /** @description Reason why the node does not serve. */
            reason?: string;
            /** @description Present while TTL expiry is held and the archive is read-only: `restored`, `archive_ahead` or `requested`. */
            standby?: string;
            /**
             * @description The largest failure after which every shard would still have a quorum.
             * @enum {unknown}
             */
            can_lose?: "zone" | "node" | "nothing";
            /**
             * Format: date-time
             * @description When the newest complete backup began.
             */
            last_backup_at?: string;
            /** @description Absent if none. */
            faults?: components["schemas"]["Fault"][];
            /** @description Idle contexts that this node cannot read; absent if none. */
            corrupt_contexts?: string[];
            /** @description The memory that this node needs for its stored contexts, even while all are idle. */
            index?: {
                contexts: number;
                bytes: number;
                /** @description Shared with the active contexts; 0 if there is no limit. */
                memory_limit_bytes: number;
                /** @description Whether writes get `storage_full` because of the index. */
                full: boolean;
            };
            /** @description Id of the cluster, assigned at bootstrap. */
            cluster_id?: string;
            /** @description Node that decides on placement: the live node with the lowest name. */
            coordinator?: string | null;
            /**
             * Format: int64
             * @description Version of the map of nodes and replicas: rises with every change.
             */
            map_version?: number;
            /** @description State machine versions. Rollback to an older build is possible while in_force is below newest. */
            rules?: {
                /** @description Version that the cluster uses. */
                in_force: number;
                /** @description Newest version that the responding node supports. */
                newest: number;
                /** @description Nodes that block the switch to the newest version. */
                waits_for: {
                    /** @description Name of the node. */
                    node: string;
                    /**
                     * @description The node is down, runs an older version, or has FASTPACA_UPGRADE=hold.
                     * @enum {unknown}
                     */
                    reason: "down" | "older" | "hold";
                }[];
            };
            nodes: {
                /** @description Name of the node. */
                name: string;
                /** @description Address at which other nodes reach it: FASTPACA_ADVERTISE, or the detected one. */
                address: string;
                /** @description This is the responding node. */
                self: boolean;
                /** @description Whether it can serve; reported only for a node without a cluster. */
                ready?: boolean;
                /** @description The responding node can reach it. */
                alive: boolean;
                /** @description Why the node is unfit to lead shards: `slow`, `slow_disk`, `reads_hang`, `freezes`, `missing_link`, `wrong_clock`, `memory_full`, `disk_full` or `stopping`. Absent if it is fit. */
                unfit?: string;
                /** @description Its FASTPACA_ZONE. Absent if it has none, or has been down since the responding node started. */
                zone?: string;
                /** @description Present if its drain would leave shards with fewer than three live copies. */
                drain_warning?: string;
                /** @description Present if it runs, but new connections from the responding node fail: `secret`, `tls` or `release`. */
                rejected?: string;
                /** @description Faults of its set-up, as sentences. Absent if it has none, or cannot be reached. */
                warnings?: string[];
                /** @description Id of its data directory. */
                incarnation?: string;
                /**
                 * Format: int64
                 * @description Its Raft id; a wiped node gets a new one.
                 */
                id?: number;
                /**
                 * @description Its membership state.
                 * @enum {unknown}
                 */
                state?: "active" | "draining" | "removed";
                /**
                 * Format: int64
                 * @description Total lag of its replicas, in log entries.
                 */
                lag?: number;
                /** @description Shards whose replica there is stopped until the node is repaired; 256 is the map of nodes and replicas. */
                stopped?: number[];
                /**
                 * Format: int64
                 * @description Shards with a replica there.
                 */
                replicas: number;
                /**
                 * Format: int64
                 * @description Shards that it leads.
                 */
                leading: number;
            }[];
            shards: {
                /**
                 * Format: int64
                 * @description Number of shards.
                 */
                count: number;
                /**
                 * Format: int64
                 * @description Shards with a leader, which accept writes.
                 */
                with_leader: number;
                /**
                 * Format: int64
                 * @description Shards with a replica that is moving to another node.
                 */
                moving?: number;
                /**
                 * Format: int64
                 * @description Lag of the slowest replica, in log entries.
                 */
                max_lag: number;
            };
            /** @description The moves in progress. */
            moves?: {
                /**
                 * Format: int64
                 * @description Number of the shard.
                 */
                shard: number;
                /** @description Nodes that vote now. */
                from: string[];
                /** @description Nodes that will vote after the move. */
                to: string[];
            }[];
            leaders: {
                /**
                 * Format: int64
                 * @description Number of the shard.
                 */
                shard: number;
                /** @description Name of its leader, null during an election. */
                leader: string | null;
                /** @description Nodes with a replica. */
                replicas: string[];
                /**
                 * Format: int64
                 * @description Raft term.
                 */
                term: number;
                /**
                 * Format: int64
                 * @description Log index applied here.
                 */
                applied: number;
                /**
                 * Format: int64
                 * @description Lag of its slowest replica, in log entries.
                 */
                lag: number;
            }[];
        };
        NodeState: {
            /** @description The node's name. */
            node: string;
            /**
             * @description Its membership state.
             * @enum {unknown}
             */
            state: "active" | "draining";
            /** @description Present if the drain leaves shards with fewer than three live copies. */
            warning?: string;
        };
        /** @description An event of a feed of many contexts. */
        FeedEvent: {
            /** @enum {unknown} */
            type: "created" | "changed" | "deleted";
            /** @description Its window needs a summary. */
            needs_compaction: boolean;
            context: components["schemas"]["Context"];
            /** @description On a WebSocket, with some events: the cursor to resume from. */
            cursor?: string;
        } | {
            /** @enum {unknown} */
            type: "purged" | "left";
            /** @description Id of the context. */
            id: string;
            /** @description On a WebSocket: the cursor to resume from. */
            cursor?: string;
        } | {
            /** @enum {unknown} */
            type: "synced" | "reset";
            /** @description On a WebSocket: the cursor to resume from. */
            cursor?: string;
        };
        /**
         * Format: int64
         * @description A position in a draft: bytes of UTF-8, or a number of chunks.
         */
        DraftOffset: number;
        /** @description Text or chunks. A request with neither is a heartbeat. */
        DraftPiece: {
            /**
             * Format: int64
             * @description Where the piece begins: 0, which is the default, or the offset of the previous response.
             */
            offset?: number;
            text?: string;
            /** @description Chunks of the AI SDK's UI message stream. */
            chunks?: {
                [key: string]: unknown;
            }[];
            /** @description The draft is aborted after this long without a request. Default: 30000. */
            ttl_ms?: number;
        };
        /** @description An event of a stream. Events of a version come in this order: an edit, if older messages were replaced or removed; its messages by seq; a compaction if it was one or the policy cut the window, a context event. */
        Event: {
            /** @constant */
            type: "message";
            /**
             * Format: int64
             * @description Rises by 1 with each append request, edit, summary or compaction, and jumps after a restore from a backup. A new context has 0.
             */
            version: number;
            /**
             * Format: int64
             * @description Seq of the message.
             */
            seq: number;
            message?: components["schemas"]["Message"];
            /** @description Key of the draft that this message replaces. */
            draft?: string;
        } | {
            /** @constant */
            type: "draft";
            key: string;
            /**
             * Format: int64
             * @description Where the piece begins: the end of the previous piece, or 0 if the text restarts.
             */
            offset: number;
            text?: string;
            chunks?: Record<string, never>[];
            /** @enum {string} */
            ended?: "aborted" | "stopped" | "saved";
            /**
             * Format: int64
             * @description With a saved draft: the seq of its message.
             */
            seq?: number;
        } | {
            /** @constant */
            type: "edit";
            /**
             * Format: int64
             * @description The version that begins with this event.
             */
            version: number;
            removed: {
                /** Format: int64 */
                from_seq: number;
                /** Format: int64 */
                to_seq: number;
            }[];
            /** @description Messages that were purged, including ones that had already been replaced or removed. */
            erased?: {
                /** Format: int64 */
                from_seq: number;
                /** Format: int64 */
                to_seq: number;
            }[];
            placed: {
                /**
                 * Format: int64
                 * @description A message that follows.
                 */
                seq: number;
                /**
                 * Format: int64
                 * @description Its position in the live view: that of the message with this seq.
                 */
                at_seq: number;
            }[];
        } | {
            /** @constant */
            type: "context";
            /**
             * Format: int64
             * @description Rises by 1 with each append request, edit, summary or compaction, and jumps after a restore from a backup. A new context has 0.
             */
            version: number;
            needs_compaction: boolean;
            /**
             * Format: int64
             * @description Tokens of the window.
             */
            used_tokens: number;
        } | {
            /** @constant */
            type: "compaction";
            /**
             * Format: int64
             * @description Rises by 1 with each append request, edit, summary or compaction, and jumps after a restore from a backup. A new context has 0.
             */
            version: number;
            range: {
                /**
                 * Format: int64
                 * @description First seq.
                 */
                from_seq: number;
                /**
                 * Format: int64
                 * @description Last seq.
                 */
                to_seq: number;
            };
        } | {
            /** @constant */
            type: "tombstoned";
            /**
             * Format: int64
             * @description Rises by 1 with each append request, edit, summary or compaction, and jumps after a restore from a backup. A new context has 0.
             */
            version: number;
        } | {
            /** @constant */
            type: "reset";
            /**
             * Format: int64
             * @description Rises by 1 with each append request, edit, summary or compaction, and jumps after a restore from a backup. A new context has 0.
             */
            version: number;
        } | {
            /** @constant */
            type: "gap";
            /**
             * Format: int64
             * @description Seq that should have come.
             */
            expected: number;
            /**
             * Format: int64
             * @description Seq that comes next.
             */
            actual: number;
        } | {
            /** @constant */
            type: "ping";
        };
    };
    responses: never;
    parameters: never;
    requestBodies: never;
    headers: never;
    pathItems: never;
}
export type $defs = Record<string, never>;
export type operations = Record<string, never>;
