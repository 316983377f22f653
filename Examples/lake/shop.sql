SELECT NOT EXISTS (SELECT FROM pg_publication WHERE pubname = 'shop') AS is_new \gset
\if :is_new
BEGIN;

CREATE TABLE orders (
    id integer PRIMARY KEY,
    customer text NOT NULL,
    amount numeric(10, 2) NOT NULL,
    placed timestamptz NOT NULL
);
INSERT INTO orders VALUES
    (1, 'Ann', 12.00, '2026-03-01 09:30Z'),
    (2, 'Ann', 8.00, '2026-03-02 14:00Z'),
    (3, 'Bob', 45.00, '2026-03-02 16:45Z');

-- Without this, an update omits the large values that it does not change, and Debezium sends a placeholder for them.
ALTER TABLE orders REPLICA IDENTITY FULL;
CREATE PUBLICATION shop FOR TABLE orders;

-- COPY puts many rows into one record of PostgreSQL's log. If Connect is killed when it has committed only some of them,
-- Debezium skips the others (findings/debezium-skips-the-rest-of-a-log-record.sh). With any trigger like this one,
-- COPY writes a record for each row.
CREATE FUNCTION keep_row() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END';
CREATE TRIGGER one_log_record_per_row BEFORE INSERT ON orders FOR EACH ROW EXECUTE FUNCTION keep_row();

CREATE ROLE debezium LOGIN REPLICATION PASSWORD 'debezium';
GRANT SELECT ON orders TO debezium;

COMMIT;
\endif
