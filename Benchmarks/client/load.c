// The librdkafka side of swift_client.py: load produce|consume|lone BOOTSTRAP TOPIC COUNT SIZE [KEY=VALUE]...
// Prints the seconds on the clock and of CPU time, from the first record on.
#include <librdkafka/rdkafka.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum { PARTITIONS = 16 };

static long delivered;
static double start, start_cpu;

static double seconds(clockid_t clock) {
    struct timespec time;
    clock_gettime(clock, &time);
    return time.tv_sec + time.tv_nsec / 1e9;
}

static void begin(void) {
    start = seconds(CLOCK_MONOTONIC);
    start_cpu = seconds(CLOCK_PROCESS_CPUTIME_ID);
}

static void check(int is_good, const char *problem) {
    if (is_good) return;
    fprintf(stderr, "%s\n", problem);
    exit(1);
}

static void on_delivery(rd_kafka_t *client, const rd_kafka_message_t *message, void *unused) {
    check(!message->err, "a record was not delivered");
    delivered++;
}

static void produce(rd_kafka_t *client, const char *name, long count, size_t size, int one_by_one) {
    rd_kafka_topic_t *topic = rd_kafka_topic_new(client, name, NULL);
    char *value = malloc(size);
    for (size_t index = 0; index < size; index++) value[index] = rand();
    for (long key = 0; key < count; key++) {
        while (rd_kafka_produce(topic, RD_KAFKA_PARTITION_UA, RD_KAFKA_MSG_F_COPY, value, size, &key, sizeof key, NULL)) {
            check(rd_kafka_last_error() == RD_KAFKA_RESP_ERR__QUEUE_FULL, "a record was refused");
            rd_kafka_poll(client, 10);
        }
        if (key % 1024 == 0) rd_kafka_poll(client, 0);
        while ((one_by_one || key == 0) && delivered <= key) rd_kafka_poll(client, 1000);
        if (key == 0) begin();
    }
    rd_kafka_flush(client, 120000);
    check(delivered == count, "records are missing");
}

static void consume(rd_kafka_t *client, const char *name, long count, size_t size) {
    rd_kafka_topic_partition_list_t *partitions = rd_kafka_topic_partition_list_new(PARTITIONS);
    for (int index = 0; index < PARTITIONS; index++) rd_kafka_topic_partition_list_add(partitions, name, index)->offset = 0;
    rd_kafka_assign(client, partitions);
    long keys = 0, key;
    for (long records = 0; records < count; records++) {
        rd_kafka_message_t *message = rd_kafka_consumer_poll(client, 60000);
        check(message && !message->err && message->len == size, "a record is missing or wrong");
        if (records == 0) begin();
        memcpy(&key, message->key, sizeof key);
        keys += key;
        rd_kafka_message_destroy(message);
    }
    check(keys == count * (count - 1) / 2, "the keys are wrong");
}

int main(int count, char **arguments) {
    if (count < 6) return puts(rd_kafka_version_str()) < 0;
    int consumes = !strcmp(arguments[1], "consume");
    char error[256];
    rd_kafka_conf_t *configuration = rd_kafka_conf_new();
    check(!rd_kafka_conf_set(configuration, "bootstrap.servers", arguments[2], error, sizeof error), error);
    for (int index = 6; index < count; index++) {
        char *key = strsep(&arguments[index], "=");
        check(!rd_kafka_conf_set(configuration, key, arguments[index], error, sizeof error), error);
    }
    if (!consumes) rd_kafka_conf_set_dr_msg_cb(configuration, on_delivery);
    rd_kafka_t *client = rd_kafka_new(consumes ? RD_KAFKA_CONSUMER : RD_KAFKA_PRODUCER, configuration, error, sizeof error);
    check(client != NULL, error);
    if (consumes) {
        consume(client, arguments[3], atol(arguments[4]), atol(arguments[5]));
    } else {
        produce(client, arguments[3], atol(arguments[4]), atol(arguments[5]), !strcmp(arguments[1], "lone"));
    }
    printf("%f %f\n", seconds(CLOCK_MONOTONIC) - start, seconds(CLOCK_PROCESS_CPUTIME_ID) - start_cpu);
    fflush(stdout);
    _Exit(0);
}
