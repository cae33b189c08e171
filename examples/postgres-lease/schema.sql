CREATE TABLE IF NOT EXISTS lease AS SELECT 0 AS epoch, now() AS expires;
CREATE TABLE IF NOT EXISTS kv (key text PRIMARY KEY, value text NOT NULL);
