-- A shop's clock is the latest time that it has sent so far. A sale counts if its window was open by that clock.
WITH timed AS (
    SELECT *, time - time % :window AS start, max(time) OVER (PARTITION BY shop ORDER BY log_offset) AS clock FROM sales
), counted AS (
    SELECT * FROM timed WHERE clock < start + :window + :grace
), sums AS (
    SELECT shop, start, count(*) AS sales, sum(cents) AS cents FROM counted GROUP BY shop, start
), word_counts AS (
    SELECT shop, start, value AS word, count(*) AS times FROM counted, json_each(words) GROUP BY shop, start, word
)
SELECT json_object('shop', shop, 'start', start, 'end', start + :window, 'sales', sales, 'cents', cents,
                   'words', json_group_object(word, times) FILTER (WHERE word IS NOT NULL))
FROM sums LEFT JOIN word_counts USING (shop, start)
GROUP BY shop, start
