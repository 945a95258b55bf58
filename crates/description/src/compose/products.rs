//! What the name of an image or a service says about its purpose.

/// A well-known server.
#[derive(PartialEq, Eq, Debug)]
pub(super) struct Product {
    /// The words in the names of its images.
    pub(super) words: &'static str,
    /// Its default port for clients.
    pub(super) port: u16,
    /// As in a description; `process` if there is no built-in client.
    pub(super) protocol: &'static str,
    /// Its ports for peers, consoles and metrics.
    pub(super) other_ports: &'static [u16],
}

const fn product(words: &'static str, port: u16, protocol: &'static str, other_ports: &'static [u16]) -> Product {
    Product { words, port, protocol, other_ports }
}

/// The first match counts: percona-server-mongodb is not MySQL.
pub(super) static PRODUCTS: [Product; 23] = [
    product("zookeeper zk", 2181, "zookeeper", &[2888, 3888, 8080]),
    product("etcd", 2379, "etcd", &[2380]),
    product("redis valkey keydb dragonfly", 6379, "redis", &[8001, 16379]),
    product("mongo mongodb mongos", 27017, "process", &[]),
    product("postgres postgresql postgis timescaledb citus patroni spilo pgvector", 5432, "postgres", &[8008]),
    product("cockroach cockroachdb", 26257, "postgres", &[8080, 8081, 8082, 26357]),
    product("yugabyte yugabytedb", 5433, "postgres", &[7000, 9000]),
    product("mysql mariadb galera percona", 3306, "mysql", &[4444, 4567, 4568, 33060, 33061]),
    product("tidb", 4000, "mysql", &[10080]),
    product("kafka redpanda", 9092, "process", &[8081, 8082, 9101, 9644, 9999]),
    product("rabbitmq", 5672, "process", &[4369, 15672, 15692, 25672]),
    product("nats", 4222, "process", &[6222, 8222]),
    product("cassandra scylla scylladb", 9042, "process", &[7000, 7001, 7199, 9160]),
    product("memcached", 11211, "process", &[]),
    product("hazelcast", 5701, "process", &[]),
    product("emqx mosquitto vernemq", 1883, "process", &[18083]),
    product("elasticsearch opensearch", 9200, "http", &[9300, 9600]),
    product("clickhouse", 8123, "http", &[9000, 9009]),
    product("consul", 8500, "http", &[53, 8300, 8301, 8302, 8400, 8600]),
    product("couchdb", 5984, "http", &[]),
    product("solr", 8983, "http", &[]),
    product("qdrant", 6333, "http", &[6334, 6335]),
    product("minio", 9000, "http", &[9001]),
];

/// Default ports that many other servers use, too.
pub(super) const COMMON_PORTS: [u16; 2] = [4000, 9000];

/// The default ports of products that mostly coordinate other servers.
pub(super) const COORDINATOR_PORTS: [u16; 3] = [2181, 2379, 8500];

/// SSH, and the consoles of proxies, Spark, Hadoop and brokers.
pub(super) const CONSOLE_PORTS: [u16; 8] = [22, 1936, 4040, 8088, 8404, 9870, 15672, 50070];

pub(super) const KAFKA_PORT: u16 = 9092;

/// The variables with which common images change their port for clients.
pub(super) const PORT_VARIABLES: &str = "MONGODB_PORT_NUMBER MYSQL_TCP_PORT PGPORT REDIS_PORT_NUMBER \
    ZOOKEEPER_CLIENT_PORT ZOO_PORT ZOO_PORT_NUMBER http.port";

/// Services that send requests on their own.
pub(super) const WORKLOAD_WORDS: &str = "loadgen workload";

pub(super) const PROXY_WORDS: &str = "caddy envoy haproxy nginx proxy traefik";

/// Consoles and monitoring.
pub(super) const TOOL_WORDS: &str = "adminer akhq alertmanager alloy cadvisor cerebro cloudbeaver cmak commander console dashboard \
    dashboards dejavu dozzle elastichq etcdkeeper exporter filebeat flower grafana gui insight jaeger jupyter jupyterlab kafdrop \
    kibana kowl logspout mailhog mailpit metricbeat mongoku netdata nodeexporter notebook pgadmin pgweb phpmyadmin \
    phpredisadmin portainer prometheus promtail redisinsight tabix telegraf ui visualizer \
    watchtower webui zipkin zkui zoonavigator";

/// Beside the name of a product: parts and companions of it that don't serve its clients.
pub(super) const HELPER_WORDS: &str = "admin arb arbiter backup bench benchmark box browser cli client configsvr connect \
    consumer controller express head keeper manager mgmd monitor ndb ndbd producer registry rest sentinel stat tools viewer workload";

/// The same for the words of a command.
pub(super) const HELPER_COMMANDS: &str =
    "--configsvr --sentinel --shardsvr ndb_mgmd ndbd redis-sentinel valkey-sentinel";

/// The words of a name, in lower case and without digits.
pub(super) fn words(name: &str) -> Vec<String> {
    name.split(|c: char| !c.is_ascii_alphabetic()).filter(|word| !word.is_empty()).map(str::to_lowercase).collect()
}
