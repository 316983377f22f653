SELECT NOT EXISTS (SELECT FROM pg_publication WHERE pubname = 'shop') AS is_new \gset
\if :is_new
BEGIN;

CREATE TABLE customers (id integer PRIMARY KEY, name text NOT NULL, notes text);
CREATE TABLE orders (id integer PRIMARY KEY, customer integer NOT NULL REFERENCES customers, cents integer NOT NULL);
INSERT INTO customers VALUES (1, 'Ann'), (2, 'Bob');
INSERT INTO orders VALUES (1, 1, 1200), (2, 1, 800), (3, 2, 4500);

-- Updates and deletes then bring the whole old row.
ALTER TABLE customers REPLICA IDENTITY FULL;
ALTER TABLE orders REPLICA IDENTITY FULL;
-- The publication has to be older than the slot that reads it.
CREATE PUBLICATION shop FOR TABLE customers, orders;

-- ALTER TABLE can change every row, by a new column's default for example, and pgoutput reports none of them.
CREATE FUNCTION announce_schema_change() RETURNS event_trigger LANGUAGE plpgsql AS $$
BEGIN
    IF EXISTS (SELECT FROM pg_event_trigger_ddl_commands() JOIN pg_publication_rel ON prrelid = objid) THEN
        PERFORM pg_logical_emit_message(true, 'schema change', '');
    END IF;
END $$;
CREATE EVENT TRIGGER schema_change ON ddl_command_end WHEN TAG IN ('ALTER TABLE')
    EXECUTE FUNCTION announce_schema_change();

COMMIT;
\endif
