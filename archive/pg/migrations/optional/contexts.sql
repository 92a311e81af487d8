-- The contexts, so that a query can group messages by what an application keeps in their metadata.
--
-- Optional: the server archives without it. It has no number in fastpaca_schema, since released
-- servers stop archiving where they find a higher one than they know.
CREATE TABLE IF NOT EXISTS fastpaca_contexts (
    id         text        COLLATE "C" PRIMARY KEY,
    metadata   jsonb       NOT NULL,
    status     text        NOT NULL, -- active or tombstoned
    created_at timestamptz NOT NULL,
    updated_at timestamptz NOT NULL,
    last_seq   bigint      NOT NULL
);
-- 0: the context never expires. NULL: unknown.
ALTER TABLE fastpaca_contexts ADD COLUMN IF NOT EXISTS ttl_seconds bigint;

-- Each message with its text and its context. A context may be some seconds behind its messages.
CREATE OR REPLACE VIEW fastpaca_messages AS
SELECT m.context_id, m.seq, m.role,
    (SELECT string_agg(p ->> 'text', E'\n' ORDER BY n)
        FROM jsonb_array_elements(m.parts) WITH ORDINALITY AS parts (p, n)) AS text,
    m.parts, m.metadata, m.token_count, m.inserted_at,
    c.metadata AS context_metadata, c.status AS context_status, c.created_at AS context_created_at
FROM messages m LEFT JOIN fastpaca_contexts c ON c.id = m.context_id;

-- A view reads with its owner's rights, which bypass row security. The server also runs this block
-- on views that an older version has created, so it must be repeatable.
DO $$
DECLARE
    v regclass := to_regclass('fastpaca_messages');
BEGIN
    IF v IS NULL OR pg_get_viewdef(v) LIKE '%row_security_active%' OR EXISTS (
        SELECT FROM pg_class, unnest(reloptions) o WHERE oid = v AND o ~* '^security_invoker=(true|on|yes|1)$')
    THEN
        RETURN;
    END IF;
    -- security_invoker needs Postgres 15, and would lock out a role that may read only the view.
    IF current_setting('server_version_num')::int >= 150000 AND NOT EXISTS (
        SELECT FROM pg_roles r WHERE has_any_column_privilege(r.oid, v, 'SELECT')
            AND NOT (has_table_privilege(r.oid, 'messages', 'SELECT')
                AND has_table_privilege(r.oid, 'fastpaca_contexts', 'SELECT')))
    THEN
        ALTER VIEW fastpaca_messages SET (security_invoker = true);
    ELSE
        -- The view cannot apply a role's policies, so it shows no rows to a role that has any.
        EXECUTE format('CREATE OR REPLACE VIEW fastpaca_messages AS SELECT * FROM (%s) m
            WHERE NOT row_security_active(%L::regclass) AND NOT row_security_active(%L::regclass)',
            rtrim(pg_get_viewdef(v), ';'), 'messages', 'fastpaca_contexts');
    END IF;
END $$;
